/** etcdctl's command line where no server is needed: the grammar of flags, the environment, help. What it prints of answers is test/compat's. */
import { test } from "tap";
import { durationOf, durationText } from "../../../../../src/base/duration.ts";
import type { Command, Group } from "../../../../../src/cli/compat/etcdctl/command.ts";
import { rootCommand } from "../../../../../src/cli/compat/etcdctl/commands.ts";
import { findCommand } from "../../../../../src/cli/compat/etcdctl/find.ts";
import { FlagError, parseFlags } from "../../../../../src/cli/compat/etcdctl/flags.ts";
import { etcdctlFront } from "../../../../../src/cli/compat/etcdctl/front.ts";
import { globalFlags } from "../../../../../src/cli/compat/etcdctl/global-flags.ts";
import { parseCompare, wordsOf } from "../../../../../src/cli/compat/etcdctl/kv/txn-lines.ts";
import { byRevision } from "../../../../../src/cli/compat/etcdctl/mirror/make-mirror.ts";
import { quoted } from "../../../../../src/cli/compat/etcdctl/print/pieces.ts";
import { bytesOf, wordOf } from "../../../../../src/cli/compat/etcdctl/words.ts";
import { storeCommandNames, storeLine } from "../../../../../src/cli/store-commands.ts";
import { Event, KeyValue } from "../../../../../src/store/state/wire/messages.ts";
import { call } from "../../fake-terminal.ts";

function every(
  group: Group,
  path: readonly string[] = [],
): Array<[path: readonly string[], command: Command]> {
  return group.commands.flatMap((command): Array<[readonly string[], Command]> => {
    const own = [...path, command.name];
    return [[own, command], ...("commands" in command ? every(command, own) : [])];
  });
}

test("every command has help with its flags, and examples that can be read", async (t) => {
  for (const [path, command] of every(rootCommand)) {
    const { code, out } = await call([...path, "--help"], {}, { front: etcdctlFront });
    t.equal(code, 0, path.join(" "));
    t.match(out, command.summary);
    for (const { name } of command.flags ?? []) t.match(out, `--${name}`);
    for (const [line] of command.examples) {
      const words = wordsOf(line.replace(/ [<>|] .*/, ""));
      const found = findCommand(rootCommand, words, globalFlags);
      const flags = [...globalFlags, ...found.path.flatMap((each) => each.flags ?? [])];
      t.doesNotThrow(() => parseFlags(found.rest, flags), line);
    }
  }
});

test("the agent hands on what is etcdctl's", async (t) => {
  for (const name of storeCommandNames)
    t.ok(
      rootCommand.commands.some((command) => command.name === name),
      name,
    );
  t.same(storeLine(["kv", "get", "a"]), ["get", "a"]);
  t.same(storeLine(["help", "lease", "grant"]), ["help", "lease", "grant"]);
  t.equal(storeLine(["member", "list"]), null, "the agent has its own");
  t.match((await call("lease grant")).err, "Error: lease grant command needs TTL argument");
});

test("the agent's store commands go where its others go", async (t) => {
  /** What the command would have gone by; it ends before it asks anybody. */
  const settings = async (line: string, environment: Record<string, string>) => {
    const { err } = await call(line, environment);
    t.match(err, "lease grant command needs TTL argument", line);
    return Object.fromEntries(
      [...err.matchAll(/^ETCDCTL_([A-Z_]+)=(.*)$/gm)].map(([, name, value]) => [name, value]),
    );
  };
  const etcds = {
    ETCDCTL_ENDPOINTS: "http://etcd:1",
    ETCDCTL_DISCOVERY_SRV: "etcd.example",
    ETCDCTL_USER: "eve",
    ETCDCTL_PASSWORD: "hers",
    ETCDCTL_CACERT: "etcd.pem",
  };
  const agents = { AGENT_ENDPOINT: "http://agent:1", AGENT_USER: "ann", AGENT_CACERT: "agent.pem" };
  const line = "lease grant --debug";
  t.match(await settings(line, etcds), { ENDPOINTS: "http://etcd:1", USER: "eve", PASSWORD: "(hidden)" });
  t.match(await settings(line, { ...etcds, ...agents }), {
    ENDPOINTS: "http://agent:1",
    DISCOVERY_SRV: /^$/,
    USER: "ann",
    PASSWORD: /^$/,
    CACERT: "agent.pem",
  });
  t.match(await settings(line, { ...agents, AGENT_PASSWORD: "hers" }), { PASSWORD: "(hidden)" });
  for (const flagged of [
    `${line} --endpoint http://flag:1 --user bob:his`,
    `--user bob:his --endpoints http://flag:1 ${line}`,
    `--endpoint=http://flag:1 --user bob:his ${line}`,
  ])
    t.match(await settings(flagged, { ...etcds, ...agents, AGENT_PASSWORD: "hers" }), {
      ENDPOINTS: "http://flag:1",
      DISCOVERY_SRV: /^$/,
      USER: "bob:(hidden)",
      PASSWORD: /^$/,
    });
  t.same(storeLine(["--user", "kv", "kv", "get", "a"]), ["--user", "kv", "get", "a"]);
  t.equal(storeLine(["--endpoint", "get", "status"]), null);
  t.match((await call("get --help")).out, /^agent get .*--endpoints .*\[\$AGENT_ENDPOINT\]/s);
  const { err } = await call("get a --endpoint x", {}, { front: etcdctlFront });
  t.match(err, "unknown flag: --endpoint", "etcdctl itself stays as it is");
});

