/** The collector on a virtual clock with real history files, and the sums over hosts. */

import { readdirSync, readFileSync, truncateSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { migrateUsageFiles } from "../../../../../src/agent/upgrade/host/usage-files.ts";
import { readHostReport, usageOf } from "../../../../../src/apps/monitoring/usage/core/cluster.ts";
import {
  offsetOf,
  recordBytes,
  ringMinutes,
  totalSeries,
  windowOf,
  withLatency,
} from "../../../../../src/apps/monitoring/usage/core/history.ts";
import { HistoryFiles } from "../../../../../src/apps/monitoring/usage/host/history-files.ts";
import { Collector } from "../../../../../src/apps/monitoring/usage/shell/collector.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { rest, VirtualClock } from "../../../../support/virtual-clock.ts";

const start = 30_000_000;
const minutes = (steps, stepMinutes = 1, first = start) => ({ first, stepMinutes, steps });
const write = (files, minute, services = {}) =>
  files.write(minute, { host: { cpuMillis: 1 }, services: new Map(Object.entries(services)) });

/** Its replica uses half a CPU, and its route gets two requests a second. */
function host(t) {
  const clock = new VirtualClock();
  const world = { offsetMs: start * 60_000, resetAt: 0, samples: 0, written: [] };
  clock.wallMs = () => clock.now() + world.offsetMs;
  const abort = new AbortController();
  t.teardown(() => abort.abort());
  const collector = new Collector({
    ...{ clock, logger: silent, signal: abort.signal },
    history: {
      write: async (minute, { services }) => world.written.push([minute - start, services.get("web")]),
      prune() {},
    },
    async sample() {
      world.samples++;
      const seconds = (clock.now() - world.resetAt) / 1000;
      const replicas = new Map([["web@1.service", { service: "web", cpuSeconds: seconds / 2 }]]);
      const routes = new Map([["a.example", { service: "web", requests: 2 * seconds, errors: 0 }]]);
      return { at: clock.now(), host: {}, disks: [], replicas, routes };
    },
  });
  return { clock, world, collector };
}

test("one sample a minute; a reset leaves a gap, and a step of the clock changes no rate", async (t) => {
  const { clock, world, collector } = host(t);
  void collector.record(() => {});
  await rest();
  await clock.pass(150_000, 1000);
  world.resetAt = clock.now();
  await clock.pass(60_000, 1000);
  world.offsetMs -= 3_600_000;
  await clock.pass(100_000, 1000);
  t.strictSame(
    world.written.map(([minute, { cpuMillis, requestsPerSecond }]) => [minute, cpuMillis, requestsPerSecond]),
    [
      [0, 500, 2],
      [1, 500, 2],
      [2, null, null],
      [-57, 500, 2],
      [-56, 500, 2],
    ],
  );
  t.equal(world.samples, 6);
});

test("clients share samples", async (t) => {
  const { clock, world, collector } = host(t);
  const reports = Promise.all(Array.from({ length: 50 }, () => collector.current()));
  await clock.pass(600);
  t.equal((await reports).at(-1).replicas[0].cpuMillis, 500);
  await collector.counters();
  t.equal(world.samples, 2);
});

test("history survives a restart and damage, and stays bounded", async (t) => {
  const directory = join(t.testdir(), "usage");
  const path = join(directory, "v2-service-web.shop");
  for (const at of [0, 1, 2, 3])
    await write(new HistoryFiles(directory, systemClock), start + at, {
      "web.shop": { cpuMillis: at },
      "db.shop": { cpuMillis: 10 },
      web: { cpuMillis: 100 },
    });
  const files = new HistoryFiles(directory, systemClock);
  const cpu = async (subject, window = minutes(5)) => (await files.read(subject, window)).cpuMillis;
  t.strictSame(await cpu({}), [1, 1, 1, 1, null]);
  t.strictSame(await cpu({ project: "shop" }, minutes(2, 2)), [10.5, 12.5]);
  t.strictSame(await cpu({ service: "../host" }, minutes(1)), [null]);

  const damaged = readFileSync(path);
  damaged[offsetOf(start + 1) + 6] ^= 1;
  writeFileSync(path, damaged);
  truncateSync(path, offsetOf(start + 3) + 5);
  t.strictSame(await cpu({ service: "web.shop" }), [0, null, 2, null, null]);

  await write(files, start + ringMinutes, { "web.shop": { cpuMillis: 7 } });
  t.strictSame(await cpu({ service: "web.shop" }, minutes(3, 1, start + ringMinutes)), [7, null, null]);
  t.ok(readFileSync(path).length <= ringMinutes * recordBytes);
  utimesSync(path, 0, 0);
  await files.prune(Date.now());
  t.strictSame(readdirSync(directory).sort(), ["v2-host", "v2-service-db.shop", "v2-service-web"]);
});

test("a week adds to the files of release 0.3.0, and has the mean latency of all requests", async (t) => {
  const directory = t.testdir();
  // Minute 30,000,000 as that release wrote it, with 250 thousandths of a CPU.
  const record = Buffer.from(
    "80c3c90100007a430000c07f0000c07f0000c07f0000c07f0000c07f0000c07f0000c07f0000c07f909b6b14",
    "hex",
  );
  writeFileSync(join(directory, "service-web.shop"), record);
  writeFileSync(join(directory, "host"), record);
  await migrateUsageFiles(directory);
  t.same(readdirSync(directory).sort(), ["v2-host", "v2-service-web.shop"]);
  const files = new HistoryFiles(directory, systemClock);
  await write(files, start + 7 * 1440 - 1, {
    "web.shop": { cpuMillis: 7, waitedMsPerSecond: 90, timedPerSecond: 9 },
    "api.shop": { waitedMsPerSecond: 110, timedPerSecond: 1 },
  });
  const { cpuMillis, latencyMs } = withLatency(await files.read({ project: "shop" }, minutes(168, 60)));
  t.same([cpuMillis[0], cpuMillis[167], latencyMs[0], latencyMs[167]], [250, 7, null, 20]);
});

test("a service that moves within a step is counted once", async (t) => {
  const root = t.testdir();
  const hosts = ["a", "b"].map((name) => new HistoryFiles(join(root, name), systemClock));
  for (const at of [0, 1])
    for (const [index, files] of hosts.entries())
      await write(files, start + at, index === at ? { web: { memoryBytes: 64 } } : {});
  const parts = await Promise.all(hosts.map((files) => files.read({ service: "web" }, minutes(1, 2))));
  t.strictSame(totalSeries([...parts, null, { memoryBytes: ["x"] }], 1).memoryBytes, [64]);
});

test("a window ends with the last complete minute, and fits in the ring", async (t) => {
  t.strictSame(windowOf({ rangeMs: 3_600_000, points: 120 }, start * 60_000 + 5), minutes(60, 1, start - 60));
  t.strictSame(
    windowOf({ rangeMs: 86_400_000, points: 120 }, start * 60_000),
    minutes(120, 12, start - 1440),
  );
});

test("services sum their replicas, and what a host sends is input", async (t) => {
  const replica = {
    unit: "web@1.service",
    service: "web",
    cpuMillis: 100,
    cpuLimitMillis: 500,
    memoryLimitBytes: 9,
  };
  const odd = {
    ...replica,
    unit: "\x1b[2J",
    memoryLimitBytes: null,
    memoryBytes: -1,
    sentBytesPerSecond: "9",
  };
  const reports = [
    { replicas: [replica], routes: [{ service: "web", requestsPerSecond: 3 }] },
    { replicas: [odd, null], disks: 7 },
    null,
  ];
  const { services, replicas } = usageOf(
    reports.map((json, index) => ({ name: `h${index}`, machineId: "", value: readHostReport(json) })),
    {
      services: ["web", "idle"],
      volumes: [
        { services: ["web"], sizeBytes: 5 },
        { services: ["web"], sizeBytes: null },
      ],
    },
  );
  t.hasStrict(services, [
    { name: "idle", replicas: 0, cpuMillis: null },
    {
      replicas: 2,
      cpuMillis: 200,
      cpuLimitMillis: 1000,
      memoryLimitBytes: null,
      memoryBytes: null,
      sentBytesPerSecond: null,
      requestsPerSecond: 3,
      volumeBytes: 5,
    },
  ]);
  t.ok(replicas.some(({ unit }) => unit === "\\u001b[2J"));
});
