/** What cannot be understood is one line that names it, and exit code 2; what can be reaches the handler. */
import { test } from "tap";
import { nearest } from "../../../src/base/nearest.ts";
import { loadAllCommands, loadCommand } from "../../../src/cli/agent-commands.ts";
import { type Action, type Command, type Group, positionalsOf } from "../../../src/cli/command.ts";
import { frontFor } from "../../../src/cli/fronts.ts";
import { parse } from "../../../src/cli/parse.ts";
import { call } from "./fake-terminal.ts";

const agentCommands = await loadAllCommands();

test("wrong command lines", async (t) => {
  const table: ReadonlyArray<readonly [given: string, line: string]> = [
    ["run --dat-dir=x", "agent run: unknown flag --dat-dir; did you mean --data-dir?"],
    ["run --xyzzy", "agent run: unknown flag --xyzzy"],
    ["run -x", "agent run: unknown flag -x"],
    ["run --name", "agent: --name needs a value"],
    ["status -o", "agent: -o needs a value"],
    ["service -- list", 'agent service: put the command "list" before any flags and --'],
    ["run extra", 'agent run: unexpected argument "extra"; see'],
    ["--colour", "agent: unknown flag --colour"],
    ["stats", 'agent: unknown command "stats"; did you mean status?'],
    ["xyzzy", 'agent: unknown command "xyzzy"'],
    ["machine", "agent machine: missing command; use one of list"],
    ["unit strat a", 'agent unit: unknown command "strat"; did you mean start?'],
    ["unit ps", 'agent unit: unknown command "ps"; did you mean list?'],
    ["unit logs a", 'agent unit: unknown command "logs"; did you mean journal?'],
    ["ps", 'agent: unknown command "ps"; did you mean status?'],
    ["network status", 'agent: unknown command "network"; did you mean net?'],
    ["doctor foo", 'agent doctor: unexpected argument "foo"; see agent doctor --help'],
    ["doctor -- --nmae a", "agent doctor: unknown flag --nmae; did you mean --name?"],
    ["gte a", 'agent: unknown command "gte"; did you mean get?'],
    ["drain h1 --wait", 'agent: unknown command "drain"; did you mean machine drain?'],
    ["restart a", "did you mean service restart or unit restart?"],
    ["net config SET", 'agent net config: unknown command "SET"; did you mean set?'],
    ["unit strat --replace a", 'agent unit: unknown command "strat"; did you mean start?'],
    ["status -endpoint x", "unknown flag -endpoint; did you mean --endpoint?"],
    ["status --write-otu json", "did you mean --write-out?"],
    ["member add a --urls x", "did you mean --peer-urls?"],
    ["status -o jsno", "did you mean json?"],
    ["unit start", "agent unit start: missing argument <unit>; see agent unit start --help"],
    ["unit start --replce a", "agent unit start: unknown flag --replce; did you mean --replace?"],
    ["net config set", "agent net config set: missing argument <json>; see agent net config set --help"],
    ["status -o xml", 'agent: --output: "xml" is not one of table, json'],
    ["status --endpoint 127.0.0.1:2379", '"127.0.0.1:2379" is not a URL such as http://127.0.0.1:2379'],
    ["status --endpoint ftp://h:1", '"ftp://h:1" is not a URL such as http://127.0.0.1:2379'],
    ["leave --endpoint http://a:1,http://b:1", "agent: leave: --endpoint lists several agents"],
    ["unit stop a --timeout soon", 'agent: --timeout: "soon" is not a duration such as 30s or 1m30s'],
  ];
  for (const [given, line] of table) {
    const seen = await call(given);
    t.equal(seen.code, 2, given);
    t.match(seen.err, line);
    t.equal(seen.err.split("\n").length, 2, "one line");
    t.equal(seen.out, "");
  }
});

test("help", async (t) => {
  t.equal((await call("")).out, (await call("--help")).out);
  t.equal((await call("help unit start")).out, (await call("unit start --help")).out);
  t.match(await call("help"), { code: 0, err: /^$/ });
  t.match(await call("help servce"), { code: 0, err: "did you mean service?" });
  t.match(await call("help unit strat"), { code: 0, err: "did you mean start?" });
  for (const line of ["run help", "run -h", "run --name --help", "run --xyzzy --help"])
    t.match(await call(line), { code: 0, out: /^Usage: agent run \[flags\]\n/ }, line);
  t.match(await parse(agentCommands, ["unit", "stop", "--", "help"], {}), { type: "run" });
  const every = (group: Group, path: string): Array<[string, Command]> =>
    group.commands.flatMap((command): Array<[string, Command]> => {
      const own = `${path} ${command.name}`.trim();
      return [[own, command], ...("commands" in command ? every(command, own) : [])];
    });
  for (const [path, command] of every(agentCommands, "")) {
    const { code, out } = await call(`${path} --help`);
    t.equal(code, 0, path);
    t.match(out, command.summary);
    t.ok(command.examples.length > 0, `${path} has examples`);
    for (const [line] of command.examples) t.ok(line.startsWith(path.split(" ")[0]!), line);
    if ("options" in command) for (const flag of Object.keys(command.options)) t.match(out, `--${flag}`);
  }
});

