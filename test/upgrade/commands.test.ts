/** Every command, flag and variable in the help of the previous release is still there, and so are its exit codes. */
import { test } from "tap";
import { frontFor } from "../../src/cli/fronts.ts";
import { builtExecutable, notBuilt } from "../support/built-agent.ts";
import { call } from "../unit/cli/fake-terminal.ts";
import { namesIn, programs, readRecordedHelp, run, subcommandsIn } from "./help.ts";
import { previousCommit, release } from "./releases.ts";

const previous = await release(previousCommit);
const recorded = readRecordedHelp();

async function runInProcess([name, ...words]: string[], env = {}) {
  const { code, out, err } = await call(words, env, { front: await frontFor(name)() });
  return { code, text: out + err };
}

test("the recorded help is that of the previous release", async (t) => {
  t.equal(recorded.commit, previousCommit, "if not, run node test/upgrade/help.ts");
});

for (const [at, { path: top, namesAtLeast, env }] of programs.entries()) {
  test(`the help of ${top.join(" ")}`, { skip: notBuilt }, async (t) => {
    const commands = recorded.commands.filter(({ program }) => program === at);
    for (const { path, code, names, subcommands } of commands) {
      const line = [...path, "--help"];
      const now = await (path.length === top.length
        ? run(builtExecutable, line, env)
        : runInProcess(line, env));
      const present = new Set([...namesIn(now.text), ...subcommandsIn(now.text, path).map(String)]);
      const missing = [...names, ...subcommands].filter((each) => !present.has(each));
      t.strictSame({ code: now.code, missing }, { code, missing: [] }, path.join(" "));
    }
    const count = commands.flatMap(({ names }) => names).length;
    t.ok(count >= namesAtLeast, `${count} flags and variables were compared`);
  });
}

test("exit codes", { skip: previous.skip }, async (t) => {
  const lines = [
    "agent version",
    "agent no-such-command",
    "agent run --no-such-flag",
    "agent run --role nothing",
    "agent status --endpoint unix:///nonexistent",
    "agent net config check {}",
    "agent snapshot status /nonexistent",
    "etcd --no-such-flag",
    "etcd --config-file /nonexistent",
    "etcdctl get",
    "etcdctl no-such-command",
    "etcdutl snapshot status /nonexistent",
    "fleetctl --no-such-flag",
    "flanneld --no-such-flag",
  ];
  for (const line of lines) {
    const [now, old] = await Promise.all(
      [builtExecutable, previous.executable].map((each) => run(each, line.split(" "))),
    );
    t.equal(now.code, old.code, `${line}: ${old.code}`);
  }
});
