import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { connect, createServer, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "tap";
import { Access } from "../../../src/api/gateway/access.ts";
import { HttpAnswer } from "../../../src/api/v2/http-answer.ts";
import type { Keys } from "../../../src/api/v2/keys.ts";
import { KeysPort } from "../../../src/api/v2/keys-port.ts";
import { Instant } from "../../../src/base/ids.ts";
import { HandClock } from "../../support/hand-clock.ts";
import { until } from "../../support/until.ts";

test("a busy port hands on every byte of what is not for it", async (t) => {
  let isBusy = true;
  const port = new KeysPort(
    { clusterId: "1" },
    {
      keys: {} as Keys, // it is asked for nothing
      access: new Access({ cors: [], hostWhitelist: [] }),
      clock: new HandClock(),
      turn: { until: () => Instant(isBusy ? 0 : 1) },
    },
  );
  const handedOn = Promise.withResolvers<Buffer>();
  const server = createServer((socket: Socket) => {
    port.accept(socket, null, () => handedOn.resolve(buffer(socket)));
  });
  t.teardown(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port: number } = server.address() as { port: number };
  const client = connect(number, "127.0.0.1");
  t.teardown(() => client.destroy());
  const head = "PUT /v2/keys/large HTTP/1.1\r\nHost: h\r\nContent-Length: 600000\r\n\r\n";
  const sent = Buffer.concat([Buffer.from(head), Buffer.alloc(600_000, "0123456789abcdefghijklmnopqrstu")]);
  client.end(sent);
  await until("two pieces wait", () => port.input.waiting === 2);
  isBusy = false;
  const received = await handedOn.promise;
  t.equal(received.length, sent.length);
  t.ok(received.equals(sent), "in order");
});

/** A port that answers each request with its path, and one client that takes what it is sent only while `state.takes`. */
async function echoing() {
  const state = { isBusy: false, takes: true };
  const story: string[] = [];
  const written: Buffer[] = [];
  const serve: Keys["serve"] = ({ path }, _, answer) => {
    story.push(path);
    answer.whole(200, { etcdIndex: 1 }, Buffer.from(path));
  };
  const port = new KeysPort(
    { clusterId: "1" },
    {
      keys: { serve } as Keys,
      access: new Access({ cors: [], hostWhitelist: [] }),
      clock: new HandClock(),
      turn: { until: () => Instant(state.isBusy ? 0 : 1) },
    },
  );
  let take = (): void => {};
  const socket = new Duplex({
    writableHighWaterMark: 1,
    read: () => {},
    write(chunk, _, done) {
      written.push(chunk);
      if (state.takes) done();
      else take = done;
    },
  });
  port.accept(socket as Socket, null, () => {});
  await nextTurn();
  const ask = async (...paths: string[]): Promise<void> => {
    for (const path of paths) {
      socket.push(`GET /v2/keys${path} HTTP/1.1\r\nHost: h\r\n\r\n`);
      await nextTurn();
    }
  };
  return { state, story, written, ask, take: () => take() };
}

test("requests are served in order, also those that wait for a time slice", async (t) => {
  const { state, story, written, ask } = await echoing();
  await ask("/1", "/2", "/3", "/4", "/5", "/6", "/7");
  state.isBusy = true;
  await ask("/8", "/9");
  state.isBusy = false;
  await until("all are answered", () => story.includes("/9"));
  t.equal(story.join(" "), "/1 /2 /3 /4 /5 /6 /7 /8 /9");
  t.match(String(written[0]), /\/1$/, "what the socket was given is not overwritten");
});

test("a client that takes no answer gets no other", async (t) => {
  const { state, story, ask, take } = await echoing();
  state.takes = false;
  await ask("/1", "/2");
  t.same(story, ["/1"]);
  take();
  await until("the second is answered", () => story.includes("/2"));
});

test("node's server gets a body of its own", async (t) => {
  const ended: Buffer[] = [];
  const response = {
    req: { socket: new Duplex() },
    on: () => response,
    once: () => response,
    setHeader() {},
    writeHead() {},
    end: (body: Buffer) => ended.push(body),
  };
  const body = Buffer.from("mine");
  new HttpAnswer({ clusterId: "1" }, { response: response as unknown as ServerResponse }).whole(
    200,
    { etcdIndex: 1 },
    body,
  );
  body.fill(0);
  t.same(ended.map(String), ["mine"]);
});
