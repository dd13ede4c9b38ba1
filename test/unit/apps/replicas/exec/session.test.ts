/** The decisions of a session's server and host, without sockets or processes. */
import { EventEmitter } from "node:events";
import { Readable } from "node:stream";
import { setImmediate as nextIteration } from "node:timers/promises";
import { test } from "tap";
import {
  decode,
  encode,
  type Message,
  Stream,
  sessionLimits,
} from "../../../../../src/apps/replicas/exec/core/protocol.ts";
import { targetOf } from "../../../../../src/apps/replicas/exec/core/target.ts";
import { serveSession } from "../../../../../src/apps/replicas/exec/host/sessions.ts";
import { startOf } from "../../../../../src/apps/replicas/exec/shell/accept.ts";
import { serveClient } from "../../../../../src/apps/replicas/exec/shell/gateway.ts";
import { Link, relay } from "../../../../../src/apps/replicas/exec/shell/link.ts";
import { receive, Sender } from "../../../../../src/apps/replicas/exec/shell/streams.ts";
import { systemClock as clock } from "../../../../../src/host/clock.ts";
import { call } from "../../../cli/fake-terminal.ts";
import { dead, running } from "../driver/sample.ts";

/** A WebSocket that records what its link sends. */
class Socket extends EventEmitter {
  readonly sent: (Message | null)[] = [];
  readonly link = new Link(this, { silenceMs: 600_000 });
  send = (frame: string | Uint8Array) => this.sent.push(decode(frame));
  deliver = (message: Message) => this.emit("message", encode(message), message.type === "data");
  ping = () => {};
  terminate = () => this.emit("close");
  [Symbol.dispose] = this.terminate;
}

const unit = "web@1.service";

test("a command with flags must follow --", async (t) => {
  for (const line of ["exec web cp -n a b", "exec web psql -U x", "service run web ls -- a"])
    t.match(
      await call(line, { AGENT_ENDPOINT: `unix://${t.testdirName}/none` }),
      { code: 2, err: /put the command after --/ },
      line,
    );
});

test("a session goes to the named replica, or to the oldest healthy one", async (t) => {
  const names = new Set(["web.shop", "db.shop", "db.staging"]);
  const units = [10, 9, 2, 1].map((n) => ({ name: `web.shop@${n}.service`, target: n > 1 ? `m${n}` : null }));
  const unitsOf = (service: string) => (service === "web.shop" ? units : []);
  const machineOf = (name: string, healthy: number): string =>
    targetOf(name, {
      names,
      unitsOf,
      replicasOf: unitsOf,
      state: (name: string) => names.has(name) && { name },
      endpoints: () => ({ replicas: units.slice(0, healthy).map(({ name }) => ({ unit: name })) }),
    }).machine;
  t.same([machineOf("web", 2), machineOf("web", 0), machineOf("web@2", 2)], ["m9", "m2", "m2"]);
  t.throws(() => machineOf("web@1", 2), /web.shop@1 is not running/);
  t.throws(() => machineOf("db", 0), /db\.shop, db\.staging/);
  t.throws(() => machineOf("db.shop", 0), /no running replica/);
  t.throws(() => machineOf("none", 0), /"none" not found/);
});

test("the first message must start the session", async (t) => {
  using client = new Socket();
  const start = startOf(client.link);
  client.deliver({ type: "end" });
  t.equal(await start, null);
  t.match(client.sent, [{ type: "error", text: /first message must be/ }]);
});

test("a sender stops at the window, and a receiver rejects data beyond it", async (t) => {
  using from = new Socket();
  using to = new Socket();
  const { windowBytes } = sessionLimits;
  const sender = new Sender(from.link);
  const source = Readable.from([Buffer.alloc(windowBytes + 1)], { objectMode: false });
  const sending = sender.send(source, Stream.input);
  await nextIteration();
  t.equal(sender.sentBytes, windowBytes);
  receive(to.link, () => {});
  for (const message of from.sent.splice(0)) to.deliver(message);
  t.same(to.sent, []);
  from.deliver({ type: "ack", bytes: windowBytes });
  await sending;
  to.deliver(from.sent[0]);
  t.match(to.sent, [{ type: "error", text: /more data than the window allows/ }]);
});

test("a relay reports a lost host, unless the command has exited", async (t) => {
  for (const exit of [{ type: "exit", status: 3 }, null]) {
    using client = new Socket();
    using host = new Socket();
    relay(client.link, host.link, () => "lost");
    if (exit) host.deliver(exit);
    host.terminate();
    t.strictSame(client.sent, [exit ?? { type: "error", text: "lost" }]);
  }
});

test("a server removes a one-off replica whose host it cannot reach", async (t) => {
  const cases = [
    [[], /the host of web@1.service is down/],
    [[{ name: "h2", machineId: "m2" }], /is on h2, which advertises no http/],
  ];
  for (const [hosts, error] of cases) {
    using client = new Socket();
    const calls: string[] = [];
    const request = { name: "web", start: { type: "run", command: [] }, chosen: () => calls.push("audit") };
    const session = serveClient(client.link, request, {
      clock,
      machineId: "m1",
      hosts: async () => hosts,
      registry: async () => ({ units: new Map([[unit, { target: "m2" }]]) }),
      leader: {
        send: async ({ key }) => calls.push(key) && { unit },
      },
    });
    await t.rejects(session, error);
    t.same(calls, ["startOneOff", "audit", "stopOneOff"]);
  }
});

test("a host rejects a replica that cannot serve the session, and ends only a one-off replica", async (t) => {
  const cases = [
    ["exec", {}, { ...dead, problem: "crashed" }, /not running \(crashed\); .* agent service run web/],
    ["run", {}, running, /is not running/],
    ["run", { oneOff: true }, { ...dead, cannotStart: true, problem: "no image" }, /\(no image\)$/],
  ];
  for (const [type, own, state, error] of cases) {
    using client = new Socket();
    const end = t.captureFn(() => {});
    const replica = { unit: { name: unit, settings: { service: "web", ...own } }, found: { state }, end };
    const host = { name: "h1", replicas: { all: () => [replica], attached: new Set() } };
    await t.rejects(serveSession(client.link, { type, command: [] }, unit, host), error);
    t.equal(end.calls.length, own.oneOff ? 1 : 0);
  }
});