test("flag, environment, default", async (t) => {
  const given = async (line: string, environment: Record<string, string>, name: string) => {
    const parsed = await parse(agentCommands, line.split(" "), environment);
    return parsed.type === "run" ? parsed.given.maybe(name) : undefined;
  };
  t.equal(await given("status", {}, "output"), "table");
  t.equal(await given("status", { AGENT_ENDPOINT: "http://e:1" }, "endpoint"), "http://e:1");
  t.equal(
    await given("status --endpoint http://f:1", { AGENT_ENDPOINT: "http://e:1" }, "endpoint"),
    "http://f:1",
  );
  t.equal(await given("run", { AGENT_DATA_DIR: "/d" }, "data-dir"), "/d");
  t.equal(await given("run", {}, "data-dir"), undefined, "the configuration knows the defaults");
  t.equal(await given("run", { AGENT_NAME: "" }, "name"), undefined, "an empty variable is none");
  t.equal(
    await given("run", { AGENT_NO_SUCH_FLAG: "x" }, "name"),
    undefined,
    "foreign variables are ignored",
  );
  t.equal(await given("run --name a --name b", {}, "name"), "b", "the last one wins, as in Go");
  t.equal(await given("run --snapshot-count 007", {}, "snapshot-count"), "007", "text stays text");
  t.equal(await given("run --metadata a=b,c=d", {}, "metadata"), "a=b,c=d");
  t.equal(await given("net config set -", {}, "json"), "-");
  const stop = await parse(agentCommands, ["unit", "stop", "1", "a.service"], { AGENT_NO_BLOCK: "true" });
  t.ok(stop.type === "run" && stop.given.flag("no-block"));
  t.same(stop.type === "run" && stop.given.list("unit"), ["1", "a.service"]);
});

test("boolean flags take Go's words, and no others", async (t) => {
  const commands = (group: Group): Action[] =>
    group.commands.flatMap((command) => ("commands" in command ? commands(command) : [command]));
  const options = commands(agentCommands).flatMap((command) => Object.entries(command.options));
  const switches = new Set(options.filter(([, { type }]) => type === "boolean").map(([flag]) => flag));
  for (const [flag, { type }] of options) if (switches.has(flag)) t.equal(type, "boolean", flag);

  const given = async (line: string, environment: Record<string, string> = {}) => {
    const parsed = await parse(agentCommands, line.split(" "), environment);
    return parsed.type === "run" ? parsed.given.maybe("client-cert-auth") : undefined;
  };
  for (const [value, words] of [
    ["true", ["1", "t", "T", "true", "TRUE", "True"]],
    ["false", ["0", "f", "F", "false", "FALSE", "False"]],
  ] as const)
    for (const word of words) {
      t.equal(await given(`run --client-cert-auth=${word}`), value, word);
      t.equal(await given("run", { AGENT_CLIENT_CERT_AUTH: word }), value, word);
    }
  t.equal(await given("run --client-cert-auth"), "true");
  t.equal(await given("run --client-cert-auth=false", { AGENT_CLIENT_CERT_AUTH: "true" }), "false");
  for (const word of ["yes", "on", "maybe", "tRUE", "2"]) {
    const line = await call(`run --client-cert-auth=${word}`);
    t.match(line, { code: 2, err: `agent: --client-cert-auth: "${word}" is neither true nor false\n` });
    const variable = await call("run", { AGENT_CLIENT_CERT_AUTH: word });
    t.match(variable, { code: 2, err: `agent: --client-cert-auth by AGENT_CLIENT_CERT_AUTH: "${word}" is` });
    t.equal((await call(`run --client-cert-auth ${word}`)).code, 2, "a word of its own is one too many");
  }
  t.match((await call("run --experimental-initial-corrupt-check=")).err, '"" is neither true nor false');
});

test("positionals", async (t) => {
  t.same(positionalsOf("<unit..> [key]"), [
    { name: "unit", required: true, many: true },
    { name: "key", required: false, many: false },
  ]);
  t.same(positionalsOf(""), []);
});

test("the nearest word", async (t) => {
  const words = ["start", "stop", "status", "data-dir", "initial-cluster", "initial-cluster-token"];
  t.equal(nearest("strat", words), "start");
  t.equal(nearest("dir", words), undefined);
  t.equal(nearest("data_dir", words), "data-dir");
  t.equal(nearest("initial-clusters", words), "initial-cluster");
  t.equal(nearest("qqqqq", words), undefined);
});

test("the name called by selects the front", async (t) => {
  for (const name of ["fleetd"]) {
    const seen = await call("member list", {}, { front: await frontFor(name)() });
    t.equal(seen.code, 1);
    t.match(seen.err, `${name}: this program name is not supported`);
  }
  t.match(await call("--version", {}, { front: await frontFor("etcd")() }), {
    code: 0,
    out: /^etcd Version: /,
  });
  for (const name of ["agent", "argosy", "agent-0.1"]) {
    t.match(await call("version", {}, { front: await frontFor(name)() }), { code: 0, out: /^agent / });
  }
});

test("each command is loaded alone by its name", async (t) => {
  const alone = await Promise.all(agentCommands.commands.map(({ name }) => loadCommand(name)));
  t.same(
    alone.map((root) => root?.commands.map(({ name }) => name)),
    agentCommands.commands.map(({ name }) => [name]),
  );
  t.equal(await loadCommand("constructor"), null);
});
