import { mkdtempSync, rmSync } from "node:fs";
import { setImmediate as nextIteration } from "node:timers/promises";
import { type Test, test } from "tap";
import { runFilesOf } from "../../../../../src/apps/replicas/driver/core/unit.ts";
import type { LaunchPhase } from "../../../../../src/apps/replicas/driver/host/launch.ts";
import { LocalReplicas } from "../../../../../src/apps/replicas/driver/host/local-replicas.ts";
import { Replica } from "../../../../../src/apps/replicas/driver/host/replica.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock as clock } from "../../../../../src/host/clock.ts";
import { until } from "../../../../support/until.ts";
import { container, settings } from "./sample.ts";

const name = "db@1.service";
const none = async (): Promise<void> => {};

/** A job that needs every phase, on a host that records calls and can block them. Its service manager never reports a state. */
async function launchUntil(t: Test, phase: LaunchPhase) {
  // Secrets must be on a tmpfs.
  const directory = mkdtempSync("/dev/shm/launch-");
  const calls: string[] = [];
  const blocked = new Map<string, Promise<void>>();
  const block = (call: string): (() => void) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    blocked.set(call, promise);
    return resolve;
  };
  const fake = (call: string, result?: unknown) => async () => {
    calls.push(call);
    await blocked.get(call);
    return result;
  };
  const inspect = fake("image", { status: 0, output: '[{"Id":"1"}]' });
  const local = new LocalReplicas(`${directory}/volumes`);
  const registry = { revision: phase === "volumes" ? 0 : 1, records: new Map(), units: new Map() };
  const overlay = {
    hasSubnet: () => true,
    prepare: fake("thread"),
    addresses: () => null,
    attach: fake("prepare", ["10.1.0.2"]),
    detach: none,
  };
  const host = {
    clock,
    local,
    logger: silent,
    driver: "systemd",
    runDirectory: `${directory}/run`,
    cluster: { machine: "here", registry, isSoleWriter: () => false },
    commands: {
      find: (program: string) => program,
      run: async (_: string, words: string[]) =>
        words.includes("inspect") ? inspect() : { status: 0, output: "" },
    },
    inspections: new Map(),
    checkedImages: new Map(),
    fullDiskStops: new Map(),
    inspector: { passesOutput: async () => true },
    fetchSecrets: fake("secrets", new Map([["key", Buffer.from("x")]])),
    overlay: Promise.resolve(overlay),
    admission: { admit: fake("admit") },
    records: { write: none },
    jobs: { read: none, write: fake("mark"), remove: fake("unmark") },
    inner: { load: fake("load"), start: fake("start"), stop: fake("stop") },
    stateChanged: () => {},
  };
  const own = {
    ...settings,
    container,
    mode: "job",
    project: "shop",
    network: "overlay",
    secrets: [{ name: "key", target: "key", version: 1 }],
    volumes: [{ source: "data", target: "/data", readOnly: false, options: ["nocopy"] }],
  };
  const replica = new Replica(
    { name, options: [], settings: own, files: runFilesOf(host.runDirectory, name, null) },
    host,
  );
  t.teardown(() => {
    replica.close();
    rmSync(directory, { recursive: true });
  });
  local.follow(new Map([[name, replica]]));
  await replica.load("", true);
  replica.observe({ load: "loaded", active: "inactive", sub: "dead" });
  const unblock = block(phase === "queued" ? "load" : phase);
  await replica.start(1);
  if (phase === "queued") void replica.load("", true);
  await until(`the launch is in the phase ${phase}`, () => {
    const { problem } = replica.found.state;
    if (phase === "volumes") return /waiting for the store/.test(problem);
    if (problem) throw new Error(problem);
    return phase === "queued" ? replica.mayRun && calls.lastIndexOf("load") > 0 : calls.includes(phase);
  });
  const earlierCalls = calls.splice(0);
  const proceed = async (): Promise<void> => {
    unblock();
    registry.revision = 1;
    local.changed();
    await nextIteration();
  };
  return { replica, earlierCalls, calls, block, proceed };
}

const holdsVolume: Record<Exclude<LaunchPhase, "start">, boolean> = {
  image: false,
  secrets: false,
  volumes: false,
  queued: true,
  prepare: true,
  admit: true,
  mark: true,
};

for (const [phase, isHeld] of Object.entries(holdsVolume)) {
  test(`a launch continues after the phase ${phase}`, async (t) => {
    const { replica, calls, proceed } = await launchUntil(t, phase);
    await proceed();
    await until("the process starts", () => calls.includes("start"));
    t.ok(replica.mayRun);
  });

  for (const cancel of ["stop", "fenceFired", "close"])
    test(`${cancel} in the phase ${phase} starts no process`, async (t) => {
      const { replica, calls, proceed } = await launchUntil(t, phase);
      const cancelled = replica[cancel]();
      await nextIteration();
      t.equal(replica.mayRun, isHeld, "a held volume stays held until the phase ends");
      await proceed();
      await cancelled;
      await until("the launch ends", () => !replica.mayRun || calls.includes("start"));
      t.strictSame(calls, [phase === "mark" ? "unmark" : [], cancel === "stop" ? "stop" : []].flat());
    });
}

test("the network's thread starts while the image is still being looked up", async (t) => {
  t.ok((await launchUntil(t, "image")).earlierCalls.includes("thread"));
});

test("a stop in the phase start releases the volume only when the service manager confirms it", async (t) => {
  const { replica, calls, block, proceed } = await launchUntil(t, "start");
  const confirm = block("stop");
  const stopped = replica.stop();
  await nextIteration();
  t.strictSame([calls, replica.mayRun], [[], true], "the stop does not overtake the start");
  await proceed();
  t.strictSame([calls, replica.mayRun], [["stop"], true]);
  confirm();
  await stopped;
  t.strictSame([calls, replica.mayRun], [["stop"], false]);
});
