/** Raises every kind of problem in a simulated cluster, finds it in each view, applies its remedy, and sees it end. */

import { test } from "tap";
import { backupKeys } from "../../src/apps/data/backup/core/records.ts";
import { OutageLog } from "../../src/apps/monitoring/alerts/core/outages.ts";
import { ProblemLog } from "../../src/apps/monitoring/alerts/core/problem-log.ts";
import { observe } from "../../src/apps/monitoring/alerts/core/problems.ts";
import { RestartLog } from "../../src/apps/monitoring/alerts/core/restarts.ts";
import { Tracker } from "../../src/apps/monitoring/alerts/core/tracker.ts";
import { problemKinds } from "../../src/apps/monitoring/alerts/core/views.ts";
import { requestOf } from "../../src/apps/monitoring/alerts/core/webhooks.ts";
import { problemMetrics } from "../../src/apps/monitoring/alerts/metrics.ts";
import { storeKey } from "../../src/apps/rollout/controller/core/records.ts";
import { ingressAddressKey } from "../../src/apps/spec/model/ingress.ts";
import { readSpec } from "../../src/apps/spec/model/spec.ts";
import { certificateKeys } from "../../src/apps/traffic/certificates/core/records.ts";
import { highestFormat, lowestFormat } from "../../src/base/format.ts";
import { finish } from "../../src/base/steps.ts";
import { loadAllCommands } from "../../src/cli/agent-commands.ts";
import { problemLines } from "../../src/cli/status/problems.ts";
import { sharedProblems } from "../../src/cluster/status/shared-problems.ts";
import { MetricRegistry } from "../../src/host/metrics/metric-registry.ts";
import { hostProblemKinds } from "../../src/units/core/host-checks.ts";
import { put } from "../../src/units/core/registry-writes.ts";
import { UnitStore } from "../../src/units/shell/unit-store.ts";
import { databaseWorld, db } from "../support/database-world.ts";
import { healthWorld } from "../support/health-world.ts";
import { openPorts } from "../support/open-ports.ts";
import { openProject } from "../support/open-project.ts";
import { servicesWorld, spec } from "../support/services-world.ts";
import { Project } from "./standby/project.ts";

const dayMs = 86_400_000;

/** `facts` are those that the leader does not read from the cluster. */
async function services(t) {
  const world = await databaseWorld(t);
  const facts = {
    hosts: ["h1", "h2", "h3"].map((name) => ({ name, machineId: name, state: "up" })),
  };
  return {
    ...world,
    facts,
    wait: (ms) => world.pass(ms, 500),
    record: (key, value) => world.kv.txn({ success: [put(storeKey(key), JSON.stringify(value))] }),
    setState(name, state, count = 9) {
      for (const [, { set }] of [...world.running].filter(([unit]) => unit.startsWith(name)).slice(0, count))
        set(state);
    },
  };
}

async function standby(t, line = "Standby: 1G") {
  const project = await Project.start(t.testdir());
  await project.deploy({ line });
  await project.pass(15_000);
  const { world } = project;
  return {
    project,
    world,
    facts: { hosts: [] },
    cluster: () => world.controller.cluster,
    wait: (ms) => project.pass(ms),
    cutPower: ({ name }, forMs) =>
      world.run(world.inject({ type: "power loss", host: name, afterMs: 0, forMs })),
  };
}

function drainNamedHost({ project, world }, command) {
  return project.drain(
    world.hosts.find(({ name }) => command.endsWith(` ${name}`)),
    true,
  );
}

const withFacts = (bad, good) => async (t) => {
  const site = await services(t);
  Object.assign(site.facts, bad(site));
  return [site, () => Object.assign(site.facts, good)];
};

const withReport = (bad, good) => async (t) => {
  const site = await services(t);
  site.describe("h2", bad);
  return [site, () => site.describe("h2", good)];
};

const withReplicas = (replicas, state) => async (t) => {
  const site = await services(t);
  await site.deploy(spec("web", "good", { replicas }));
  site.setState("web", state, 1);
  return [site, () => site.call("restart", "web")];
};

const withPrimaries = (count) => async (t) => {
  const site = await services(t);
  await site.deploy(db());
  await site.run();
  const elect = (number) => {
    for (const [index, member] of site.stable().entries()) member.setPrimary(index < number);
  };
  elect(count);
  return [site, () => elect(1)];
};

