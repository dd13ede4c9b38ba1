/** The log routes of several agents, over HTTP on loopback, with logs in memory and a fast clock. */

import type { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import fastify from "fastify";
import { type Test, test } from "tap";
import { journalPattern } from "../../../../../src/apps/monitoring/logs/core/journal-entry.ts";
import {
  LineSplitter,
  type LogLine,
  logLimits,
  matcherOf,
  parseHostRecord,
} from "../../../../../src/apps/monitoring/logs/core/records.ts";
import { Tail } from "../../../../../src/apps/monitoring/logs/core/tail.ts";
import { candidatesOf } from "../../../../../src/apps/monitoring/logs/core/target.ts";
import { logRoutes } from "../../../../../src/apps/monitoring/logs/routes.ts";
import { LogStreams } from "../../../../../src/apps/monitoring/logs/shell/streams.ts";
import type { Clock } from "../../../../../src/base/ports.ts";
import { Arguments } from "../../../../../src/cli/command.ts";
import { queryOf } from "../../../../../src/cli/logs/handler.ts";
import type { AgentHost } from "../../../../../src/host/agent-client.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { serveRoutes } from "../../../../../src/host/routes/serve-routes.ts";
import { until } from "../../../../support/until.ts";

const speed = 20;
const fastClock = {
  now: () => systemClock.now() * speed,
  wallMs: () => 100,
  at: (time: number, work: () => void) => systemClock.at((time / speed) as never, work),
} as unknown as Clock;

const line = (time: number, unit = "web@1.service"): LogLine => ({ time, unit, text: `${time}` });
const hostAt = (name: string, url?: string): AgentHost => ({ name, machineId: name, url, tls: () => ({}) });

async function startAgent(
  t: Test,
  name: string,
  hosts: readonly AgentHost[],
  log: LogLine[],
  clock = fastClock,
) {
  const stop = new AbortController();
  const counts = { reads: 0, token: undefined as string | undefined };
  const openReader = (_target: unknown, since: number) => {
    let next = 0;
    return {
      async read() {
        counts.reads++;
        const lines = log.slice(next).filter(({ time }) => time >= since);
        next = log.length;
        return { lines, isCut: false };
      },
      async *search() {
        for (let at = 0; at < log.length; at += 100, counts.reads++) yield log.slice(at, at + 100);
      },
    };
  };
  const streams = new LogStreams(
    { machineId: name },
    {
      ...{ openReader, clock, signal: stop.signal },
      loadedUnits: () => ["web@1.service"],
      hosts: async () => ({ hosts: [...hosts], problem: null }),
      hasUnit: async () => false,
      services: async () => new Set(["web"]),
      removedServices: async () => (name === "a" ? ["old.shop"] : []),
      pass: {
        header: () => counts.token,
        async renew() {
          counts.token = "token";
          return true;
        },
      },
    },
  );
  const app = fastify({ forceCloseConnections: true });
  app.addHook("onRequest", async ({ headers }, reply) =>
    headers.authorization ? undefined : reply.code(401).send({}),
  );
  app.register(serveRoutes(logRoutes, { streams: async () => streams }));
  const url = await app.listen({ host: "127.0.0.1", port: 0 });
  const close = async (): Promise<void> => {
    stop.abort();
    await app.close();
  };
  t.teardown(close);
  return { streams, counts, close, url, host: hostAt(name, url) };
}

function summary(body: string): string[] {
  const records = new LineSplitter().push(body).map((json) => JSON.parse(json));
  return records.map(({ warning, host, text }) => warning ?? `${host} ${text}`);
}

test("hosts are merged by time, and a failing host gives a warning", async (t) => {
  const hosts: AgentHost[] = [];
  const a = await startAgent(t, "a", hosts, [line(1), line(4)]);
  const b = await startAgent(t, "b", hosts, [line(2), line(3), line(5), line(6, "ssh.service")]);
  const down = await startAgent(t, "down", hosts, []);
  await down.close();
  hosts.push(a.host, b.host, down.host, hostAt("unlisted"), hostAt("loopback", a.url));
  const records = summary(await text(await a.streams.ofCluster("web", { lines: "3" })));
  t.strictSame(records.slice(3), ["b 3", "a 4", "b 5"]);
  t.match(records.slice(0, 3).sort(), [
    /from down: .*ECONNREFUSED/,
    /from loopback: .*another host/,
    /from unlisted: .*no http or https client URL/,
  ]);
  await t.rejects(a.streams.ofCluster("ssh", {}), /no service or unit/);
});

test("a search merges any number of lines, and waits for its client", async (t) => {
  const hosts: AgentHost[] = [];
  const long = (first) => Array.from({ length: 60_000 }, (_, index) => line(first + 2 * index));
  const a = await startAgent(t, "a", hosts, long(0), systemClock);
  const b = await startAgent(t, "b", hosts, [...long(1), line(2e5, "ssh.service")], systemClock);
  hosts.push(a.host, b.host);
  const search = async (query) => summary(await text(await a.streams.ofCluster("web", query)));
  const body = await a.streams.ofCluster("web", { all: "true" });
  await until("the client's buffer is full", () => body.writableNeedDrain);
  t.ok(a.counts.reads < 50, `${a.counts.reads} of 600 batches were read`);
  const all = summary(await text(body));
  t.same([all.length, all.findIndex((each, index) => each !== `${"ab"[index % 2]} ${index}`)], [120_000, -1]);
  t.same(await search({ all: "true", since: "7", until: "9" }), ["b 7", "a 8", "b 9"]);
  t.same(await search({ grep: "1999", until: "12000", lines: "1" }), ["b 11999"]);
  await b.close();
  t.match(await search({ until: "2" }), [/no logs from b/, "a 0", "a 2"]);
  for (const query of [{ grep: "a\nb" }, { grep: "x".repeat(257) }, { until: "1", follow: "true" }])
    await t.rejects(a.streams.ofCluster("web", query), { code: "services.invalid" });
});

test("a removed service has its logs, within a deployer's projects", async (t) => {
  const hosts: AgentHost[] = [];
  const a = await startAgent(t, "a", hosts, []);
  hosts.push(a.host, (await startAgent(t, "b", hosts, [line(1, "old.shop@1.service")])).host);
  for (const name of ["old", "old.shop@1", "project:shop"])
    for (const grant of [undefined, { projects: ["shop"] }])
      t.same(summary(await text(await a.streams.ofCluster(name, {}, grant))), ["b 1"], name);
  await t.rejects(a.streams.ofCluster("old.shop", {}, { projects: ["other"] }), /not found/);
  await t.rejects(a.streams.ofCluster("ssh.service", { removed: "true" }), /no service or unit/);
});

test("following finds new hosts, and warns once about a lost one", async (t) => {
  const hosts: AgentHost[] = [];
  const log = [line(1)];
  const a = await startAgent(t, "a", hosts, log);
  hosts.push(a.host);
  let body = "";
  (await a.streams.ofCluster("web", { follow: "true" })).on("data", (chunk) => {
    body += chunk;
  });
  const shown = (count: number) => until(`${count} records`, () => summary(body).length >= count);
  await shown(1);
  const b = await startAgent(t, "b", hosts, [line(2), line(101)]);
  hosts.push(b.host);
  await shown(2);
  await b.close();
  await shown(3);
  const { reads } = a.counts;
  await until("two reconnects have failed", () => a.counts.reads > reads + 14);
  log.push(line(102));
  await shown(4);
  t.match(summary(body), { length: 4, ...["a 1", "b 101", /^no logs from b/, "a 102"] });
});

test("a client that does not read stops the reading, and streams are limited", async (t) => {
  const a = await startAgent(t, "a", [], Array(500).fill({ ...line(1), text: "x".repeat(1000) }));
  const open = () => a.streams.ofHost("web", { follow: "true" });
  const stalled = await Promise.all(Array.from({ length: logLimits.streams - 1 }, open));
  (await open()).resume();
  await until("the reading client has polled", () => a.counts.reads > logLimits.streams + 5);
  t.ok(
    stalled.every(
      (body) =>
        body.readableLength > 0 && body.readableLength + (body as PassThrough).writableLength < 200_000,
    ),
  );
  await t.rejects(open(), /already serves 16 log streams/);
  stalled[0].destroy();
  t.ok(await until("a stream is free", () => open().catch(() => null)));
});

test("deployers leave log streams to others", async (t) => {
  const a = await startAgent(t, "a", [], []);
  const opened = async (holder?: string) => {
    const open = () => a.streams.ofHost("web", { follow: "true", holder });
    const results = await Promise.allSettled(Array.from({ length: logLimits.streams }, open));
    return results.filter(({ status }) => status === "fulfilled").length;
  };
  t.same([await opened("pr-*"), await opened("qa"), await opened()], [8, 4, 4]);
});

test("the tail is bounded in lines and in size", async (t) => {
  const tail = new Tail(2);
  for (const time of [5, 1, 7, 3, 2, 6, 4]) tail.add(line(time));
  t.match(tail, { isCut: false });
  t.strictSame(tail.lines(), [line(6), line(7)]);
  const large = new Tail(10_000);
  for (let time = 0; time < 1000; time++) large.add({ ...line(time), text: "x".repeat(16_384) });
  t.strictSame([large.lines().length, large.lines()[0].time, large.isCut], [256, 744, true]);
});

test("names, records and flags", async (t) => {
  t.strictSame(candidatesOf("web"), [{ service: "web" }, { unit: "web.service" }]);
  t.strictSame(candidatesOf("web.service"), [{ unit: "web.service" }, { service: "web" }]);
  t.strictSame(candidatesOf("web@3"), [{ unit: "web@3.service" }]);
  for (const name of ["*", "../a", "a b"]) t.strictSame(candidatesOf(name), [], name);
  for (const json of ["{", "null", '{"time":1e20,"unit":"a","text":""}'])
    t.equal(parseHostRecord(json), null);
  t.throws(() => new LineSplitter().push("x".repeat(200_000)), /not a log stream/);
  const query = (flags: Record<string, string>) => queryOf(new Arguments(flags), 100_000);
  t.match(query({ since: "1m" }), { since: 40_000, lines: 10_000, all: true });
  t.match(query({ until: "1970-01-01T00:00:05Z" }), { until: 5999, lines: 100, all: undefined });
  t.match(query({ lines: "20000" }), { lines: 10_000, all: true });
  t.throws(() => query({ since: "1s", until: "1m" }), /earlier than --since/);
  t.match(query({ since: "1970-01-01T00:00:05Z", lines: "0" }), { since: 5000, lines: 0 });
  t.throws(() => query({ since: "last week" }), /--since/);
  t.throws(() => query({ lines: "1000001" }), /--lines/);
});

test("a host that sends more than a request may return is cut off", async (t) => {
  const hosts: AgentHost[] = [];
  const flood = Array.from({ length: 3 * logLimits.lines }, () => line(1));
  // With the fast clock, b would have only two seconds to send them.
  const a = await startAgent(t, "a", hosts, [line(2)], systemClock);
  hosts.push(a.host, (await startAgent(t, "b", hosts, flood)).host);
  t.strictSame(summary(await text(await a.streams.ofCluster("web", { lines: "1" }))), [
    "no logs from b: it sent more lines than a request may return",
    "a 2",
  ]);
});

test("colour codes do not hide a line from a search", async (t) => {
  const text = "\x1b[1;31mERROR\x1b[0m: disk";
  t.ok(matcherOf({ since: 0, grep: "error: d" })({ time: 1, text }));
  t.match(text, new RegExp(journalPattern("error: d"), "i"));
});
