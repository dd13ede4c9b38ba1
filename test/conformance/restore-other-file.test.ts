/**
 * Members of one `--initial-cluster` that were not restored from the same snapshot: their logs look alike to raft, so their ids must
 * differ (src/store/server/restore/restore.ts).
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import { startCluster, testAgent } from "../support/agents.ts";
import { freePorts } from "../support/ports.ts";
import { call } from "../unit/cli/fake-terminal.ts";

test("only members that were restored from one file are one cluster", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "argosy-restore-"));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  const old = await startCluster(1);
  t.teardown(() => old.close());
  const { kv } = old.agents[0]!.agent.server!;
  const files = ["first.db", "second.db"].map((name) => join(directory, name));
  for (const file of files) {
    await kv.put({ key: Buffer.from("file"), value: Buffer.from(file) });
    const saved = await call(["snapshot", "save", file, "--endpoint", `http://${old.agents[0]!.endpoint}`]);
    t.equal(saved.code, 0, saved.err);
  }
  const ports = await freePorts(6);
  const names = ["r1", "r2", "r3"];
  const cluster = names.map((name, i) => `${name}=http://127.0.0.1:${ports[i]}`).join(",");
  const flagsOf = (name: string, into: string) => ({
    name,
    "data-dir": join(directory, into),
    "initial-cluster": cluster,
  });
  const restore = async (name: string, file: string, into: string, ...more: string[]): Promise<string> => {
    const words = Object.entries(flagsOf(name, into)).flatMap(([flag, value]) => [`--${flag}`, value]);
    const { out, err } = await call(["snapshot", "restore", file, ...words, ...more]);
    t.match(out, /to cluster \w+, 3 members/, err);
    return /to cluster (\w+)/.exec(out)![1]!;
  };
  const [first, second] = files as [string, string];
  const id = await restore("r1", first, "r1");
  t.equal(await restore("r2", first, "r2"), id, "one file, one cluster");
  t.not(await restore("r3", second, "other"), id, "another file");
  const bump = ["--bump-revision", "1000", "--mark-compacted"];
  t.not(await restore("r3", first, "bumped", ...bump), id, "another revision");

  const agents = ["r1", "r2", "empty"].map((into, i) => {
    const port = ports[3 + i]!;
    const listen = { "listen-client-urls": `http://127.0.0.1:${port}`, units: "off", network: "off" };
    return testAgent(names[i]!, port, { ...flagsOf(names[i]!, into), ...listen });
  });
  t.teardown(() => Promise.all(agents.map((agent) => agent.stop())));
  await Promise.all(agents.map((agent) => agent.start()));
  await Promise.all(agents.slice(0, 2).map(({ agent }) => agent.server!.published));
  const found = await agents[1]!.agent.server!.kv.range({ key: Buffer.from("file") });
  t.equal(Buffer.from(found.kvs[0]!.value).toString(), first, "two restored ones are a majority");
  const { members } = await agents[0]!.agent.server!.kv.memberList({ linearizable: true });
  t.strictSame(
    members.map((member) => member.name).sort(),
    ["", "r1", "r2"],
    "the forgotten one is not among them",
  );
});
