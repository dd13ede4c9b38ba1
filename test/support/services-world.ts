/** The real controller, engine and machine reconcilers on one store in virtual time, without faults. A test sets each replica's health. */

import { startMigrations } from "../../src/agent/upgrade/shell/migrator.ts";
import { openOperations } from "../../src/apps/data/volumes/shell/operations.ts";
import { leadProjects, type ProjectCommands } from "../../src/apps/deploy/projects/shell/commands.ts";
import { Operations } from "../../src/apps/deploy/services/shell/operations.ts";
import { Secrets } from "../../src/apps/replicas/secrets/shell/store.ts";
import { StoredValuesKey } from "../../src/apps/replicas/secrets/shell/values-key.ts";
import { Controller } from "../../src/apps/rollout/controller/shell/controller.ts";
import { Directory } from "../../src/apps/rollout/controller/shell/directory.ts";
import { settingsOf } from "../../src/apps/spec/model/replica-unit.ts";
import { defaultRollout, defaultSpec } from "../../src/apps/spec/model/spec.ts";
import { nameOfMount } from "../../src/apps/spec/model/volumes.ts";
import { highestFormat } from "../../src/base/format.ts";
import { Instant } from "../../src/base/ids.ts";
import { silent } from "../../src/base/ports.ts";
import { sleep } from "../../src/base/sleep.ts";
import { ServiceError } from "../../src/cluster/records/core/service-error.ts";
import { writeMetadata } from "../../src/units/core/registry-writes.ts";
import { parseUnitFile } from "../../src/units/core/unit-file.ts";
import { EngineLoop } from "../../src/units/shell/engine-loop.ts";
import { leaveMachine } from "../../src/units/shell/leaving.ts";
import { MachineLoop } from "../../src/units/shell/machine-loop.ts";
import { RegistryView } from "../../src/units/shell/registry-view.ts";
import { FakeDisks } from "./fake-volume-hosts.ts";
import { MemoryKv } from "./memory-kv.ts";
import { openPorts, reachingIngress } from "./route-checks.ts";
import { serversNamed } from "./servers.ts";
import { storedEvents } from "./stored-events.ts";
import { VirtualClock } from "./virtual-clock.ts";

const ttlMs = 12_000;
const resultOf = {
  good: { health: "stable" },
  crash: { health: "unhealthy", restarts: 3, exitStatus: 1, problem: "exited with status 1" },
  hang: { health: "starting" },
  reject: { health: "starting", checkStatus: 500, problem: "GET / returned 500" },
  notfound: { health: "starting", checkStatus: 404, problem: "GET / returned 404" },
  unproven: { health: "healthy" },
  succeed: { health: "succeeded", exitStatus: 0 },
  fail: { health: "failed", exitStatus: 3, problem: "exited with status 3" },
};

/** `command` is one of `resultOf`, and what follows it makes versions differ. */
export function spec(name, command = "good", { unit = [], rollout = {}, ...more } = {}) {
  return {
    ...defaultSpec(name),
    unit: [{ section: "Service", name: "ExecStart", value: `/${command}` }, ...unit],
    rollout: { ...defaultRollout, healthyForMs: 100, deadlineMs: 5000, ...rollout },
    ...more,
  };
}

