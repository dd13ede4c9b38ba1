/** An operator's and two deployers' commands in any order, over few names, so that they collide. Nothing outside a grant may change. */
import assert from "node:assert/strict";
import tap, { test } from "tap";
import { defaultRollout } from "../../src/apps/spec/model/spec.ts";
import { ServiceError } from "../../src/cluster/records/core/service-error.ts";
import { deployerWorld, route, service } from "../support/deployer-world.ts";
import { fuzz } from "./support.ts";

tap.setTimeout(0);

const MiB = 2 ** 20;
const projectsOf = { operator: ["shop", "shop", "pr-1_x", "pr-1"], pr: ["pr-1", "pr-2", "pr-2"], qa: ["qa"] };
const projects = [...new Set(Object.values(projectsOf).flat())];
const requests = ["a.test/", "a.test/login", "x.b.test/", "y.b.test/"];
const projectOf = (name: string) => name.split(/[.@]/)[1];

/** Most services of a case have the setting that is its `focus`, because a service with all of them would nearly always be refused. */
function randomService(random, name: string, mayBePrivileged: boolean, focus: string) {
  const maybe = (probability, value) => (random.chance(focus in value ? 0.8 : probability) ? value : {});
  const [host, path] = random.pick([["a.test"], ["a.test", "/login"], ["*.b.test"], ["x.b.test"]]);
  return service(name, {
    container: {
      image: `app:${random.below(2)}`,
      ...maybe(mayBePrivileged ? 0.3 : 0.05, { privileged: true }),
    },
    memoryBytes: random.pick([50, 250, 300]) * MiB,
    rollout: { ...defaultRollout, healthyForMs: 100, deadlineMs: 4000, order: "stop-first" },
    ...maybe(0.1, { routes: [route(host, path && { path })] }),
    ...maybe(0.1, { publish: [{ hostPort: random.pick([9000, 9001]), port: 8080 }] }),
    ...maybe(0.1, { networks: [{ name: random.pick(["back", "x_back"]) }] }),
    ...maybe(0.1, { secrets: [{ name: "key" }] }),
    ...maybe(0.3, { volumes: [{ source: name, target: "/data" }] }),
  });
}

/** An operation with its arguments. */
function randomCommand(random, role: string, deployed: readonly string[], focus: string) {
  const project = random.pick(random.chance(0.9) ? projectsOf[role] : projects);
  const existing = deployed.filter((each) => projectOf(each) === project);
  if (existing.length === 0 || random.chance(0.4)) {
    const names = random.pick([["web"], ["db"], ["web", "db"]]);
    const secrets = random.chance(0.4) ? [{ name: "key", value: btoa(`${role} ${random.below(9)}`) }] : [];
    const how = { project, explicit: true, replace: true, compose: true, prune: random.chance(0.2), secrets };
    return [
      "deploy",
      names.map((each) => randomService(random, each, role === "operator", focus)),
      false,
      {},
      how,
    ];
  }
  const name = random.pick(existing);
  return random.pick([
    ["restart", name],
    ["rollback", name],
    ["scale", name, random.below(3)],
    ["remove", name],
    ["switchProject", project, random.chance(0.5)],
    ["rollbackProject", project, false],
    ["removeProject", project, { volumes: random.chance(0.5), confirm: project }],
  ]);
}

/** Until nothing has been written for longer than a rollout's deadline. */
async function settle(world) {
  for (let [before, turns] = [0, 0]; before !== world.view.registry.revision; turns++) {
    assert.ok(turns < 30, "the cluster does not settle");
    before = world.view.registry.revision;
    await world.pass(6000, 250);
  }
}

/** The specs of the running replicas. */
function runningSpecs({ running, cluster }) {
  const { catalog } = cluster();
  const names = new Set([...running.keys()].map((unit) => unit.split("@")[0]));
  return [...names].flatMap((name) => (catalog.state(name) ? catalog.specsInUse(catalog.state(name)) : []));
}

function memoryOf(project: string, { view }) {
  const replicas = [...view.registry.units].filter(([unit]) => projectOf(unit) === project);
  return replicas.reduce((sum, [, { requirements }]) => sum + requirements.replica.memoryBytes, 0);
}

/**
 * The keys and replicas of the other projects, and of the privileged services. A replica that waits may get capacity that is freed, one with
 * a low priority may lose its own, and volumes are measured in the background.
 */
function outside(world, own: readonly string[]) {
  const privileged = runningSpecs(world).filter(({ container }) => container.privileged);
  const others = projects.filter((each) => !own.includes(each)).map((each) => `[./]${each}(?![\\w-])`);
  const secrets = privileged.flatMap((spec) => spec.secrets.map(({ name }) => `/${name}$`));
  const pattern = new RegExp(
    [...others, ...privileged.map(({ name }) => `/${name}\\b`), ...secrets, "/key$"].join("|"),
  );
  const yielding = [...world.view.registry.units].flatMap(([unit, { requirements }]) =>
    !world.running.has(unit) || requirements.replica.lowPriority ? unit.split("@")[0] : [],
  );
  const mayChange = (key: string) =>
    !/versions|secrets/.test(key) && yielding.some((name) => key.includes(name));
  const textOf = (bytes) =>
    Buffer.from(bytes)
      .toString()
      .replace(/"sizeBytes":\w+/g, "");
  return async () => {
    const { kvs } = await world.kv.range({ key: Buffer.of(0), range_end: Buffer.of(0) });
    const keys = kvs.map(({ key, value }) => [textOf(key), textOf(value)]);
    const replicas = [...world.running].map(([unit, { host }]) => [`/${unit}`, host]);
    return Object.fromEntries(
      [...keys, ...replicas].filter(([name]) => pattern.test(name) && !mayChange(name)),
    );
  };
}

