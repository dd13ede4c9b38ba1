/** Borrowed sockets, on the real kernel: no byte is lost, doubled or sent to another, however a loan ends. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { buffer, text } from "node:stream/consumers";
import { TLSSocket } from "node:tls";
import { type Test, test } from "tap";
import { Instant } from "../../../../src/base/ids.ts";
import { systemClock } from "../../../../src/host/clock.ts";
import { openSocketCalls } from "../../../../src/host/direct-socket/calls.ts";
import { DirectSockets } from "../../../../src/host/direct-socket/direct-sockets.ts";
import { until } from "../../../support/until.ts";

/** Every turn's time is over after the first reads that go together. */
async function open(t: Test) {
  const turn = { until: () => Instant(0) };
  const time = { ms: 0 };
  const clock = { ...systemClock, now: () => Instant(time.ms) };
  const sockets = new DirectSockets({ calls: await openSocketCalls(), clock, turn });
  const server = createServer();
  t.teardown(() => {
    sockets.close();
    server.close();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const lend = async (taken: () => void = () => {}) => {
    const client = connect({
      port: (server.address() as AddressInfo).port,
      host: "127.0.0.1",
      noDelay: true,
    });
    const [[socket]] = (await Promise.all([once(server, "connection"), once(client, "connect")])) as [
      [Socket],
      unknown,
    ];
    t.teardown(() => client.destroy());
    const seen = { direct: "", byNode: "", returns: 0 };
    socket
      .on("error", () => {})
      .on("data", (chunk) => {
        seen.byNode += chunk;
      });
    const borrower = {
      take: (chunk: Buffer) => {
        seen.direct += chunk;
        taken();
      },
      returned: () => seen.returns++,
    };
    return { client, socket, seen, borrower, loan: sockets.borrow(socket, borrower)! };
  };
  return { sockets, lend, time };
}

test("bytes keep their order across the end of a loan", async (t) => {
  const { client, socket, seen, loan } = await (await open(t)).lend();
  client.write("a");
  await until("it is read", () => seen.direct === "a");
  client.write("b");
  const bytes = Buffer.from("1");
  loan.write(bytes);
  loan.write(bytes.fill("2"));
  loan.end();
  loan.end();
  socket.end("3");
  t.equal(await text(client), "123");
  await until("the socket is closed", () => socket.closed);
  t.same(seen, { direct: "a", byNode: "b", returns: 1 });
});

for (const pieceBytes of [5000, 100_000]) {
  test(`what a client does not take is left to Node, in pieces of ${pieceBytes} bytes`, async (t) => {
    const { client, socket, seen, loan } = await (await open(t)).lend();
    const written: Buffer[] = [];
    while (seen.returns === 0) {
      const piece = randomBytes(pieceBytes);
      written.push(Buffer.from(piece));
      loan.write(piece);
      piece.fill(0);
    }
    socket.end();
    t.ok((await buffer(client)).equals(Buffer.concat(written)));
  });
}

for (const way of ["end", "resetAndDestroy"] as const) {
  test(`Node closes the socket after the client's ${way}`, async (t) => {
    const { client, socket, seen } = await (await open(t)).lend();
    client[way]();
    await until("it is closed", () => socket.closed);
    t.equal(seen.returns, 1);
  });
}

test("a write leaves by itself, and none overtakes what Node has", async (t) => {
  const { client, socket, loan } = await (await open(t)).lend();
  loan.write(Buffer.from("1"));
  await once(client, "readable");
  loan.end();
  socket.cork();
  socket.write("2");
  loan.write(Buffer.from("3"));
  socket.end();
  t.equal(await text(client), "123");
});

test("a socket with TLS is not borrowed", async (t) => {
  const { sockets, lend } = await open(t);
  const { socket, borrower, loan } = await lend();
  loan.end();
  const secured = new TLSSocket(socket, { isServer: true }).resume();
  t.equal(sockets.borrow(secured, borrower), null);
  secured.destroy();
});

test("the descriptor of a destroyed socket is left to its next owner", async (t) => {
  const { lend } = await open(t);
  const first = await lend();
  first.socket.destroy();
  first.client.destroy();
  const second = await lend();
  first.loan.write(Buffer.from("secret"));
  first.loan.end();
  second.client.end("a");
  t.equal(await text(second.client), "");
  t.same(second.seen, { direct: "a", byNode: "", returns: 1 });
});

test("clients that never pause take turns", async (t) => {
  const { lend } = await open(t);
  const order: number[] = [];
  const clients: Socket[] = [];
  for (const number of [0, 1, 2]) {
    const { client } = await lend(() => order.push(number) < 300 && clients[number]!.write("x"));
    clients.push(client);
  }
  for (const client of clients) client.write("x");
  await until("all is read", () => order.length >= 300);
  t.same(new Set(order.slice(0, 299)), new Set([0, 1, 2]));
});

test("only a socket at rest is borrowed, and none after the end", async (t) => {
  const { sockets, lend } = await open(t);
  const { socket, seen, borrower, loan } = await lend();
  loan.end();
  t.equal(sockets.borrow(socket.pause(), borrower), null, "paused");
  socket.unshift("x");
  t.equal(sockets.borrow(socket.resume(), borrower), null, "with something that was read");
  await once(socket, "data");
  socket.cork();
  socket.write("x");
  t.equal(sockets.borrow(socket, borrower), null, "with something to write");
  socket.uncork();
  await until("it is borrowed again", () => sockets.borrow(socket, borrower));
  sockets.close();
  t.equal(seen.returns, 2);
  t.equal(sockets.borrow(socket, borrower), null, "closed");
});

test("what was read of a loan that ends before it is looked at goes to Node", async (t) => {
  const { lend } = await open(t);
  const endBoth = (): void => {
    for (const { loan } of both) loan.end();
  };
  const both = [await lend(endBoth), await lend(endBoth)];
  for (const { client } of both) client.write("a");
  await until("both are returned", () => both.every(({ seen }) => seen.returns === 1));
  for (const { client } of both) client.end("b");
  await until("both are closed", () => both.every(({ socket }) => socket.closed));
  t.same(both.map(({ seen }) => `${seen.direct}|${seen.byNode}`).sort(), ["a|b", "|ab"]);
});

test("what was read together with a request that takes long goes to Node, too", async (t) => {
  const { lend, time } = await open(t);
  const slowly = (): void => {
    time.ms += 5;
  };
  const both = [await lend(slowly), await lend(slowly)];
  for (const { client } of both) client.write("a");
  await until("both are read", () => both.every(({ seen }) => seen.direct + seen.byNode === "a"));
  t.same(both.map(({ seen }) => `${seen.direct}|${seen.byNode}|${seen.returns}`).sort(), ["a||0", "|a|1"]);
});

test("more clients and more bytes than are read together", async (t) => {
  const { lend } = await open(t);
  const all: (Awaited<ReturnType<typeof lend>> & { sent: string })[] = [];
  for (let i = 0; i < 70; i++) all.push({ ...(await lend()), sent: `${i},`.repeat(i < 60 ? 1 : 30_000) });
  for (const { client, sent } of all) client.write(sent);
  await until("all is read", () => all.every(({ seen, sent }) => seen.direct.length >= sent.length));
  t.ok(all.every(({ seen, sent }) => seen.direct === sent && seen.returns === 0));
});
