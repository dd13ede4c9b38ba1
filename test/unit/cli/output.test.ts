/** `-o json`, colour and the progress line. */
import { test } from "tap";
import { agentCommands, agentFront } from "../../../src/cli/agent-front.ts";
import type { Action, Group } from "../../../src/cli/command.ts";
import { uniqueNames } from "../../../src/cli/machine/names.ts";
import { parse } from "../../../src/cli/parse.ts";
import type { Front } from "../../../src/cli/terminal.ts";
import { FakeFleet } from "./fake-fleet.ts";
import { call } from "./fake-terminal.ts";

const withoutJson = {
  run: "a server, which only logs",
  ui: "a server",
  "gateway start": "a server",
  "grpc-proxy start": "a server",
  "unit journal": "passes -o, including json, to journalctl",
  "machine ssh": "prints the output of the remote command",
  "net config get": "always prints JSON",
  "net config set": "prints no result",
  "net cni config": "always prints JSON",
  "net docker-opts": "prints an environment file",
  completion: "prints a script",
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
  t.strictSame(lacking.map(([path]) => path).sort(), Object.keys(withoutJson).sort());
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