/** As the proxy chooses: the exact name before a wildcard, and then the longest path. */
function receiversOf(request: string, specs) {
  const [, host, path] = /^([^/]+)(.*)/.exec(request)!;
  return specs
    .flatMap(({ name, routes = [] }) => routes.map((each) => ({ ...each, project: projectOf(name) })))
    .filter((each) => [host, host.replace(/^\w+/, "*")].includes(each.host) && path.startsWith(each.path))
    .sort((a, b) => Number(b.host === host) - Number(a.host === host) || b.path.length - a.path.length)
    .map(({ project }) => project);
}

async function runCase(random, number: number, counts) {
  const focus = ["routes", "publish", "routes", "networks", "secrets", "volumes"][number % 6];
  const grants = {
    pr: { projects: ["pr-1", "pr-2"], deleteData: true, lowPriority: random.chance(0.5) },
    qa: { projects: ["qa"], deleteData: true, budget: { memoryBytes: 450 * MiB }, domains: ["*.b.test"] },
  };
  const cleanups = [];
  const { world, as } = await deployerWorld({ teardown: (each) => cleanups.push(each) }, grants.pr);
  using _ = { [Symbol.dispose]: () => cleanups.map((each) => each()) };
  world.secrets.set("key", (await world.store.create("key", Buffer.from("operator"))).version);
  const isDeployers = (name: string) => {
    const { catalog } = world.cluster();
    return catalog.state(name)?.versions.some((each) => catalog.version(name, each).confined);
  };

  for (let step = 0; step < 30; step++) {
    // Most cases begin with deployers, which otherwise find every name taken.
    const role = random.pick(
      step < 3 && number % 4 < 3 ? ["pr", "qa"] : ["operator", "operator", "pr", "qa"],
    );
    const command = randomCommand(random, role, [...world.cluster().catalog.names], focus);
    const what = `step ${step}, ${role}: ${command[0]} ${command[4]?.project ?? command[1]}`;
    const read = outside(world, grants[role]?.projects ?? projects);
    const [before, hosts, memory] = [await read(), world.hostsOf(command[1]), memoryOf("qa", world)];
    const boundTo = (specs) => specs.flatMap(({ name, secrets }) => (secrets[0]?.name === "key" ? name : []));
    const onOperatorsSecret = boundTo(runningSpecs(world));
    const error = await (role === "operator" ? world.call : as(grants[role]))(...command).then(
      () => null,
      (error) => (error instanceof ServiceError ? error : Promise.reject(error)),
    );
    await settle(world);
    counts[`${role} ${error ? "refused" : "accepted"}`] ??= 0;
    counts[`${role} ${error ? "refused" : "accepted"}`]++;

    const specs = runningSpecs(world);
    if (role !== "operator") {
      const after = await read();
      const changed = Object.keys({ ...before, ...after }).filter((key) => before[key] !== after[key]);
      assert.ok(
        changed.length === 0,
        `${what} changed ${changed.map((key) => `${key}: ${before[key]} to ${after[key]}`)}`,
      );
      for (const project of projects.filter((each) => !grants[role].projects.includes(each)))
        if (!JSON.stringify(command).includes(project))
          assert.doesNotMatch(error?.message ?? "", new RegExp(`\\.${project}(?![\\w-])`), what);
    } else if (command[0] === "restart" && hosts && !isDeployers(command[1])) {
      assert.ok(world.hostsOf(command[1]).length >= hosts.length, `${what} lost its capacity`);
    } else if (command[0].startsWith("rollback") && command[1].endsWith("shop")) {
      const rival = /\b(?:web|db)\.(?:pr-2|qa)\b/.exec(error?.message ?? "")?.[0];
      assert.ok(!rival || !isDeployers(rival), `${what}: ${error?.message}`);
    }

    for (const request of requests) {
      const [first, ...rest] = receiversOf(request, specs);
      assert.ok(
        !["pr-2", "qa"].includes(first) || !rest.includes("shop"),
        `${what}: ${first} gets ${request}`,
      );
    }
    const networks = specs.flatMap(({ name, networks }) => networks.map((each) => [each.name, name]));
    for (const [network, members] of Map.groupBy(networks, ([name]) => name)) {
      const names = members.map(([, name]) => name);
      assert.ok(new Set(names.map(projectOf)).size === 1 || !names.some(isDeployers), `${what}: ${network}`);
    }
    const ofDeployers = (await world.store.list()).flatMap(({ name, byDeployer }) =>
      byDeployer ? name : [],
    );
    for (const { name, secrets } of specs.filter(({ name }) => onOperatorsSecret.includes(name)))
      assert.ok(
        command[0].startsWith("rollback") || !ofDeployers.includes(secrets[0]?.name),
        `${what}: ${name}`,
      );
    if (role === "qa") assert.ok(memoryOf("qa", world) <= Math.max(memory, 450 * MiB), `${what}: the budget`);
  }
}

test("nothing outside a grant changes", { timeout: 0 }, async (t) => {
  const counts = {};
  const finding = await fuzz(24, (random, number) => runCase(random, number, counts)).then(
    () => null,
    (error) => (error.cause instanceof assert.AssertionError ? error.message : Promise.reject(error)),
  );
  t.equal(finding, null);
  for (const role of Object.keys(projectsOf))
    t.ok(counts[`${role} accepted`] > 0 && counts[`${role} refused`] > 0, JSON.stringify(counts));
});
