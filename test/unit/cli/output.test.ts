/** `-o json`, colour and the progress line. */
import { mock } from "node:test";
import { test } from "tap";
import { loadAllCommands } from "../../../src/cli/agent-commands.ts";
import { agentFront } from "../../../src/cli/agent-front.ts";
import type { Action, Group } from "../../../src/cli/command.ts";
import { interactively } from "../../../src/cli/interactive.ts";
import { uniqueNames } from "../../../src/cli/machine/names.ts";
import { parse } from "../../../src/cli/parse.ts";
import { Board } from "../../../src/cli/service/board.ts";
import type { Front } from "../../../src/cli/terminal.ts";
import { FakeFleet } from "./fake-fleet.ts";
import { call } from "./fake-terminal.ts";

const agentCommands = await loadAllCommands();

/** Standard output is the payload of these, so they have no result of their own to format. */
const withoutJson = {
  exec: "the output of the user's command",
  "service run": "the output of the user's command",
  "machine ssh": "the output of the user's command",
  "unit journal": "the output of journalctl, which gets -o, including json",
  completion: "a script for the shell",
  cp: "nothing, like cp",
};

function actions(group: Group, path = ""): [string, Action][] {
  return group.commands.flatMap((command): [string, Action][] =>
    "commands" in command ? actions(command, `${path}${command.name} `) : [[path + command.name, command]],
  );
}

test("every command has -o json, or a reason not to", async (t) => {
  const hasJson = ({ options }: Action): boolean =>
    Object.values(options).some(
      ({ alias, choices }) => [alias].flat().includes("o") && choices?.includes("json"),
    );
  const lacking = actions(agentCommands).filter(([, action]) => !hasJson(action));
  t.strictSame(
    lacking.map(([path]) => path).filter((path) => !(path in withoutJson)),
    [],
  );
});

test("a change prints one JSON document, which includes its failures", async (t) => {
  await using fleet = await FakeFleet.start();
  fleet.add("a.service", "launched", [{ section: "Service", name: "ExecStart", value: "/bin/true" }]);
  const json = async (line: string) => {
    const { code, out } = await call(`${line} -o json`, { AGENT_ENDPOINT: fleet.endpoint });
    return [code, JSON.parse(out)];
  };
  const id = "0123456789abcdef0123456789abcdef";
  const placed = { name: "a.service", machine: id, host: "h1" };
  t.strictSame(await json("unit stop a b"), [
    1,
    [
      { ...placed, state: "loaded" },
      { name: "b", error: "unit b.service not found" },
    ],
  ]);
  for (const verb of ["start", "restart"])
    t.strictSame(await json(`unit ${verb} a`), [0, [{ ...placed, state: "launched", active: "active" }]]);
  t.match(await json("unit cat a"), [0, { text: "ExecStart=/bin/true" }]);
  t.match(await json("machine drain 01 zz"), [
    1,
    [{ id, name: "h1", draining: true }, { error: "not found" }],
  ]);
  t.strictSame(await json("unit destroy a"), [0, [{ name: "a.service", existed: true }]]);
});

test("unit status prints JSON only for the flag, and keeps its exit codes", async (t) => {
  await using fleet = await FakeFleet.start();
  for (const name of ["a.service", "b.service"]) fleet.add(name, "launched", []);
  fleet.reports.set("b.service", ["failed", "failed"]);
  const status = (units: string) => call(`unit status ${units} -o json`, { AGENT_ENDPOINT: fleet.endpoint });
  const { code, out } = await status("b a");
  t.equal(code, 3);
  t.match(JSON.parse(out), [
    { name: "b.service", host: "h1", active: "failed" },
    { name: "a.service", active: "active" },
  ]);
  t.equal((await status("a")).code, 0);
  t.match(await status("c"), { code: 1, out: /^$/, err: "does not exist" });
  const parsed = await parse(agentCommands, ["unit", "status", "a"], { AGENT_OUTPUT: "json" });
  t.equal(parsed.type === "run" && parsed.given.text("output"), "table");
  t.notMatch((await call("unit status --help")).out, "AGENT_OUTPUT");
});

test("a name that two machines share is not used", async (t) => {
  const machines = ["1a", "2a", "3b", "3b"].map(([id, name]) => ({ id, name }));
  t.strictSame([...uniqueNames(machines)], [["3", "b"]]);
});

test("colour and progress", async (t) => {
  await using fleet = await FakeFleet.start();
  fleet.add("a.service", "launched", []);
  fleet.named[0] = { ...fleet.named[0], name: "\x1b[2J" };
  const run = async (line: string, environment = {}, isTerminal = true) => {
    let drawn = "";
    const screen = {
      hasOutput: isTerminal,
      hasProgress: isTerminal,
      writeError: (text: string) => (drawn += text),
    };
    const front: Front = (words, terminal) => agentFront(words, { ...terminal, screen: async () => screen });
    const { out } = await call(
      line,
      { AGENT_ENDPOINT: fleet.endpoint, TERM: "xterm", ...environment },
      { front },
    );
    return { out, drawn };
  };
  const plain = (await run("unit list", {}, false)).out;
  t.match(plain, "\\u001b[2J");
  const colored = plain.replace(/active|running/g, "\x1b[32m$&\x1b[0m");
  t.equal((await run("unit list")).out, colored);
  t.equal((await run("unit list", { NO_COLOR: "1" })).out, plain);
  t.equal((await run("unit list", { TERM: "dumb" })).out, plain);

  const { out, drawn } = await run("unit restart a \x1b[2J -o json");
  t.equal(JSON.parse(out).length, 2);
  t.match(drawn, "] Restarting a");
  t.notOk(drawn.includes("\x1b[2J"));
  t.ok(drawn.endsWith("\r\x1b[K"), "the line is erased");
  t.equal((await run("unit restart a", {}, false)).drawn, "");
  t.equal((await run("unit restart a", { TERM: "dumb" })).drawn, "");
});

test("a board fits the terminal, and leaves only its last state", async (t) => {
  t.teardown(() => mock.timers.reset());
  mock.timers.enable({ apis: ["setInterval"] });
  const written: string[] = [];
  const screen = {
    hasOutput: true,
    hasProgress: true,
    size: () => ({ columns: 32, rows: 3 }),
    writeError: (text: string) => void written.push(text),
  };
  const front: Front = (_words, terminal) =>
    interactively(terminal, screen, async ({ board: draw, out }) => {
      const board = new Board(["db", "web", "worker"], draw!);
      board.set("db", "deployed", true);
      board.set("web", "waiting for its dependencies, for a long time");
      board.set("worker", "\x1b[2J");
      mock.timers.tick(250);
      out(board.close());
      return 0;
    });
  const { out } = await call("", { TERM: "xterm" }, { front });
  const [, frame, erasure] = written;
  t.match(frame.split(/.\[\?7[lh]/)[1].split("\r\n"), [
    "web     waiting for its depen...",
    "worker  \\u001b[2J",
    /^\[\d+s\] 1 of 3 done, 1 not shown$/,
  ]);
  t.equal(erasure, "\r\x1b[K\x1b[A\r\x1b[K\x1b[A\r\x1b[K");
  t.equal(
    out,
    "db      deployed\nweb     waiting for its dependencies, for a long time\nworker  \\u001b[2J\n",
  );
});