export async function servicesWorld(
  t,
  hosts = { h1: {}, h2: {}, h3: {} },
  {
    hasHostRecords = false,
    hasKey = () => true,
    allowedFormat = async () => highestFormat,
    lookUpImage = async () => ({ type: "hosts", problem: null }),
  } = {},
) {
  const clock = new VirtualClock();
  const kv = new MemoryKv();
  const modules = { kv, clock, logger: silent };
  const view = new RegistryView(modules);
  const machines = new Map();
  /** The host and the state setter of each running unit. */
  const running = new Map();
  /** By host, the state that each replica reaches there, whatever its command. */
  const faults = new Map();
  const descriptions = new Map();
  const secrets = new Map();
  const store = new Secrets({ clusterKeys: async () => ["key"] }, modules);
  let addresses = 1;
  let operations: Operations;
  let projects: ProjectCommands;
  let controller: Controller;
  let volumes: ReturnType<typeof openOperations>;
  const off = new Set();
  const disks = new FakeDisks({
    registryOf: () => view.registry,
    isInUse: (_host, files) => [...running.values()].some(({ mounts }) => mounts.includes(files)),
  });
  const volumeHosts = disks.hosts(async (machine, work) => {
    await sleep(clock, 100);
    if (off.has(machine)) throw new ServiceError("services.unavailable", `cannot reach ${machine}`);
    return work();
  });
  const migrate = (context) => startMigrations(context, { ...modules, allowedFormat });
  const startController = (context) => {
    controller = new Controller(context, {
      ...modules,
      migrate,
      valuesKey: hasKey() ? new StoredValuesKey(store) : undefined,
    });
    const ports = {
      clock,
      agentPorts: [2379],
      serverNames: () => ["h1"],
      servers: async () => serversNamed(["h1"]),
      secretVersions: async () => secrets,
    };
    const operationPorts = {
      ...ports,
      secrets: store,
      hasSecret: async (name, version) => secrets.has(name) || store.has(name, version),
      findVolumes: () => volumes.find(),
      removeVolume: (...request) => volumes.removeFor(...request),
      saveImageData: volumeHosts.saveImageData,
      hasOverlay: async () => true,
      lookUpImage,
      hasFiles: async (machine, paths) =>
        paths.map((name) =>
          off.has(machine) ? null : Boolean(disks.disk(machine, { owner: "db", name }).active),
        ),
      joinedHosts: async () => [...machines.keys()].map((name) => ({ machineId: name, name })),
    };
    operations = new Operations(controller, operationPorts);
    projects = leadProjects(controller, operationPorts);
    volumes = openOperations(controller, { ...modules, ...ports, hosts: volumeHosts });
    return controller;
  };
  const http = { isUnreachable: (url, ms) => sleep(clock, ms).then(() => off.has(url)) };
  const joined = {
    ids: new Set(),
    nameOf: (id) => descriptions.get(id)?.name,
    hasSubnet: () => true,
    prepare() {},
    onRemoval() {},
  };
  const findHost = async (id) => ({
    name: joined.nameOf(id),
    address: "",
    clientUrl: id,
    isServer: true,
    subnets: ["10.5.0.0/16"],
  });
  /** The hosts whose reports do not arrive. */
  const muted = new Set();
  const send = (report) =>
    muted.has(report.machine.id) ? Promise.reject(new Error("lost")) : engine.report(withRouteChecks(report));
  function withRouteChecks(report) {
    const reaching = reachingIngress(controller?.cluster.catalog);
    const ingress = { ...reaching, ...report.machine.ingress };
    return reaching ? { ...report, machine: { ...report.machine, ingress } } : report;
  }
  const startEngine = () =>
    new EngineLoop(
      { machineId: "h1", ttlMs },
      { ...modules, view, http, startController, ...(hasHostRecords && { joined, findHost }) },
    );
  let engine = startEngine();
  const restartEngine = () => {
    engine.close();
    engine = startEngine();
  };
  view.onChange((delta) => {
    engine.registryChanged(delta);
    for (const machine of machines.values()) machine.registryChanged(delta);
  });

  function driverOf(host) {
    const texts = new Map();
    let listener = (_event) => {};
    const stop = async (unit) => {
      if (texts.get(unit)?.includes("unstoppable")) await new Promise(() => {});
      if (running.get(unit)?.host === host) running.delete(unit);
    };
    return {
      inventory: async () => [],
      load: async (unit, text) => void texts.set(unit, text),
      async start(unit) {
        const address = `10.5.${++addresses >> 8}.${addresses % 256}`;
        let last = {};
        const role = {};
        const set = (more) => {
          last = more;
          listener({
            type: "state",
            unit,
            state: {
              load: "loaded",
              active: "active",
              sub: "running",
              address,
              openPorts,
              ...role,
              ...more,
            },
          });
        };
        const setPrimary = (primary) => {
          role.primary = primary;
          set(last);
        };
        const { service, volumes = [], primary } = settingsOf(parseUnitFile(texts.get(unit))) ?? {};
        if (primary) role.primary = false;
        const isTied = texts.get(unit).includes("Lost=wait");
        // As on a real host, a later slot of a plain host path does not wait for the volume of slot 1.
        const keepsPaths = /^Slot=1$|the volume of/m.test(texts.get(unit));
        const checked = volumes.filter(
          ({ source, sharing }) => keepsPaths || sharing || !source.startsWith("/"),
        );
        const mounts = isTied ? checked.map((mount) => disks.mount(host, nameOfMount(service, mount))) : [];
        const problem = mounts.find((mount) => typeof mount === "string");
        if (problem) return set({ health: "starting", problem });
        running.set(unit, { host, set, setPrimary, mounts, state: () => ({ ...role, ...last }) });
        set({ health: "starting" });
        if (texts.get(unit).includes("PullOnly=true")) {
          set(
            texts.get(unit).includes("missing")
              ? { health: "failed", problem: "no such image" }
              : resultOf.succeed,
          );
          return;
        }
        clock.at(Instant(clock.now() + 200), () =>
          set(faults.get(host) ?? resultOf[/ExecStart=\/(\w+)/.exec(texts.get(unit))?.[1] ?? "good"]),
        );
      },
      ...{ stop, unload: stop, arm: async () => {}, close: async () => {} },
      listen: (given) => {
        listener = given;
      },
    };
  }

  async function addHost(
    id,
    { metadata = {}, offer = {}, isProbed = false, name = id, incarnation = id } = {},
  ) {
    const machine = {
      id,
      name,
      primaryIp: "",
      metadata,
      draining: false,
      knownFormat: highestFormat,
      ...(isProbed && { clientUrl: id }),
    };
    if (offer)
      machine.offer = { cpuMillis: 2000, memoryBytes: 2 ** 30, features: ["overlay", "systemd"], ...offer };
    const loop = new MachineLoop(
      { machine, ttlMs, incarnation, formerly: id },
      { ...modules, view, driver: driverOf(id), send, lost: () => {} },
    );
    off.delete(id);
    joined.ids.add(id);
    machines.set(id, loop);
    descriptions.set(id, machine);
    await loop.start();
    loop.registryChanged(null);
  }

  const pass = (ms = 3000, stepMs = 50) => clock.pass(ms, stepMs);
  const callWithin = (grant, operation, ...args) => {
    const commands = operation in operations ? operations : projects;
    return settle(operation, (grant ? commands.within(grant) : commands)[operation](...args), 200);
  };
  const call = (operation, ...args) => callWithin(undefined, operation, ...args);
  /** Lets at least `ms` pass while a command runs. */
  async function settle(operation, result, ms) {
    let isSettled = false;
    result
      .catch(() => {})
      .then(() => {
        isSettled = true;
      });
    await pass(ms);
    for (const end = clock.now() + 600_000; !isSettled; await pass(100))
      if (clock.now() > end) throw new Error(`${operation} did not return`);
    return result;
  }
  t.teardown(() => {
    for (const each of [engine, view, ...machines.values()]) each.close();
  });
  for (const [id, options] of Object.entries(hosts)) await addHost(id, options);
  await pass(2000);
  return {
    ...{ kv, view, running, faults, secrets, store, addHost, pass, call, disks, volumeHosts },
    callWithin,
    muted,
    removeHost(id) {
      joined.ids.delete(id);
      controller.machinesChanged();
    },
    volumes: () => volumes,
    /** Runs a volume command, and gives its task time to end. */
    volume: (operation, ...args) =>
      settle(operation, volumes[operation](...args), ["list", "status"].includes(operation) ? 200 : 3000),
    /** The rows of the first volume of each running replica, in the order of their hosts. */
    rowsOf: (name) =>
      [...running]
        .filter(([unit]) => unit.startsWith(`${name}@`))
        .sort(([, a], [, b]) => a.host.localeCompare(b.host))
        .map(([, { mounts }]) => mounts[0].rows),
    /** The host shuts down in order. */
    leave: (id) =>
      leaveMachine(
        { machineId: id, isAlone: false, withinMs: 10_000 },
        { ...modules, view, machine: machines.get(id) },
      ),
    async deploy(...specs) {
      const { changes } = await call("deploy", specs, false);
      await pass();
      return changes;
    },
    /** As with --start-empty. */
    async deployEmpty(...specs) {
      const { changes } = await call("deploy", specs, false, {}, { startEmpty: true });
      await pass();
      return changes;
    },
    /** The next leader finds the same store. */
    async replaceLeader(waitMs = ttlMs) {
      restartEngine();
      await pass(waitMs);
    },
    restartEngine,
    describe(id, changes) {
      descriptions.set(id, { ...descriptions.get(id), ...changes });
      machines.get(id).describe(descriptions.get(id));
    },
    /** Returns when the new leader takes commands. The host's reports arrive again a second later. */
    async replaceLeaderWithLateHost(id) {
      muted.add(id);
      await this.replaceLeader(2000);
      clock.at(Instant(clock.now() + 1000), () => muted.delete(id));
    },
    clock,
    engine: () => engine,
    controller: () => controller,
    cluster: () => controller.cluster,
    status: (name) => operations.status(name),
    /** The hosts of the running replicas, sorted. */
    hostsOf: (name) =>
      [...running]
        .flatMap(([unit, { host }]) => (unit.startsWith(`${name}@`) ? host : []))
        .sort()
        .join(" "),
    events: (name) => storedEvents(kv.store, name).map(({ message }) => message),
    drain: (machine, value = "true") => kv.txn(writeMetadata([{ machine, key: "argosy.draining", value }])),
    endpoints: (name) => new Directory(view).services.get(name),
    /** Reports that the host's balancer is up to date. */
    confirm(id, more = {}, ingress = undefined) {
      machines.get(id).describe({
        ...descriptions.get(id),
        balancer: { revision: view.registry.revision, busyPorts: [], ...more },
        ...(ingress && { ingress }),
      });
    },
    /** Changes the offer of a running host. */
    offer(id, changes) {
      const machine = descriptions.get(id);
      machines.get(id).describe({ ...machine, offer: { ...machine.offer, ...changes } });
    },
    powerOff(id) {
      off.add(id);
      machines.get(id).close();
      for (const [unit, { host }] of running) if (host === id) running.delete(unit);
    },
  };
}
