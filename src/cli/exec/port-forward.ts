/** `agent port-forward`: runs until it is interrupted. Each connection is a session, so it follows the service through rollouts. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { Stream, sessionLimits } from "../../apps/replicas/exec/core/protocol.ts";
import { receive, Sender } from "../../apps/replicas/exec/shell/streams.ts";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { serviceOf } from "../service/names.ts";
import type { Terminal } from "../terminal.ts";
import { lostText, openSession } from "./session.ts";

/** A connection pool must leave sessions for the server's other clients. */
const connectionsMax = sessionLimits.sessions / 2;
const address = "127.0.0.1";

export const handlePortForward: Handler = async (given, terminal) => {
  const wanted = given.list("port").map(portsOf);
  const name = serviceOf(given);
  const client = await connect(given, terminal);
  // Both report a mistake now, and not at the first connection.
  (await openSession(client, name)).abort();
  await client
    .call("GET /argosy/v1/services/:name", { params: { name: name.replace(/@\d+$/, "") } })
    .catch((error) => {
      if (error.detail?.status !== 503) throw error;
    });
  const ports = [];
  for (const { local, port } of wanted) {
    const serve = (socket: Socket): void =>
      void forward(
        socket.on("error", () => {}),
        client,
        { name, port },
      ).catch((error) => {
        terminal.complain(`agent: ${messageOf(error)}`);
        if (!socket.destroyed) socket.resetAndDestroy();
      });
    ports.push({ localPort: await listen(local, port, serve, terminal), port });
  }
  if (given.text("output") === "json") terminal.out(`${JSON.stringify({ service: name, address, ports })}\n`);
  else {
    for (const { localPort, port } of ports)
      terminal.out(escaping`Forwarding ${address}:${`${localPort}`} to port ${`${port}`} of ${name}\n`);
    terminal.out("Press Ctrl-C to stop.\n");
  }
  await Promise.race([once(process, "SIGINT"), once(process, "SIGTERM")]);
  return 0;
};

function portsOf(word: string): { local: number; port: number } {
  const [, local, port = "0"] = /^(?:(\d{0,5}):)?(\d{1,5})(?:\/tcp)?$/.exec(word) ?? [];
  const ports = { local: Number(local ?? port), port: Number(port) };
  if (ports.port > 0 && Math.max(ports.local, ports.port) <= 65_535) return ports;
  throw usageError(`"${word}" is not a TCP port such as 5432, or LOCAL:PORT such as 15432:5432`);
}

async function listen(
  local: number,
  port: number,
  serve: (socket: Socket) => void,
  terminal: Terminal,
): Promise<number> {
  const server = createServer({ allowHalfOpen: true, noDelay: true }, serve);
  server.maxConnections = connectionsMax;
  server.on("drop", () =>
    terminal.complain(
      `agent: closed a connection, because ${connectionsMax} to port ${port} are already open`,
    ),
  );
  try {
    await once(server.listen(local, address), "listening");
    return (server.address() as AddressInfo).port;
  } catch (error) {
    const reasons: Record<string, string> = { EADDRINUSE: "it is in use", EACCES: "only root may use it" };
    const reason = reasons[errnoOf(error) ?? ""] ?? messageOf(error);
    throw failure(
      `cannot listen on ${address}:${local} (${reason}); pass LOCAL:${port}, or 0:${port} for a free port`,
    );
  }
}

async function forward(
  socket: Socket,
  client: ApiClient,
  { name, port }: { name: string; port: number },
): Promise<void> {
  const link = await openSession(client, name);
  const result = Promise.withResolvers<void>();
  if (socket.destroyed) result.resolve();
  // After an orderly close, the last data may still be on its way to the replica.
  socket.on("close", (hadError) => hadError && result.resolve());
  receive(link, (bytes, _stream, done) => socket.write(bytes, done));
  link.listen((message) => {
    if (message.type === "ready")
      void new Sender(link).send(socket, Stream.input).then((error) => error || link.send({ type: "end" }));
    else if (message.type === "end") socket.end();
    else if (message.type === "exit") result.resolve();
    else if (message.type === "error") result.reject(failure(message.text));
  });
  link.onEnd((reason) => result.reject(failure(lostText(client, reason))));
  link.send({ type: "connect", port });
  await result.promise.finally(() => link.abort());
}
