/** The last copies of pushed images: restoring them, and removing their host. */
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "tap";
import { ImageError } from "../../../../../src/apps/replicas/images/core/errors.ts";
import { ImageCache } from "../../../../../src/apps/replicas/images/shell/cache.ts";
import { ImageCommands } from "../../../../../src/apps/replicas/images/shell/commands.ts";
import { digestOf, readDocument } from "../../../../../src/apps/replicas/images/shell/content-store.ts";
import { Copies } from "../../../../../src/apps/replicas/images/shell/copies.ts";
import { Restores } from "../../../../../src/apps/replicas/images/shell/restores.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { HandClock } from "../../../../support/hand-clock.ts";
import { indexOf, openStore, sampleImage } from "./mock-registry.ts";

const [first, second] = [sampleImage("first"), sampleImage("second")];
const filesOf = ({ manifest, config, layer }) => [manifest, config, layer];

/** Each image is pushed, and a service runs it. */
function recordsOf(...digests: string[]) {
  const catalog = {
    registry: { records: new Map() },
    namesUnder: () => [],
    states: () =>
      digests.map((name) => ({
        name,
        versions: [1],
        stable: { version: 1 },
        target: { version: 1 },
        rollout: {},
      })),
    version: (digest) => ({
      version: 1,
      image: { digest, source: "pushed" },
      spec: { container: { image: "app:1" } },
    }),
  };
  return { catalog, sync: async () => {} };
}

/** It stores nothing, and only the second image has a backup. */
function leaderWithBackup(t, bytes = 1) {
  const host = {
    ...{ store: openStore(t), records: recordsOf(first.digest, second.digest), clock: new HandClock() },
    ...{ logger: silent, hosts: async () => [], leader: async () => ({ self: true }) },
  };
  const restore = async (directory) => {
    mkdirSync(`${directory}/images`);
    for (const file of filesOf(second))
      writeFileSync(`${directory}/images/${digestOf(file).split(":")[1]}`, file);
  };
  const restores = new Restores(host, async (digest) =>
    digest === second.digest ? { bytes, restore } : undefined,
  );
  return { host, restores };
}

test("a pull waits for the restore of its image", async (t) => {
  const { host, restores } = leaderWithBackup(t);
  const cache = new ImageCache(host, null, restores);
  const pull = ({ digest, layer }) =>
    cache.part({ service: digest, version: 1, digest: digestOf(layer) }, { machine: null, isRelayed: true });
  await t.rejects(pull(first), /no reachable host has it/);
  t.ok((await readDocument((await pull(second)).read(0))).equals(second.layer));
});

test("an image is restored although another has no backup, but only if it fits on the disk", async (t) => {
  for (const [bytes, isRestored] of [
    [1, true],
    [2 ** 60, false],
  ]) {
    const { host, restores } = leaderWithBackup(t, bytes);
    const copies = new Copies(host, {
      cache: new ImageCache(host, null, restores),
      pushes: { copyElsewhere: async () => {} },
      restores,
    });
    await copies.repair();
    t.equal(copies.problems().length, isRestored ? 1 : 2);
    t.equal((await host.store.survey(second.digest)).isComplete, isRestored);
  }
});

test("whether h2 can be removed", async (t) => {
  const index = indexOf([first.manifest, "linux/amd64"], [second.manifest, "linux/arm64"]);
  const digest = digestOf(index);
  const amd64 = [index, ...filesOf(first)];
  for (const [name, files, states, problem] of [
    ["this server has a copy", [...amd64, ...filesOf(second)], { h2: "has" }, null],
    [
      "this server has one architecture",
      amd64,
      { h2: "has", h3: "lacks" },
      "h2 has the only copy of the pushed image app:1",
    ],
    ["this server cannot read its copy", null, { h2: "has", h3: "has" }, null],
    ["h2 is slow", [], { h2: "slow", h3: "lacks" }, "h2 may have the only copy of the pushed image app:1"],
    ["h2 is slow, and h3 has a copy", [], { h2: "slow", h3: "has" }, null],
    ["h2 is down", [], { h2: "down" }, null],
    ["no host has a copy", [], { h2: "lacks" }, null],
  ] as const) {
    const store = openStore(t);
    if (files) for (const file of files) await store.add(digestOf(file), [file]);
    else mkdirSync(store.pathOf(digest), { recursive: true });
    const hosts = async () =>
      Object.entries(states).map(([name, state]) => ({ name, state, isLive: state !== "down" }));
    const call = async ({ state }) => {
      if (state === "slow") throw new ImageError("images.unreachable", "timed out");
      return { complete: state === "has" ? [digest] : [] };
    };
    const commands = new ImageCommands({ store, hosts, records: recordsOf(digest), peers: { call } }, {});
    t.equal((await commands.removalProblem("h2"))?.split(";")[0] ?? null, problem, name);
  }
});