const withCertificate = (leftMs) => async (t) => {
  const site = await services(t);
  await site.deploy(spec("web"));
  const endpoints = { ...site.endpoints("web"), routes: [{ host: "a.example.com", path: "/", port: 80 }] };
  site.cluster().catalog.endpoints = () => endpoints;
  const upload = (ms) => {
    const notAfter = site.cluster().wallMs + ms;
    const uploads = [{ names: ["a.example.com"], version: 1, notBefore: 0, notAfter, issuer: "CA" }];
    return site.record(certificateKeys.uploads, { format: 1, uploads });
  };
  await upload(leftMs);
  return [site, () => upload(90 * dayMs)];
};

const withUnit = (options, state) => async (t) => {
  const site = await services(t);
  const units = new UnitStore(site);
  await units.put(
    "plain.service",
    [{ section: "Service", name: "ExecStart", value: "/good" }, ...options],
    "launched",
  );
  await site.wait(5000);
  site.setState("plain", state);
  return [site, () => units.put("plain.service", [], "loaded")];
};

const withLowSpace = (passMs) => async (t) => {
  const site = await standby(t);
  const { world, project } = site;
  await site.wait(120_000);
  world.pools.free.set(project.primary.id, 0.05);
  return [
    site,
    async () => {
      world.pools.free.clear();
      await project.deploy({ line: "Standby: 2G" });
      project.isWriting = false;
      await site.wait(passMs);
    },
  ];
};

const ingress = { revision: 0, requests: [], connections: [] };
const checks = { links: [], reached: [] };

