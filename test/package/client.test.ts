/** The npm client, installed outside the checkout. test/lab/month.test.ts uses it with a whole cluster. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import tap, { test } from "tap";
import { buildClient } from "../../build/client.ts";
import { root } from "../../build/platform.ts";
import { loadAllCommands } from "../../src/cli/agent-commands.ts";
import { type Command, positionalsOf } from "../../src/cli/command.ts";
import { pack, unpack } from "../../src/cli/volume/tar.ts";
import { must } from "../lab/command.ts";
import { BuiltAgent, notBuilt } from "../support/built-agent.ts";
import { freePorts } from "../support/ports.ts";
import { until } from "../support/until.ts";

tap.setTimeout(600_000);
const directory = mkdtempSync(join(tmpdir(), "argosy-client-test-"));
process.once("exit", () => rmSync(directory, { recursive: true, force: true }));
const archive = join(directory, await buildClient(directory));
const prefix = join(directory, "prefix");
execFileSync("npm", ["install", "--global", "--offline", "--no-audit", `--prefix=${prefix}`, archive]);

/** The branches for macOS run on Linux too. */
const asMac = join(directory, "darwin.cjs");
writeFileSync(asMac, 'Object.defineProperty(process, "platform", { value: "darwin" });');
const node = process.env.ARGOSY_CLIENT_NODE ?? process.execPath;
const client = ["--no-addons", "--require", asMac, join(prefix, "bin/agent")];
const run = (words: string[]) =>
  spawnSync(node, words, { cwd: directory, env: { HOME: directory }, encoding: "utf8" });
const agent = (line: string) => run([...client, ...line.split(" ")]);

test("it is small, and has the licences of its libraries", async (t) => {
  t.ok(statSync(archive).size < 2e6);
  t.match(agent("version --licenses").stdout, /^==== Argosy.*\n==== preact .*\n==== ws .*\n==== yaml /s);
  t.match(agent("--help"), { status: 0, stdout: /deploy/, stderr: /^$/ });
});

test("what needs a Linux host says so in one line", async (t) => {
  for (const line of ["run", "init", "join TOKEN", "reset", "doctor", "snapshot restore file"])
    t.match(agent(line), { status: 1, stderr: /^.* needs a Linux host; .*\n$/ }, line);
  t.match(run(["--require", asMac, `${root}build/linux-only.mjs`]), {
    status: 1,
    stderr: /^.* needs Linux; .*\n$/,
  });
});

test("the store's commands work, and write files", { skip: notBuilt }, async (t) => {
  const server = await BuiltAgent.create();
  t.teardown(() => server.close());
  await server.start();
  const script = `agent() { ${node} ${client.join(" ")} "$@"; }
    agent put greeting hello && agent get greeting && agent snapshot save s.db && agent snapshot status s.db`;
  t.match(await server.shell(script), { code: 0, stdout: /greeting\nhello\n/ });
});

test("under the name argosy, help, errors and completion use that name", async (t) => {
  const argosy = (line: string) => run([join(prefix, "bin/argosy"), ...line.split(" ")]);
  t.match(argosy("--help").stdout, /^Usage: argosy COMMAND.*\n {2}argosy deploy /s);
  t.match(argosy("service scale").stderr, /^argosy service scale/);
  t.match(argosy("doctor").stderr, /^argosy: .* with the agent executable/);
  t.match(argosy("completion bash").stdout, "complete -F _argosy argosy\n");
  t.equal(run([join(prefix, "bin/argosy"), "__complete", "zsh", "argosy depl"]).stdout, "deploy\n");
});

test("agent ui serves the same dashboard as the executable", { skip: notBuilt }, async (t) => {
  const server = await BuiltAgent.create();
  t.teardown(() => server.close());
  await server.start();
  const ui = spawn(node, [...client, "ui", "--port=0", "-o", "json", `--endpoint=http://${server.endpoint}`]);
  t.teardown(() => ui.kill());
  const { url } = JSON.parse(String(await once(ui.stdout, "data")));
  for (const file of ["", "app.js", "terminal.js", "app.css", "icon.svg"]) {
    const served = await fetch(new URL(file, url));
    t.equal(served.status, 200, `/ui/${file}`);
    t.ok((await served.text()) === (await (await fetch(`http://${server.endpoint}/ui/${file}`)).text()));
  }
});

const lib = join(prefix, "lib/node_modules/argosy-client/lib");