test("a wrong flag: one line under the agent's name, help and etcd's words under etcdctl's", async (t) => {
  for (const [line, says] of [
    ["get a --prefx", "agent get: unknown flag: --prefx; did you mean --prefix?\n"],
    ["get a --xyzzy", "agent get: unknown flag: --xyzzy; see agent get --help\n"],
    ["--usr ann lease grant 5", "agent: unknown"],
    ["lease grant 5 --hex=yes", 'agent lease grant: invalid argument "yes" for "--hex" flag: '],
    ["help get --prefx", "agent help: unknown flag: --prefx; see agent help --help\n"],
  ] as const) {
    const { code, out, err } = await call(line);
    t.match({ code, out, lines: err.split("\n").length }, { code: 2, out: /^$/, lines: 2 }, line);
    t.ok(err.startsWith(says), err);
  }
  const etcds = await call("get a --prefx", {}, { front: etcdctlFront });
  t.match(etcds, { code: 1, out: /^etcdctl get /, err: "Error: unknown flag: --prefx\n\nError: " });
});

test("a mistyped subcommand gets a warning only under the agent's name", async (t) => {
  const warning = 'agent lease: unknown command "grnt"; did you mean grant?\n';
  t.match(await call("lease grnt 5"), { code: 0, out: /^agent lease /, err: warning });
  for (const line of ["lease", "lease help"]) t.equal((await call(line)).err, "", line);
  t.match(await call("lease grnt 5", {}, { front: etcdctlFront }), { code: 0, err: /^$/ });
});

test("flags", async (t) => {
  const flags = globalFlags;
  const read = (line: string) => Object.fromEntries(parseFlags(line.split(" "), flags).values);
  t.same(read("-w json"), { "write-out": "json" });
  t.same(read("-wjson --hex"), { "write-out": "json", hex: "true" });
  t.same(read("-w=json --hex=false"), { "write-out": "json", hex: "false" });
  t.same(read("--endpoints a --endpoints b,c"), { endpoints: "a,b,c" });
  const parsed = parseFlags(["a", "--hex", "b", "--", "-c"], flags);
  t.same(parsed.words, ["a", "b", "-c"]);
  t.equal(parsed.separator, 2);
  for (const line of ["--no-such", "-x", "--user", "--hex=2", "--dial-timeout 5"])
    t.throws(() => read(line), FlagError, line);
});

test("the environment says what no flag says", async (t) => {
  const front = etcdctlFront;
  const both = await call("get a -w json", { ETCDCTL_WRITE_OUT: "json" }, { front });
  t.equal(both.code, 1);
  t.match(both.err, 'conflicting environment variable "ETCDCTL_WRITE_OUT"');
  const unknown = await call("version", { ETCDCTL_PASWORD: "secret" }, { front });
  t.equal(unknown.code, 0);
  t.match(unknown.err, "ETCDCTL_PASWORD");
  t.notMatch(unknown.err, "secret", "what it holds is nobody's business");
  const debug = await call("version --debug --user anna:secret", { ETCDCTL_PASSWORD: "secret" }, { front });
  t.match(debug.err, "ETCDCTL_USER=anna:(hidden)");
  t.notMatch(debug.err, "secret");
  t.match((await call("version", { ETCDCTL_HEX: "2" }, { front })).err, "ETCDCTL_HEX is read as false");
});

test("words carry any bytes", async (t) => {
  for (const bytes of [
    [0xff],
    [0x61, 0xfe, 0xc3, 0xa9, 0xe2, 0x82],
    [0xf0, 0x9f, 0x98, 0x80],
    [0xed, 0xb2, 0x80],
  ])
    t.same(Buffer.from(bytesOf(wordOf(Buffer.from(bytes)))), Buffer.from(bytes));
  t.equal(quoted(Buffer.from([0x61, 0xff, 0x0a, 0x22, 0xc3, 0xa9])), '"a\\xff\\n\\"é"');
});

test("lines of a transaction", async (t) => {
  t.same(wordsOf(`put "two words" 'a "b"' plain"x`), ["put", "two words", 'a "b"', 'plain"x']);
  t.same(bytesOf(wordsOf('"\\x00\\xff\\n\\u00e9"')[0]!), Buffer.from([0, 0xff, 0x0a, 0xc3, 0xa9]));
  t.match(parseCompare('mod("k") > "5"'), { mod_revision: 5, result: 1 });
  t.match(parseCompare('lease("k") = "ff"'), { lease: 255n });
  t.throws(() => parseCompare('mod("k") ~ "5"'), /unknown operator ~/);
});

test("a mirror keeps the changes of a revision together, as far as one request allows", async (t) => {
  const event = (revision: number) => Event.create({ kv: KeyValue.create({ mod_revision: revision }) });
  const groups = [...byRevision([5, 5, 5, 6, 7, 7].map(event), 2)];
  t.same(
    groups.map((group) => group.map(({ kv }) => kv?.mod_revision)),
    [[5, 5], [5], [6], [7, 7]],
  );
});

test("durations as Go writes them", async (t) => {
  t.equal(durationOf("1m30.5s").ms, 90_500);
  t.match(durationOf("5").problem, "missing unit");
  t.match(durationOf("5x").problem, "unknown unit");
  t.equal(durationText(2.697767), "2.697767ms");
  t.equal(durationText(61_500), "1m1.5s");
});