/** Each returns the cluster with its fault, and the remedy. */
const scenarios = {
  ...Object.fromEntries(
    hostProblemKinds.map((kind) => [
      kind,
      withReport(
        {
          checks: {
            ...checks,
            problems: [{ kind, cause: "h1", problem: "it is broken", advice: "repair it" }],
          },
        },
        { checks },
      ),
    ]),
  ),
  "host-lost": withFacts(() => ({ hosts: [{ name: "h2", machineId: "h2", state: "down" }] }), {
    hosts: [{ name: "h2", machineId: "h2", state: "up" }],
  }),
  async "host-faulty"(t) {
    const world = await healthWorld(t);
    world.badDisks.set("h3", "full");
    return [{ ...world, facts: { hosts: [] }, wait: world.run }, () => world.badDisks.clear()];
  },
  "store-alarm": withFacts(() => ({ shared: sharedProblems({ alarms: ["NOSPACE"] }) }), { shared: [] }),
  security: withFacts(
    () => {
      const network = {
        status: () => ({
          name: "default",
          configText: '{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan"}}',
        }),
        leases: () => ["8.8.8.1", "8.8.4.2"].map((publicIp) => ({ network: "default", publicIp })),
      };
      return { shared: sharedProblems({ alarms: [], network }) };
    },
    { shared: [] },
  ),
  "disk-filling": withReport({ fullDisks: [{ path: "/", percent: 95 }] }, { fullDisks: [] }),
  "service-down": withReplicas(1, { health: "starting" }),
  async "service-crashing"(t) {
    const site = await services(t);
    await site.deploy(spec("web"));
    const crashing = { health: "unhealthy", restarts: 5 };
    for (const host of ["h1", "h2", "h3"]) site.faults.set(host, crashing);
    site.setState("web", crashing);
    return [site, () => site.faults.clear()];
  },
  "service-degraded": withReplicas(2, { health: "starting" }),
  "service-no-primary": withPrimaries(0),
  "service-several-primaries": withPrimaries(2),
  async "rollout-failed"(t) {
    const site = await services(t);
    await site.deploy(spec("web"));
    await site.deploy(spec("web", "crash"));
    return [site, () => site.deploy(spec("web", "good", { replicas: 2 }))];
  },
  async "operation-failed"(t) {
    const site = await services(t);
    await site.call(
      "deploy",
      [spec("web")],
      false,
      {},
      { project: "shop", compose: true, source: "file", services: ["web"] },
    );
    await site.wait(5000);
    await site.call("switchProject", "shop", true);
    await site.wait(5000);
    for (const host of ["h1", "h2", "h3"]) site.faults.set(host, { health: "starting" });
    await site.call("switchProject", "shop", false);
    return [site, () => site.call("switchProject", "shop", true)];
  },
  async "job-failed"(t) {
    const site = await services(t);
    await site.deploy(spec("report", "succeed", { mode: "job", schedule: "minutely" }));
    for (const host of ["h1", "h2", "h3"])
      site.faults.set(host, { health: "failed", exitStatus: 3, problem: "exited with status 3" });
    return [site, () => site.faults.clear()];
  },
  async "project-open"(t) {
    const site = await services(t);
    const deploy = () => site.deploy(spec("web.shop", "good", { project: "shop" }));
    await deploy();
    await openProject(site, "shop");
    return [site, deploy];
  },
  async "variables-visible"(t) {
    let allowed = lowestFormat;
    const hosts = { h1: { offer: { features: ["podman", "overlay"] } } };
    const world = await servicesWorld(t, hosts, { allowedFormat: async () => allowed });
    const container = { image: "box", environment: [{ name: "KEY", value: "hunter2" }] };
    await world.deploy(readSpec({ ...spec("web"), unit: [], container }, "web"));
    allowed = highestFormat;
    const site = { ...world, facts: { hosts: [] }, wait: (ms) => world.pass(ms, 500) };
    return [site, () => world.call("restart", "web")];
  },
  async "backup-failed"(t) {
    const site = await services(t);
    const since = Math.floor(site.cluster().wallMs);
    const state = (storeProblem) =>
      site.record(backupKeys.state, {
        format: 1,
        run: null,
        pauses: {},
        storeBackupAt: since,
        storeProblem,
        retentionProblem: null,
      });
    await site.record(backupKeys.settings, {
      format: 1,
      repository: "/backups",
      schedule: "daily",
      keep: {},
      freezeLimitMs: 1,
      since,
    });
    await state("the disk is full");
    return [site, () => state(null)];
  },
  async "standby-waiting"(t) {
    const site = await standby(t, "Standby: 1G, Failover: manual");
    await site.cutPower(site.project.primary, 3_000_000);
    site.project.isPromoting = true;
    return [site, () => site.project.command("promote", () => site.world.volumes.promote("db.shop/db", {}))];
  },
  async "standby-stale"(t) {
    const site = await standby(t);
    site.world.pools.failing.add(site.project.standby.id);
    return [site, (command) => drainNamedHost(site, command)];
  },
  async "standby-unfit"(t) {
    const site = await standby(t);
    for (const { id } of site.world.hosts.filter((host) => host !== site.project.primary))
      site.world.lacksImages.add(id);
    return [site, () => site.world.lacksImages.clear()];
  },
  "standby-space": withLowSpace(0),
  "standby-history": withLowSpace(3_600_000),
  async "standby-drill"(t) {
    const site = await standby(t);
    const drill = () => site.project.command("drill", () => site.world.projects.drillProject("shop", null));
    site.project.isWriting = false;
    site.world.images = { isBroken: (_image, { service }) => service.includes("drill") };
    await drill();
    return [
      site,
      () => {
        site.world.images = undefined;
        return drill();
      },
    ];
  },
  async "standby-failover"(t) {
    const site = await standby(t);
    await site.cutPower(site.project.primary, 40_000);
    await site.wait(60_000);
    return [
      site,
      async () => {
        for (const id of ["db.shop/db", "web.shop/web"])
          await site.project.command("remove", () => site.world.volumes.remove(id, { copy: 1, confirm: id }));
      },
    ];
  },
  "certificate-failed": withCertificate(-1),
  "certificate-expiring": withCertificate(5 * dayMs),
  "upgrade-stopped": withFacts(() => ({ upgradeProblem: "h2 did not return" }), {
    upgradeProblem: undefined,
  }),
  "alert-failing": withFacts(() => ({ webhooks: [{ name: "chat", lastError: "status 500" }] }), {
    webhooks: [],
  }),
  "proxy-failed": withReport({ ingress: { ...ingress, problem: "port 80 is taken" } }, { ingress }),
  async "route-failing"(t) {
    const site = await services(t);
    await site.deploy(spec("web"));
    const endpoints = {
      ...site.endpoints("web"),
      routes: [{ host: "a.test", path: "/", port: 80, http: "only" }],
    };
    site.cluster().catalog.endpoints = () => endpoints;
    site.describe("h2", { ingress: { ...ingress, rejectedRoutes: ["a.test"] } });
    return [site, () => site.describe("h2", { ingress })];
  },
  async "address-failed"(t) {
    const site = await services(t);
    const holder = { id: "h2", name: "h2", primaryIp: "10.0.0.2", clientUrl: "" };
    const ingressAddress = { address: "10.0.0.100", state: "ready", isHeld: true };
    await site.record(ingressAddressKey, { settings: { address: "10.0.0.100" }, holder });
    site.describe("h2", { ingressAddress: { ...ingressAddress, conflict: "02:00:00:00:00:01" } });
    return [site, () => site.describe("h2", { ingressAddress })];
  },
  async "port-open"(t) {
    const site = await services(t);
    const web = spec("web", "good", { publish: [{ hostPort: 8080, port: 80, protocol: "tcp" }] });
    await site.deploy(web);
    await openPorts(site, "web");
    site.describe("h2", { balancer: { revision: 0, busyPorts: [], firewall: "ufw" } });
    return [site, () => site.deploy(web)];
  },
  "unit-failed": withUnit([], { active: "failed" }),
  "unit-pending": withUnit([{ section: "X-Fleet", name: "MachineMetadata", value: "disk=none" }], {}),
};