test("the package has every file that its modules load by name", async (t) => {
  const text = globSync(`${lib}/*.js`)
    .map((path) => readFileSync(path, "utf8"))
    .join("\n");
  const named = text.match(/(?<=new URL\(")[^"]+(?=",import\.meta\.url)|(?<=")[^"\s]+\.lazy\.ts(?=")/g);
  for (const name of named) t.ok(existsSync(join(lib, name.replace(/ts$/, "cjs"))), name);
  t.notOk(/\bget(Raw)?Asset\d*\((?!"LICENSES)/.test(text), "only the executable has embedded assets");
});

test("every command runs, or says that it needs a Linux host", { skip: notBuilt }, async (t) => {
  const server = await BuiltAgent.create();
  t.teardown(() => server.close());
  await server.start();
  const url = `http://${server.endpoint}`;
  for (const proxy of ["gateway", "grpc-proxy"]) {
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    const child = spawn(
      node,
      [...client, proxy, "start", `--endpoints=${server.endpoint}`, `--listen-addr=${address}`],
      { cwd: directory, stdio: "ignore" },
    );
    t.teardown(() => child.kill());
    await until(`${proxy} listens`, () =>
      fetch(`http://${address}/health`).then(
        ({ ok }) => ok,
        () => child.exitCode !== null,
      ),
    );
    t.match(agent(`put greeting hello --endpoints=${address}`), { status: 0 }, proxy);
  }

  writeFileSync(join(server.directory, "compose.yaml"), `services: {web: {image: "${server.endpoint}/web"}}`);
  const operands = {
    deploy: "--detach",
    logs: "x",
    "volume restore": "x",
    "machine ssh": "x",
    upgrade: "--status",
    "member add": `x --learner --peer-urls=${server.peerUrl}`,
    "member update": `x --peer-urls=${server.peerUrl}`,
    "credentials create": "x --role=viewer",
    "service scale": "x 1",
    "port-forward": "x 80",
    cp: "x:/file file",
    completion: "zsh",
    "registry login": `${server.endpoint} --username x`,
    "alert add": url,
    "unit import": url,
    "debug wal": server.dataDir,
  };
  const linesOf = (command: Command, path: string): string[] => {
    if ("commands" in command)
      return command.commands.flatMap((each) => linesOf(each, `${path} ${each.name}`.trim()));
    const required = positionalsOf(command.positionals).flatMap((each) => (each.required ? "x" : []));
    return [[path, operands[path] ?? required].flat().join(" ")];
  };
  // Those that serve until they are stopped have run above, and leave stops the server.
  const lines = linesOf(await loadAllCommands(), "").filter(
    (line) => !/^(ui|gateway|grpc-proxy|leave)\b/.test(line),
  );
  const env = [
    "env",
    "-i",
    `--chdir=${server.directory}`,
    `HOME=${server.directory}`,
    "PATH=/nonexistent",
    `AGENT_ENDPOINT=${url}`,
  ];
  const script = [node, ...client.slice(0, -1), join(import.meta.dirname, "every-command.mjs")];
  const outcomes = JSON.parse(await must([...env, ...script, lib, JSON.stringify([...lines, "leave"])]));
  for (const [line, { code, stderr }] of Object.entries(outcomes))
    t.ok(
      [0, 1, 2, 125].includes(code) &&
        !/node_modules|missing argument|is not (defined|a function)/.test(stderr),
      line,
      {
        code,
        stderr,
      },
    );
  t.same(
    lines.filter((line) => outcomes[line].stderr.includes("needs a Linux host")),
    ["doctor", "init", "join", "reset", "run", "snapshot restore x", "net firewall", "net cni install"],
  );
});

const noBsdTar = !existsSync("/usr/bin/bsdtar") && "needs bsdtar (package libarchive-tools)";
test("BSD tar packs and unpacks a volume, and leaves the destination private", {
  skip: noBsdTar,
}, async (t) => {
  const [bin, from, to] = ["bin", "from", "to"].map((name) => join(directory, name));
  for (const path of [bin, from, to]) mkdirSync(path, { mode: path === to ? 0o700 : 0o755 });
  symlinkSync("/usr/bin/bsdtar", join(bin, "tar"));
  process.env.PATH = `${bin}:${process.env.PATH}`;
  writeFileSync(join(from, "file"), "data", { mode: 0o500 });
  symlinkSync("file", join(from, "link"));
  await unpack(Readable.from([await buffer(pack(from))]), to, "to");
  t.equal(readFileSync(join(to, "link"), "utf8"), "data");
  t.equal(statSync(join(to, "file")).mode & 0o777, 0o500);
  t.equal(statSync(to).mode & 0o777, 0o700);
});
