/** Leased replicas on the systemd of the machine that runs this file. systemd-driver.test.ts runs it inside a host of the lab. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import tap, { test } from "tap";
import { leaseSliceOf, watchdogUnitOf } from "../../src/apps/replicas/driver/core/lease-units.ts";
import { Freezer, freezerHostOf } from "../../src/apps/replicas/driver/host/freezer.ts";
import { LocalReplicas } from "../../src/apps/replicas/driver/host/local-replicas.ts";
import { replicaOptions } from "../../src/apps/replicas/driver/host/open-driver.ts";
import { ReplicaDriver } from "../../src/apps/replicas/driver/host/replica-driver.ts";
import { settingsOptions } from "../../src/apps/spec/model/replica-unit.ts";
import { Instant } from "../../src/base/ids.ts";
import { silent } from "../../src/base/ports.ts";
import { systemClock as clock } from "../../src/host/clock.ts";
import { readOrEmpty } from "../../src/host/read-file.ts";
import { serializeUnitFile } from "../../src/units/core/unit-file.ts";
import { probeSystemd } from "../../src/units/systemd/probe.ts";
import { until } from "../support/until.ts";
import { settings } from "../unit/apps/replicas/driver/sample.ts";

tap.setTimeout(600_000);

const project = "my-shop";
const slice = `/sys/fs/cgroup/system.slice/${leaseSliceOf(project, false)}`;
const options = replicaOptions("/tmp/leases", "systemd");
const record = { format: 1, lastGeneration: 1, volumes: [], standby: { primary: "m1" } };
const records = new Map([[`volumes/argosy-standby.${project}`, { value: JSON.stringify(record) }]]);
const cluster = {
  machine: "m1",
  registry: { revision: 1, records, units: new Map() },
  isSoleWriter: () => false,
};

const unitOf = (name: string) => `${name}.${project}@1.service`;
const logOf = (name: string) => readOrEmpty(`/tmp/leases/${name}`);
const isFrozen = () => /^frozen 1$/m.test(readFileSync(`${slice}/cgroup.events`, "utf8"));
const inMs = (ms: number) => Instant(clock.now() + ms);

function textOf(name: string): string {
  const log = `/tmp/leases/${name}`;
  const script = `trap 'echo stopped >>${log}; exit' TERM; echo started >>${log}; sleep 9999 & wait`;
  return serializeUnitFile([
    { section: "Service", name: "ExecStart", value: `/bin/sh -c "${script}"` },
    { section: "Service", name: "ExecStopPost", value: "/bin/true" },
    { section: "Service", name: "TimeoutStopSec", value: "infinity" },
    { section: "X-Replica", name: "Service", value: `${name}.${project}` },
    { section: "X-Replica", name: "Leased", value: "true" },
    ...settingsOptions({ ...settings, service: `${name}.${project}` }),
  ]);
}

async function startAgent() {
  const systemd = { unitsDirectory: "/run/fleet/units", withinMs: 240_000 };
  const { driver: inner } = await probeSystemd(systemd, { clock });
  const freezer = new Freezer(freezerHostOf(options, clock));
  const local = new LocalReplicas("/tmp/leases/volumes", cluster, freezer);
  const modules = { inner, local, cluster, clock, logger: silent, overlay: Promise.resolve(null) };
  const driver = new ReplicaDriver(options, modules);
  await driver.inventory();
  return { driver, freezer, states: () => local.all().map(({ found }) => found.state) };
}

test("replicas run only while their project has a lease", async (t) => {
  mkdirSync("/tmp/leases");
  let agent = await startAgent();
  t.teardown(() => agent.driver.close());
  for (const name of ["a", "b"]) {
    await agent.driver.load(unitOf(name), textOf(name), false);
    await agent.driver.start(unitOf(name), 1);
  }
  await until(() => agent.states().every(({ problem }) => problem?.includes("waiting for the lease")));
  t.equal(logOf("a"), "", "a launch waits for the lease");
  await agent.freezer.allow(project, inMs(600_000));
  await until(() => logOf("a") !== "" && logOf("b") !== "");

  await agent.freezer.allow(project, inMs(0));
  t.equal(readFileSync(`${slice}/cgroup.freeze`, "utf8"), "1\n", "an earlier deadline holds at once");
  await agent.freezer.allow(project, inMs(600_000));
  t.notOk(isFrozen(), "and so does a thaw");

  await agent.freezer.allow(project, inMs(500));
  await agent.driver.close();
  await until("the watchdog freezes without an agent", isFrozen);
  execFileSync("systemctl", ["daemon-reload"]);
  execFileSync("systemctl", ["kill", "--signal=KILL", watchdogUnitOf(project)]);
  t.ok(isFrozen(), "a reload and the watchdog's death thaw nothing");

  agent = await startAgent();
  t.match(agent.states(), [{ problem: /^frozen/ }, { problem: /^frozen/ }]);
  const stopped = agent.driver.unload(unitOf("a"));
  await agent.freezer.allow(project, inMs(600_000));
  await stopped;
  t.equal(logOf("a"), "started\nstopped\n", "a stop after the thaw is graceful");

  await agent.freezer.release(project);
  await agent.driver.unload(unitOf("b"));
  t.equal(logOf("b"), "started\n", "a replaced replica does not run again");
  await until("the slice is gone", () => !existsSync(slice));
  t.same(
    readdirSync("/run/systemd/system").filter((name) => name.includes("shop")),
    [],
  );
  t.notOk(existsSync(`${options.runDirectory}.leases`));
});