/** The command that each scenario's remedy stands for. A cause outside the cluster is repaired there, and `agent doctor` checks it. */
const commands = {
  ...Object.fromEntries([...hostProblemKinds, "proxy-failed"].map((kind) => [kind, "doctor"])),
  "host-lost": "machine remove h2",
  "host-faulty": "machine undrain h3",
  "store-alarm": "alarm disarm",
  security: "net config set",
  "disk-filling": "image prune",
  "service-down": "service restart web",
  "service-crashing": "deploy",
  "service-degraded": "service restart web",
  "service-no-primary": "service restart db",
  "service-several-primaries": "service restart db",
  "rollout-failed": "problem acknowledge rollout:web",
  "operation-failed": "problem acknowledge operation:shop",
  "job-failed": "problem acknowledge job:report",
  "project-open": "deploy -p shop",
  "variables-visible": "service restart web",
  "backup-failed": "backup run",
  "standby-waiting": "volume promote db.shop/db",
  "standby-stale": "machine drain",
  "standby-unfit": "machine add",
  "standby-space": "deploy -p shop",
  "standby-history": "problem acknowledge standby-history:shop",
  "standby-drill": "project drill shop",
  "standby-failover": "problem acknowledge standby-failover:shop:",
  "certificate-failed": "certificate upload",
  "certificate-expiring": "certificate upload",
  "upgrade-stopped": "upgrade --cancel",
  "alert-failing": "alert test chat",
  "route-failing": "deploy",
  "address-failed": "ingress status",
  "port-open": "deploy",
  "unit-failed": "unit stop plain.service",
  "unit-pending": "unit stop plain.service",
};

const pastKinds = [
  "rollout-failed",
  "operation-failed",
  "job-failed",
  "standby-history",
  "standby-drill",
  "standby-failover",
];

function findingsOf(site, acknowledged = []) {
  const facts = { ...site.facts, cluster: site.cluster(), acknowledged };
  return finish(observe(facts, new RestartLog(), new OutageLog())).findings;
}

/** The leader's list, and the alerts and events that it has made of it. */
function viewsOf(site) {
  const [tracker, log, restarts, outages] = [
    new Tracker(),
    new ProblemLog([]),
    new RestartLog(),
    new OutageLog(),
  ];
  const views = { tracker, announced: [], messages: [], events: [] };
  function look() {
    const [cluster, { announced }] = [site.cluster(), views];
    const observation = finish(observe({ ...site.facts, cluster, announced }, restarts, outages));
    tracker.observe(observation, announced, cluster);
    views.events.push(...log.update(observation, tracker.problems, cluster));
    const change = tracker.change(announced, cluster.now);
    if (!change) return;
    views.announced = [...announced.filter((each) => !change.resolved.includes(each)), ...change.firing];
    tracker.announced(change, cluster.now);
    const message = { ...change, id: 1, time: 0, omitted: { firing: 0, resolved: 0 } };
    views.messages.push(JSON.parse(requestOf("json", message, "cluster").body));
  }
  views.until = async (isDone) => {
    for (let step = 0; step < 400 && !isDone(); step++) {
      await site.wait(5000);
      look();
    }
  };
  return views;
}

