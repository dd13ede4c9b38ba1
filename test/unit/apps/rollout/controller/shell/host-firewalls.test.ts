/** Which published ports obey the hosts' firewalls, and what a deploy says about that. */
import { test } from "tap";
import { formats } from "../../../../../../src/base/format.ts";
import { openPorts } from "../../../../../support/open-ports.ts";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

type World = Awaited<ReturnType<typeof servicesWorld>>;

const port = { hostPort: 5432, port: 5432, protocol: "tcp" };
const db = (command = "good", publish = [port]): object => spec("db", command, { publish });

async function deploy(world: World, service: object) {
  const response = await world.call("deploy", [service], false, {}, {});
  await world.pass(20_000, 500);
  return response;
}

async function publishAsBefore(world: World): Promise<void> {
  await deploy(world, db());
  await openPorts(world, "db");
}

const obeys = (world: World): boolean => world.endpoints("db").published[0].obeysFirewall === true;

test("a deploy names the firewall that a new port is behind, once", async (t) => {
  const world = await servicesWorld(t);
  world.confirm("h2", { firewall: "ufw" });
  await world.pass();
  t.notOk((await deploy(world, db("good", [{ ...port, address: "127.0.0.1" }]))).notes);
  t.match((await deploy(world, db())).notes, [/5432\/tcp is closed .* on h2 .* ufw allow 5432\/tcp/]);
  t.ok(obeys(world));
  t.notOk((await deploy(world, db("good 2"))).notes);
  world.confirm("h2", { firewall: "ufw", firewallProblem: "no such module" });
  await world.pass();
  t.match((await world.status("db")).warnings, [/h2: port 5432\/tcp is closed .*no such module.* address/]);
});

test("a port of the previous release stays open until a deploy, and then stays closed", async (t) => {
  const world = await servicesWorld(t);
  await publishAsBefore(world);
  await world.call("restart", "db");
  await world.pass(20_000, 500);
  t.notOk(obeys(world), "neither a new leader nor a restart closes it");
  const units = [...world.running.keys()];
  t.match((await deploy(world, db())).plan, [{ text: /^CLOSES port 5432\/tcp/, isLoss: true }]);
  t.ok(obeys(world));
  t.same([...world.running.keys()], units, "no replica has restarted");
  t.match((await deploy(world, db())).changes, [{ action: "none" }]);
  await world.call("rollback", "db", 1);
  await world.pass(20_000, 500);
  t.equal((await world.status("db")).rollout.phase, "deployed");
  t.ok(obeys(world), "after a rollback");
});

test("a failed deploy does not open it again", async (t) => {
  const world = await servicesWorld(t);
  await publishAsBefore(world);
  await deploy(world, db("crash"));
  t.equal((await world.status("db")).rollout.phase, "rolled-back");
  t.ok(obeys(world));
});

test("a deploy during the upgrade leaves it open", async (t) => {
  const world = await servicesWorld(t, undefined, { allowedFormat: async () => formats.keptData });
  await publishAsBefore(world);
  t.match((await deploy(world, db())).changes, [{ action: "none" }]);
  t.notOk(obeys(world));
});

test("a rollback to a version of the previous release opens no further port", async (t) => {
  const world = await servicesWorld(t);
  await deploy(world, db("good", [port, { ...port, hostPort: 6432 }]));
  await publishAsBefore(world);
  await world.call("rollback", "db", 1);
  await world.pass(20_000, 500);
  t.same(
    world.endpoints("db").published.map(({ obeysFirewall = false }) => obeysFirewall),
    [false, true],
  );
});
