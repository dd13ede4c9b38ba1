/** Variables and signals that mean something to Node or to a bundled library do not change what dist/agent does. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Test, test } from "tap";
import { authority, loopback } from "../support/certificates.ts";
import { freePorts } from "../support/ports.ts";
import { testDirectory } from "../support/test-directory.ts";
import { until } from "../support/until.ts";

const executable = fileURLToPath(new URL("../../dist/agent", import.meta.url));
const skip = existsSync(executable) ? false : "needs dist/agent: npm run build";

function run(words: string[], env: Record<string, string> = {}, argv0 = "agent") {
  return new Promise<{ code: unknown; out: string; err: string }>((resolve) => {
    const child = spawn(executable, words, { env, argv0, stdio: ["ignore", "pipe", "pipe"] });
    const result = { out: "", err: "" };
    child.stdout.on("data", (text) => (result.out += text));
    child.stderr.on("data", (text) => (result.err += text));
    child.once("close", (code) => resolve({ code, ...result }));
  });
}

function start(t: Test, words: string[], env: Record<string, string> = {}) {
  const child = spawn(executable, words, { env, stdio: ["ignore", "pipe", "pipe"] });
  const seen = { child, out: "", err: "" };
  child.stdout.on("data", (text) => (seen.out += text));
  child.stderr.on("data", (text) => (seen.err += text));
  const closed = once(child, "close");
  t.teardown(async () => {
    child.kill("SIGKILL");
    await closed;
  });
  return seen;
}

async function server(t: Test, directory: string, env: Record<string, string> = {}) {
  const [peer, client] = await freePorts(2);
  const url = `http://127.0.0.1:${client}`;
  const flags = `--name a --initial-cluster a=http://127.0.0.1:${peer} --listen-client-urls ${url} --units off --network off`;
  const healthy = () =>
    until("the agent is healthy", () =>
      fetch(`${url}/health`).then(
        ({ ok }) => ok,
        () => false,
      ),
    );
  return {
    url,
    healthy,
    agent: start(t, ["run", "--data-dir", join(directory, "data"), ...flags.split(" ")], env),
  };
}

/** Each of these makes plain Node print, fail, or write to `directory`. */
function hostileVariables(directory: string): Record<string, string> {
  return {
    NODE_OPTIONS: "--no-such-option",
    NODE_DEBUG: "*",
    NODE_DEBUG_NATIVE: "SEA,CODE_CACHE,MKSNAPSHOT",
    NODE_V8_COVERAGE: directory,
    NODE_COMPILE_CACHE: directory,
    NODE_EXTRA_CA_CERTS: "/absent",
    NODE_ICU_DATA: "/absent",
    NODE_CHANNEL_FD: "99",
    NODE_UNIQUE_ID: "1",
    NODE_USE_ENV_PROXY: "1",
    NODE_TLS_REJECT_UNAUTHORIZED: "0",
    NODE_PENDING_DEPRECATION: "1",
    UV_THREADPOOL_SIZE: "200",
    OPENSSL_CONF: executable,
    YARGS_MIN_NODE_VERSION: "99",
    YARGS_DISABLE_WRAP: "1",
    LOG_TOKENS: "1",
  };
}

function blocksSigusr1({ pid }: ChildProcess): boolean {
  const status = readFileSync(`/proc/${pid}/status`, "latin1");
  const mask = BigInt(`0x${/^SigBlk:\s+(\w+)/m.exec(status)?.[1]}`);
  return readlinkSync(`/proc/${pid}/exe`) === executable && mask === 0x200n;
}

test("no variable changes the output of any front", { skip }, async (t) => {
  const directory = testDirectory(t);
  for (const name of ["agent", "etcd", "etcdctl", "etcdutl", "fleetctl", "flanneld"])
    t.same(await run(["--help"], hostileVariables(directory), name), await run(["--help"], {}, name), name);
  t.same(readdirSync(directory), []);
});

test("an agent ignores the variables, and programs run for the user still get them", { skip }, async (t) => {
  const directory = testDirectory(t, { written: {} });
  const variables = hostileVariables(join(directory, "written"));
  const { url, healthy, agent } = await server(t, directory, variables);
  await healthy();
  const etcdctl = (...words: string[]) =>
    run(
      [`--endpoints=${url}`, "--command-timeout=120s", "--dial-timeout=120s", ...words],
      variables,
      "etcdctl",
    );
  t.same(
    await etcdctl("user", "add", "a:b"),
    { code: 0, out: "User a created\n", err: "" },
    "in a thread too",
  );
  t.same(
    agent.err
      .trimEnd()
      .split("\n")
      .filter((line) => !line.startsWith("{")),
    [],
  );
  t.ok(readdirSync(`/proc/${agent.child.pid}/task`).length < 100, "the thread pool has its usual size");
  const { out } = await etcdctl("lock", "a", "/usr/bin/env");
  t.same(
    out.split("\n").filter((line) => /^(?!ETCD_LOCK)./.test(line)),
    Object.entries(variables).map((pair) => pair.join("=")),
  );
  t.same(readdirSync(join(directory, "written")), []);
});

test("no variable makes an unknown certificate trusted", { skip }, async (t) => {
  const { ca, issue } = authority(t);
  const { cert, key } = issue("server", { hosts: loopback });
  const https = createServer({ cert: readFileSync(cert), key: readFileSync(key) }, (_request, response) =>
    response.end("{}"),
  );
  await once(https.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => void https.close());
  const endpoint = `--endpoint=https://127.0.0.1:${(https.address() as AddressInfo).port}`;
  t.match(await run(["machine", "list", endpoint, `--cacert=${ca}`]), { code: 0 });
  const variables = { NODE_TLS_REJECT_UNAUTHORIZED: "0", NODE_EXTRA_CA_CERTS: ca };
  t.match(await run(["machine", "list", endpoint], variables), { code: 1, err: /certificate/ });
});

test("SIGUSR1 during the start gives the state dump once the agent runs", { skip }, async (t) => {
  const { agent } = await server(t, testDirectory(t));
  await until("the executable has begun", () => blocksSigusr1(agent.child) || agent.err !== "");
  agent.child.kill("SIGUSR1");
  await until("the state is printed", () => agent.out.endsWith("\n"));
  agent.child.kill("SIGUSR1");
  await until("it is printed again", () => agent.out.split("\n").length === 3);
  t.type(JSON.parse(agent.out.split("\n")[1] ?? ""), "object");
  t.notMatch(agent.err, /Debugger/);
});

test("other commands ignore SIGUSR1", { skip }, async (t) => {
  const { url, healthy } = await server(t, testDirectory(t));
  await healthy();
  const watch = start(t, ["watch", "a", "--rev", "1", "--endpoints", url]);
  for (const value of ["first", "second"]) {
    await run(["put", "a", value, "--endpoints", url]);
    await until("the watch prints it", () => watch.out.includes(value));
    watch.child.kill("SIGUSR1");
  }
  t.ok(blocksSigusr1(watch.child));
  t.equal(watch.err, "");
});