async function commandNamed(line) {
  const words = line.split(" ").slice(1);
  let command = await loadAllCommands();
  if (command.otherCommands.includes(words[0])) return words[0];
  for (const word of words)
    if (command?.commands) command = command.commands.find(({ name }) => name === word);
  return command;
}

for (const kind of problemKinds)
  test(kind, async (t) => {
    const [site, remedy] = await scenarios[kind](t);
    const views = viewsOf(site);
    const ofKind = (problems) => problems.find((each) => each?.kind === kind);
    const alerted = (list) => ofKind(views.messages.flatMap((message) => message[list]));
    const logged = (entryKind) =>
      ofKind(views.events.flatMap((entry) => (entry.kind === entryKind ? entry.problem : [])));
    // A failover has an event of its own.
    const hasEvent = kind !== "standby-failover";
    await views.until(() => alerted("firing") && (logged("problem") || !hasEvent));
    const { problems } = views.tracker;
    const problem = ofKind(problems);
    if (!t.ok(problem, `in the list, which the dashboard shows: ${problems.map(({ id }) => id)}`)) return;
    t.equal(alerted("firing")?.id, problem.id, "alert");
    t.equal(logged("problem")?.id, hasEvent ? problem.id : undefined, "event");
    t.ok(
      problemLines({ problems: [], findings: { problems: [] } }, problems).some((line) =>
        line.startsWith(problem.message),
      ),
      "status",
    );
    const registry = new MetricRegistry();
    problemMetrics(registry, async () => problems);
    t.match(
      await registry.renderInSlices(site.clock ?? site.world.clock),
      `argosy_problem{id="${problem.id}",kind="${kind}"`,
      "metric",
    );
    t.ok(await commandNamed(problem.command), problem.command);
    t.match(
      problem,
      { command: `agent ${commands[kind]}`, advice: problem.command },
      "the advice names the remedy",
    );
    t.notMatch(problem.message + problem.advice, /\dT\d\d:\d\d/, "no time in UTC");
    t.equal(problem.canAcknowledge, pastKinds.includes(kind));
    if (problem.canAcknowledge) {
      const { id, occurredAt } = ofKind(findingsOf(site));
      t.notOk(ofKind(findingsOf(site, [{ id, occurredAt }])), "an acknowledgement ends it");
      t.ok(ofKind(findingsOf(site, [{ id, occurredAt: occurredAt - 1 }])), "that of an earlier one does not");
    }
    await remedy(problem.command);
    await views.until(() => alerted("resolved"));
    t.same(
      [ofKind(views.tracker.problems), alerted("resolved")?.id, logged("resolved")?.id],
      [undefined, problem.id, hasEvent ? problem.id : undefined],
      "it ends",
    );
  });

test("a good release ends the problem of a failed one, even if it leaves that service as it was", async (t) => {
  const site = await services(t);
  const release = async (program) => {
    const application = { project: "shop", compose: true, source: "file", services: ["web"] };
    await site.call("deploy", [spec("web", program)], false, {}, application);
    await site.wait(60_000);
    return findingsOf(site).map(({ id }) => id);
  };
  t.same(
    [await release("good"), await release("crash"), await release("good")],
    [[], ["rollout:web.shop"], []],
  );
});

test("the data of a drained host is never given up", async (t) => {
  const site = await services(t);
  await site.deploy(db());
  await site.run();
  await site.drain("h2");
  await site.wait(5000);
  site.powerOff("h2");
  site.facts.hosts[1].state = "down";
  await site.wait(120_000);
  const texts = findingsOf(site).map(({ message, advice }) => `${message}; ${advice}`);
  t.match(texts.join("\n"), /drained host h2 is down/);
  t.notMatch(texts.join("\n"), /--empty|restore/);
});
