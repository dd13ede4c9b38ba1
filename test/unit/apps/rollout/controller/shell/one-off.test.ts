import { test } from "tap";
import { targetOf } from "../../../../../../src/apps/replicas/exec/core/target.ts";
import { settingsOf } from "../../../../../../src/apps/spec/model/replica-unit.ts";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

const offer = { features: ["overlay", "systemd", "volumes"] };
const hosts = { h1: { offer }, h2: { offer }, h3: { offer } };
const command = { hasCommand: true, withoutVolumes: false };
const volumes = [{ source: "data", target: "/data", readOnly: false }];
const settings = (world, unit) => settingsOf(world.view.registry.units.get(unit).content.options);

test("a one-off replica is in the service's networks, gets no traffic, and outlasts a rollout", async (t) => {
  const world = await servicesWorld(t, hosts);
  const more = {
    networks: [{ name: "back" }],
    publish: [{ hostPort: 81, port: 80, protocol: "tcp", localOnly: false }],
  };
  await world.deploy(spec("web", "good", more));
  const { unit } = await world.call("startOneOff", "web", command);
  await world.pass();
  t.match(settings(world, unit), { oneOff: true, mode: "job", health: null });
  t.same(settings(world, unit).publish, []);
  t.same(
    world.endpoints("web").replicas.map(({ unit }) => unit),
    ["web@1.service"],
  );
  t.same(
    world
      .cluster()
      .catalog.membership("web")
      .replicas.find((each) => each.unit === unit).ports,
    [],
  );
  t.match(await world.status("web"), { wanted: 1, healthy: 1, replicas: { length: 1 } });
  t.equal(targetOf("web", world.cluster().catalog).unit, "web@1.service");
  t.equal(targetOf("web@2", world.cluster().catalog).unit, unit);

  await world.deploy(spec("web", "good 2", more));
  await world.replaceLeader();
  t.ok(world.running.has(unit));
  world.running.get(unit).set({ health: "succeeded" });
  await world.pass();
  t.notOk(world.view.registry.units.has(unit), "it is removed once its host has ended it");
});

test("a volume has one writer", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(spec("db", "good", { volumes }));
  const home = world.hostsOf("db");
  await t.rejects(
    world.call("startOneOff", "db", command),
    /only one writer; stop it with agent service scale db 0/,
  );
  const beside = await world.call("startOneOff", "db", { ...command, withoutVolumes: true });
  t.same(settings(world, beside.unit).volumes, []);
  await world.call("stopOneOff", beside.unit);

  await world.call("scale", "db", 0);
  await world.pass(15_000);
  const { unit } = await world.call("startOneOff", "db", command);
  await t.rejects(world.call("startOneOff", "db", command), /only one writer/);
  await world.call("scale", "db", 1);
  await world.pass();
  t.same([[...world.running.keys()], world.hostsOf("db")], [[unit], home], "the replica waits");
  t.match((await world.status("db")).warnings, [/one-off replica db@3.service has the volumes/]);
  await world.call("stopOneOff", unit);
  await world.pass();
  t.same([...world.running.keys()], ["db@4.service"]);
});

test("it runs beside a volume that is shared anyway", async (t) => {
  const uploads = (more = {}) => ({ source: "uploads", target: "/uploads", ...more });
  const shared = uploads({ sharing: "shared" });
  const owned = uploads({ owner: "web" });
  for (const [name, mounts, ofWorker, hasCommand, runs, registry = "localhost"] of [
    ["stated", [shared], [], true, true],
    ["stated, without a command", [shared], [], false, true],
    ["another service writes", [owned], [owned], true, true],
    ["another service writes, without a command", [owned], [owned], false, false],
    ["a backup tool writes to a database's volume", [owned], [owned], true, false, "docker.io"],
    ["another service only reads", [owned], [{ ...owned, readOnly: true }], true, false],
    ["beside an exclusive volume", [shared, { source: "own", target: "/own" }], [], true, false],
  ]) {
    const world = await servicesWorld(t, { h1: { offer: { features: [...offer.features, "podman"] } } });
    const service = (name, volumes) => ({
      ...spec(name),
      unit: [],
      container: { image: `${registry}/${name}` },
      volumes,
    });
    const application = { compose: true, source: "file", services: ["web", "worker"] };
    await world.call("deploy", [service("web", mounts), service("worker", ofWorker)], false, {}, application);
    await world.pass(15_000);
    const starting = world.call("startOneOff", "web", { ...command, hasCommand });
    if (!runs) await t.rejects(starting, /only one writer/, name);
    else
      t.equal(
        world.view.registry.units.get((await starting).unit).requirements.replica.oneOff,
        "plain",
        name,
      );
  }
});

test("it ends with its host and with its service, and needs upgraded servers", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(spec("web", "good", { replicas: 0 }), spec("new", "good", { replicas: 0, volumes }));
  await t.rejects(world.call("startOneOff", "new", command), /has not been used yet/);
  await t.rejects(world.call("startOneOff", "web", { ...command, hasCommand: false }), /give the command/);
  t.throws(() => targetOf("web", world.cluster().catalog), /has no running replica/);
  await world.drain("h1");
  await world.pass();
  const lost = await world.call("startOneOff", "web", command);
  await world.pass();
  world.powerOff(world.running.get(lost.unit).host);
  await world.pass(20_000);
  world.running.get(lost.unit)?.set({ health: "succeeded" });
  await world.pass();
  t.notOk(world.view.registry.units.has(lost.unit));

  await world.call("startOneOff", "web", command);
  await world.call("remove", "web");
  await world.pass();
  t.equal(world.hostsOf("web"), "");
});

test("a job runs now, once, and keeps its schedule", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(spec("report", "hang", { mode: "job", schedule: "2099-01-01" }), spec("web"));
  const { nextRunAt } = await world.status("report");
  const { unit } = await world.call("runJob", "report");
  await world.pass();
  await t.rejects(world.call("runJob", "report"), /the previous run is still active/);
  await t.rejects(world.call("runJob", "web"), /not a deployed job/);
  world.running.get(unit).set({ health: "succeeded", exitStatus: 0 });
  await world.pass();
  t.match(await world.status("report"), { nextRunAt, runs: { length: 1, 0: { unit, state: "succeeded" } } });
});

test("with volumes on two hosts, the error names the one to move", async (t) => {
  const host = { offer };
  const world = await servicesWorld(t, { h1: host, h2: host });
  const owners = ["db", "web"];
  for (const name of owners) await world.deploy(spec(name, "good", { volumes }));
  const both = owners.map((owner) => ({ source: "data", target: `/${owner}`, readOnly: true, owner }));
  await world.deploy(spec("tool", "good", { replicas: 0, volumes: both }));
  await t.rejects(world.call("startOneOff", "tool", command), /agent volume move web\/data --to h1/);
});
