/** The plugin's small process and the agent's socket: what goes through, and what happens when one of the two ends is not as it should be. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, stat, writeFile } from "node:fs/promises";
import { createConnection, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer, text } from "node:stream/consumers";
import { type Test, test } from "tap";
import { askAgent, CallSocket, type CniRequest } from "../../../../../src/network/host/netns/call-socket.ts";
import { environmentVariable, forwarderFile } from "../../../../../src/network/host/netns/forwarder.ts";

interface Place {
  readonly socket: string;
  call(
    environment: Record<string, string>,
    input: string,
  ): Promise<{ status: number | null; output: string }>;
}

/** A directory with the plugin in it, whose full program is a shell that says what it was given. */
async function place(t: Test): Promise<Place> {
  const directory = await mkdtemp(join(tmpdir(), "argosy-forwarder-"));
  t.teardown(() => rm(directory, { recursive: true, force: true }));
  const socket = join(directory, "run", "cni.sock");
  const script = `tr '\\0' '\\n' <"$${environmentVariable}"; echo "$0 $1"; cat; exit 3`;
  const program = { path: "/bin/sh", argv: ["sh", "-c", script, "argosy", socket] };
  await writeFile(join(directory, "argosy"), forwarderFile({ socket, program })!, { mode: 0o755 });
  const call: Place["call"] = async (environment, input) => {
    const child = spawn(join(directory, "argosy"), { env: environment, stdio: ["pipe", "pipe", "inherit"] });
    // The plugin may end before it has read everything.
    child.stdin.on("error", () => {});
    child.stdin.end(input);
    const [output, [status]] = await Promise.all([text(child.stdout), once(child, "close")]);
    return { status, output };
  };
  return { socket, call };
}

/** An agent that answers with what it was asked. */
async function serve(t: Test, socket: string): Promise<CniRequest[]> {
  const seen: CniRequest[] = [];
  const server = await CallSocket.open(socket, async (request) => {
    seen.push(request);
    return { exitCode: 7, output: request.input.toUpperCase() };
  });
  t.teardown(() => server.close());
  return seen;
}

test("environment and input go to the agent, output and exit status come back", async (t) => {
  const { socket, call } = await place(t);
  const seen = await serve(t, socket);
  t.equal((await stat(socket)).mode & 0o777, 0o600);
  t.equal((await stat(join(socket, ".."))).mode & 0o777, 0o700);
  t.same(await call({ CNI_COMMAND: "ADD", ODD: "a=b\nc" }, "hello"), { status: 7, output: "HELLO" });
  t.same(seen[0]!.environment, { CNI_COMMAND: "ADD", ODD: "a=b\nc" });
  t.ok(seen[0]!.pid! > 1);
  t.same(await call({}, ""), { status: 7, output: "" });
  const long = "x".repeat(1_000_000);
  t.equal((await call({}, long)).output, long.toUpperCase());
});

test("the full program does the same by itself", async (t) => {
  const { socket } = await place(t);
  const request = { environment: { A: "1" }, input: "hello", pid: 5 };
  t.equal(await askAgent(socket, request), null, "nobody there");
  const seen = await serve(t, socket);
  t.same(await askAgent(socket, request), { exitCode: 7, output: "HELLO" });
  t.same(seen, [request]);
});

test("without an agent the plugin becomes the full program", async (t) => {
  const { socket, call } = await place(t);
  const { status, output } = await call({ CNI_COMMAND: "DEL", A: "1" }, "hello");
  t.equal(status, 3);
  t.same(output.split("\n").sort(), ["A=1", "CNI_COMMAND=DEL", `argosy ${socket}`, "hello"].sort());
});

test("an agent that ends in the middle", async (t) => {
  const { socket, call } = await place(t);
  await (await CallSocket.open(socket, async () => ({ exitCode: 0, output: "" }))).close();
  const dying = createServer({ allowHalfOpen: true }, (connection) =>
    connection.resume().on("end", () => connection.destroy()),
  );
  await new Promise<void>((resolve) => dying.listen(socket, resolve));
  t.teardown(() => dying.close());
  const { status, output } = await call({}, "hello");
  t.equal(status, 1);
  t.match(JSON.parse(output), { code: 11, msg: /closed the connection without responding/ });
  await t.rejects(askAgent(socket, { environment: {}, input: "", pid: null }), {
    message: /without responding/,
  });
});

test("what is no call gets no answer, and the next one does", async (t) => {
  const { socket, call } = await place(t);
  await serve(t, socket);
  for (const bytes of [Buffer.alloc(0), Buffer.from("GET / HTTP/1.1\r\n\r\n"), Buffer.alloc(16, 0xff)]) {
    const connection = createConnection({ path: socket, allowHalfOpen: true });
    connection.end(bytes);
    t.equal((await buffer(connection).catch(() => Buffer.alloc(0))).length, 0);
  }
  t.equal((await call({}, "x")).output, "X");
});

test("a socket that another agent answers on is left to it", async (t) => {
  const { socket, call } = await place(t);
  await serve(t, socket);
  await t.rejects(serve(t, socket), { message: /another agent/ });
  t.equal((await call({}, "x")).output, "X");
});
