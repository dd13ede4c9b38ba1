/** The copies that keep the charts of a lost host. */
import { join } from "node:path";
import { test } from "tap";
import {
  keeperOf,
  mergedCopies,
  readRecentPoints,
} from "../../../../../src/apps/monitoring/usage/core/copies.ts";
import { HistoryCopies } from "../../../../../src/apps/monitoring/usage/host/history-copies.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";

test("each host has a keeper other than itself, and the servers share the work", async (t) => {
  const servers = ["h1", "h2", "h3"];
  const hosts = Array.from({ length: 90 }, (_, index) => `h${index + 1}`);
  t.same(
    hosts.filter((host) => keeperOf(host, servers) === host),
    [],
  );
  const shares = Map.groupBy(hosts, (host) => keeperOf(host, servers));
  t.same(
    servers.filter((server) => shares.get(server).length < 15),
    [],
  );
  t.equal(keeperOf("h1", ["h1"]), undefined);
});

test("the copies of two keepers make one history, without what is malformed", async (t) => {
  const directory = t.testdir();
  const keepers = ["a", "b"].map((name) => new HistoryCopies(join(directory, name), new VirtualClock()));
  const point = (minute) => ({
    minute,
    host: { cpuMillis: minute },
    services: [["web.shop", { requestsPerSecond: 2 }], ["../x", { requestsPerSecond: 9 }], null],
  });
  await keepers[0].write("m", readRecentPoints([point(10), point(11), { minute: -1 }, null]));
  await keepers[1].write("m", readRecentPoints([point(11), point(12)]));
  const read = async (subject) =>
    mergedCopies(
      await Promise.all(
        keepers.map((each) => each.read("m", subject, { first: 10, stepMinutes: 1, steps: 4 })),
      ),
      4,
    );
  t.same((await read({})).cpuMillis, [10, 11, 12, null]);
  t.same((await read({ project: "shop" })).requestsPerSecond, [2, 2, 2, null]);
});
