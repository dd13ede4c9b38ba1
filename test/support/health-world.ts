/** The world of database-world.ts with each host's checks, the leader's evictions, and faulty disks and links. */
import { faultyHosts } from "../../src/apps/monitoring/alerts/core/faulty-hosts.ts";
import { Checker } from "../../src/apps/monitoring/health/shell/checker.ts";
import { HealthLeader } from "../../src/apps/monitoring/health/shell/leader.ts";
import { silent } from "../../src/base/ports.ts";
import { hostStatesIn } from "../../src/units/core/host-record.ts";
import { isCutOff } from "../../src/units/core/host-state.ts";
import { databaseWorld, db, host } from "./database-world.ts";
import { modelOverlay } from "./model-links.ts";
import { seededRandom } from "./random.ts";
import { spec } from "./services-world.ts";

export async function healthWorld(t, { count = 3, seed = 1, services = [] } = {}) {
  const names = Array.from({ length: count }, (_, index) => `h${index + 1}`);
  const world = await databaseWorld(t, names);
  const { clock } = world;
  const random = seededRandom(seed);
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const states = () => hostStatesIn(world.view.registry.records);
  const self = {
    ...world,
    names,
    random,
    states,
    leader: "h1",
    commands: null,
    alarms: [],
    /** By host, or by `h1 h2` for one link. */
    links: new Map(),
    badDisks: new Map(),
    /** The services with a volume on those disks. By default, all depend on them. */
    diskUsers: undefined,
    /** The same for one host. */
    sideDisks: new Map(),
    /** Whether the database replaces a primary that is cut off. */
    elects: true,
    /** Hosts whose reports are lost for another reason than their links. */
    silenced: new Set(),
    faulty: () =>
      states()
        .hosts.flatMap(({ id, fault }) => (fault ? id : []))
        .join(" "),
    evicted: () =>
      states()
        .hosts.flatMap(({ id, fault }) => (fault?.isEvicted ? id : []))
        .join(" "),
    cutOff: () => names.filter((id) => isCutOff(id, "db", world.cluster())).join(" "),
    message: (id) => faultyHosts(world.cluster()).get(id)?.message,
    serving: (name) =>
      world
        .endpoints(name)
        .replicas.map(({ machine }) => machine)
        .sort(),
    lead(id) {
      self.leader = id;
      world.restartEngine();
    },
    async run(ms) {
      for (let left = ms; left > 0; left -= 500) {
        step();
        await world.pass(500, 125);
      }
    },
  };
  const faultOf = (a, b) => [a, b, `${a} ${b}`, `${b} ${a}`].map((key) => self.links.get(key)).find(Boolean);

  let led = null;
  function step() {
    const controller = world.controller();
    if (led !== controller) {
      led = controller;
      const handOver = async ([id]) => id && self.lead(id);
      const modules = {
        machineId: self.leader,
        alarms: () => self.alarms,
        carrier: () => "UDP port 8472",
        handOver,
        clock,
        logger: silent,
      };
      void controller.ready.then(() =>
        Object.assign(self, { commands: new HealthLeader(controller, modules) }),
      );
    }
    for (const id of names) {
      const fault = id !== self.leader && faultOf(id, self.leader);
      const isLost = fault === "down" || (fault === "loss" && random.chance(0.3)) || self.silenced.has(id);
      world.muted[isLost ? "add" : "delete"](id);
    }
    if (!self.elects) return;
    const cutOff = self.cutOff().split(" ");
    const connected = world.stable().filter((member) => !cutOff.includes(member.host));
    if (connected.some((member) => member.state().primary)) return;
    for (const member of world.stable()) member.setPrimary(member === connected[0]);
  }

  for (const [index, id] of names.entries()) {
    const offer = {
      cpuMillis: 2000,
      memoryBytes: 2 ** 30,
      features: [...host.offer.features, "host-checks"],
    };
    world.describe(id, { primaryIp: `10.0.0.${index + 1}`, memberId: index < 3 ? id : "", offer });
    const overlay = modelOverlay({
      self: index + 1,
      count,
      faultOf: (peer) => faultOf(id, `h${peer}`),
      clock,
      random,
    });
    new Checker({
      overlay: () => overlay,
      checkDisks: () =>
        self.badDisks.has(id)
          ? {
              fault: self.badDisks.get(id),
              path: "/data",
              services: self.sideDisks.get(id) ?? self.diskUsers,
            }
          : undefined,
      states,
      unreachable: () => [],
      report: (checks) => world.describe(id, { checks }),
      signal: stop.signal,
      clock,
      logger: silent,
    });
    await world.pass(random.below(3000 / count));
  }
  await world.deploy(db(), spec("web", "good", { replicas: count }), ...services);
  await self.run(15_000);
  return self;
}
