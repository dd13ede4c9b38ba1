/** Several projects under one or two faults. Each seed runs with and without eviction, and no project may be served worse with it. */
import { test } from "tap";
import { storeKey } from "../../src/apps/rollout/controller/core/records.ts";
import { ingressAddressKey } from "../../src/apps/spec/model/ingress.ts";
import { yieldsAddress } from "../../src/units/core/host-state.ts";
import { put } from "../../src/units/core/registry-writes.ts";
import { healthWorld } from "../support/health-world.ts";
import { seededRandom } from "../support/random.ts";
import { repetitions } from "../support/repetitions.ts";
import { spec } from "../support/services-world.ts";

const pinned = (host) => [{ section: "X-Fleet", name: "MachineID", value: host }];
const mean = (items, shareOf) => items.reduce((sum, item) => sum + shareOf(item), 0) / (items.length || 1);

function scenarioOf(seed) {
  const random = seededRandom(seed);
  const names = ["h1", "h2", "h3", "h4", "h5"].slice(0, random.pick([3, 3, 4, 5]));
  const projects = ["a", "b", "c"].map((project, index) => {
    const publish = [{ hostPort: 8000 + index, port: 80, protocol: "tcp", localOnly: false }];
    const placed = () =>
      random.pick([
        { replicas: names.length },
        { replicas: 1 },
        { replicas: 2 },
        { unit: pinned(random.pick(names)) },
      ]);
    const front = spec(`front.${project}`, "good", { project, publish, ...placed() });
    return random.chance(0.5) ? [front] : [front, spec(`back.${project}`, "good", { project, ...placed() })];
  });
  const hosts = names.toSorted(() => random.below(3) - 1);
  const faults = hosts.slice(0, random.pick([1, 2, 2])).map((host) => ({
    host,
    kind: random.pick(["overlay", "overlay", "link", "disk", "side disk"]),
    peer: hosts.at(-1),
  }));
  const holder = random.pick([undefined, faults[0].host, random.pick(names)]);
  return { names, projects, faults, holder, diskUser: random.pick(projects.flat()).name };
}

/** For each project, the share of its requests that succeed, from the endpoints and the real faults. */
async function outcomeOf(t, seed, enabled) {
  const { names, projects, faults, diskUser, ...scenario } = scenarioOf(seed);
  const world = await healthWorld(t, { seed, count: names.length });
  for (const specs of projects) await world.deploy(...specs);
  let { holder } = scenario;
  const run = async (seconds) => {
    for (let passed = 0; passed < seconds; passed++) {
      const yields = (id) => yieldsAddress(id, id === holder, world.cluster());
      const next = holder && yields(holder) ? (names.find((id) => !yields(id)) ?? holder) : holder;
      if (next && (next !== holder || passed === 0)) {
        const record = { settings: {}, holder: { id: next, name: next, primaryIp: "", clientUrl: "" } };
        await world.kv.txn({ success: [put(storeKey(ingressAddressKey), JSON.stringify(record))] });
      }
      holder = next;
      await world.run(1000);
    }
  };
  // A move of the address cannot foresee a later fault. So eviction either starts when all faults are known, or both runs have it until the last.
  const startsLate = seed % 2 === 0;
  for (const [index, { host, kind, peer }] of faults.entries()) {
    void world.commands.configure({ enabled: !startsLate && (enabled || index < faults.length - 1) });
    if (kind === "side disk") world.sideDisks.set(host, [diskUser]);
    if (kind.endsWith("disk")) world.badDisks.set(host, "full");
    else world.links.set(kind === "link" ? `${host} ${peer}` : host, "blocked");
    await run(25);
  }
  void world.commands.configure({ enabled });
  await run(40);
  const reaches = (a, b) => a === b || ![a, b, `${a} ${b}`, `${b} ${a}`].some((key) => world.links.has(key));
  const works = (service, host) =>
    !world.badDisks.has(host) || world.sideDisks.get(host)?.includes(service) === false;
  const call = (from, service, targets, then = () => 1) =>
    mean(targets, ({ machine }) => (reaches(from, machine) && works(service, machine) ? then(machine) : 0));
  return projects.map(([front, back]) => {
    const { replicas, silent = [] } = world.endpoints(front.name);
    const behind = (host) => (back ? call(host, back.name, world.endpoints(back.name).replicas) : 1);
    return mean(holder ? [holder] : names, (entry) =>
      call(entry, front.name, [...replicas, ...silent.filter(({ machine }) => machine === entry)], behind),
    );
  });
}

const firstSeed = Number(process.env.ARGOSY_SEED ?? 1);
const count = Number(process.env.ARGOSY_SEEDS ?? repetitions(60));

const failedOnce = [343];
let improved = 0;

for (const seed of new Set([
  ...Array.from({ length: count }, (_, index) => firstSeed + index),
  ...failedOnce,
]))
  test(`seed ${seed}: no project is served worse than without eviction`, async (t) => {
    const [off, on] = [await outcomeOf(t, seed, false), await outcomeOf(t, seed, true)];
    const { faults, holder } = scenarioOf(seed);
    t.ok(
      on.every((share, index) => share >= off[index] - 1e-9),
      JSON.stringify({ off, on, faults, holder }),
    );
    improved += on.filter((share, index) => share > off[index]).length;
  });

test("many projects are served better", async (t) => {
  t.ok(improved >= count / 2, `${improved} projects in ${count} seeds`);
});
