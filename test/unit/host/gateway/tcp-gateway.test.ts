/** The TCP gateway: which server gets a connection, and what goes through. */
import { once } from "node:events";
import { connect, createServer, type Server } from "node:net";
import { text } from "node:stream/consumers";
import { type Test, test } from "tap";
import { errnoOf } from "../../../../src/base/errors.ts";
import { silent } from "../../../../src/base/ports.ts";
import { systemClock } from "../../../../src/host/clock.ts";
import { type HostPort, TcpGateway } from "../../../../src/host/gateway/tcp-gateway.ts";
import { freePort } from "../../../support/ports.ts";

const host = "127.0.0.1";

/** Answers when its client has said everything: its name, and that. */
async function startServer(t: Test, name: string): Promise<{ server: Server; at: HostPort }> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("error", () => {});
    void text(socket.iterator({ destroyOnReturn: false })).then((said) => socket.end(`${name}: ${said}`));
  });
  // It may be used again after a pause.
  const port = await freePort();
  await new Promise<void>((resolve) => server.listen(port, host, resolve));
  t.teardown(() => server.close());
  return { server, at: { host, port } };
}

async function open(t: Test, endpoints: HostPort[]): Promise<(said: string) => Promise<string>> {
  const options = { listen: { host, port: 0 }, endpoints, retryDelayMs: 600_000, connectionsMax: 10 };
  const gateway = new TcpGateway(options, { clock: systemClock, logger: silent });
  const { port } = await gateway.listen();
  t.teardown(() => gateway.close());
  return async (said) => {
    const socket = connect({ host, port, allowHalfOpen: true });
    socket.end(said);
    return text(socket);
  };
}

test("connections go to the servers in turn, whole, and end as they were ended", async (t) => {
  const servers = [await startServer(t, "one"), await startServer(t, "two")];
  const ask = await open(
    t,
    servers.map(({ at }) => at),
  );
  t.equal(await ask("hello"), "one: hello");
  const long = "x".repeat(3_000_000);
  t.equal(await ask(long), `two: ${long}`);
  t.equal(await ask("again"), "one: again");
});

test("a server that is away is passed over, and asked when there is no other", async (t) => {
  const [away, there] = [await startServer(t, "away"), await startServer(t, "there")];
  away.server.close();
  await once(away.server, "close");
  const ask = await open(t, [away.at, there.at]);
  for (const said of ["1", "2", "3"]) t.equal(await ask(said), `there: ${said}`);
  there.server.close();
  await once(there.server, "close");
  const closed = await ask("nobody").catch((error: unknown) => errnoOf(error));
  t.ok(closed === "" || closed === "ECONNRESET", "closed without an answer");
  away.server.listen(away.at.port, host);
  await once(away.server, "listening");
  t.equal(await ask("back"), "away: back");
});
