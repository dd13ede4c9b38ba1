/** Which replicas get spares, and what becomes of them. The timing and the false alarms are in test/simulation/cluster/failover.ts. */
import { test } from "tap";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

const probed = { isProbed: true };
const hosts = { h1: probed, h2: probed, h3: probed };
const fleet = (name: string, value: string) => ({ unit: [{ section: "X-Fleet", name, value }] });
/** The host is unreachable by then, and not yet gone. */
const failoverMs = 5500;

test("only replicas that may run twice, and that fit, get a spare", async (t) => {
  const world = await servicesWorld(t, hosts);
  const services = {
    plain: {},
    fenced: fleet("Lost", "stop"),
    ordered: { rollout: { order: "stop-first" } },
    data: { volumes: [{ source: "data", target: "/data", readOnly: false }] },
    everywhere: { replicas: "all" },
    pinned: fleet("MachineID", "h3"),
    apart: fleet("Conflicts", "apart@*"),
    port: { network: "host", publish: [{ hostPort: 80, port: 80, protocol: "tcp", localOnly: false }] },
    large: { cpuMillis: 1500 },
  };
  for (const [name, more] of Object.entries(services))
    await world.deploy(spec(name, "good", { replicas: 3, ...more }));
  world.powerOff("h3");
  await world.pass(failoverMs);
  t.match(
    world.events(undefined).filter((event) => event.includes("spare")),
    { length: 1, 0: /^created plain@4.service .* a spare for plain@\d.service, because h3 is unreachable$/ },
  );
  t.match(await world.status("plain"), { status: "healthy", healthy: 3, replicas: { length: 4 } });
  t.match((await world.call("explain", "plain")).replicas[3].reason, /^a spare for plain@/);
  await world.pass(8000);
  t.match(await world.status("plain"), {
    healthy: 3,
    replicas: { length: 3, 2: { unit: "plain@4.service" } },
  });
});

test("a spare stays in the zone of its original", async (t) => {
  const inZone = (zone: string) => ({ ...probed, metadata: { zone } });
  const world = await servicesWorld(t, {
    h1: inZone("a"),
    h2: inZone("b"),
    h3: inZone("a"),
    h4: inZone("b"),
  });
  await world.deploy(spec("web", "good", { replicas: 2, spread: "zone" }));
  t.equal(world.hostsOf("web"), "h1 h2");
  world.powerOff("h2");
  await world.pass(failoverMs);
  t.equal(world.hostsOf("web"), "h1 h4");
});

test("an original that does not recover gives way to its spare", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(spec("web", "good", { replicas: 3 }));
  world.powerOff("h3");
  await world.pass(failoverMs);
  world.faults.set("h3", { health: "starting" });
  await world.addHost("h3", probed);
  await world.pass(11_000);
  t.equal(world.hostsOf("web"), "h1 h1 h2");
  t.match(world.events("web").join("\n"), /it has not recovered; web@4.service replaces it/);
});

test("a rollout, a scale-down and a removal take the spares along", async (t) => {
  const world = await servicesWorld(t, hosts);
  const names = ["rolled", "scaled", "removed"];
  await world.deploy(...names.map((name) => spec(name, "good", { replicas: 3 })));
  world.powerOff("h3");
  await world.pass(failoverMs);
  await world.call("scale", "scaled", 1);
  await world.call("remove", "removed");
  await world.deploy(spec("rolled", "good 2", { replicas: 3 }));
  t.match(await world.status("rolled"), { status: "healthy", updated: 3, replicas: { length: 3 } });
  t.match(await world.status("scaled"), { status: "healthy", replicas: { length: 1 } });
  t.equal(world.hostsOf("removed"), "");
});

test("a spare that is still draining does not hold up the next failover", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(spec("web", "good", { rollout: { drainForMs: 300_000 } }));
  for (const each of Object.keys(hosts)) world.confirm(each);
  const host = world.hostsOf("web");
  world.powerOff(host);
  await world.pass(failoverMs);
  await world.addHost(host, probed);
  await world.pass(5000);
  t.match(await world.status("web"), { replicas: [{ health: "stable" }, { health: "draining" }] });
  world.powerOff(host);
  await world.pass(20_000);
  t.match(await world.status("web"), { healthy: 1, replicas: { length: 1 } });
  t.notMatch(world.hostsOf("web"), host);
});

test("a spare gets no spare of its own", async (t) => {
  const world = await servicesWorld(t, { ...hosts, h4: probed, h5: probed });
  await world.deploy(spec("web", "good"));
  world.powerOff("h1");
  await world.pass(failoverMs);
  world.faults.set("h1", { health: "starting" });
  await world.addHost("h1", probed);
  world.powerOff("h2");
  await world.pass(4000);
  world.running.get("web@1.service").set({ health: "stable" });
  await world.pass(8000);
  t.equal(world.hostsOf("web"), "h1");
  t.notMatch(world.events("web").join("\n"), "a spare for web@2");
});
