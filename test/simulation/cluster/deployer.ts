/**
 * Deploys, scales, drains and rolls back services during the faults, and checks the controller against what really runs:
 *
 * - A proven replica is removed only while enough others are proven too.
 * - A replica gets traffic only once it is healthy, and stops only when every host has stopped sending it any for DrainFor=.
 * - A deploy with a bad version is never recorded as deployed, in any of its services, unless a later deploy took over the good ones.
 * - No tick of a job starts twice, and a service with Lost=stop never has more than its replicas running.
 * - Every isolated replica that gets traffic is a member of its networks, and in the end only the running ones are.
 * - Once the faults are over, every rollout ends, and exactly the deployed versions run.
 */

import { serviceCommands } from "../../../src/apps/deploy/services/api/commands.ts";
import type { LeaderAccess } from "../../../src/apps/deploy/services/shell/leader-access.ts";
import { Catalog } from "../../../src/apps/rollout/controller/core/catalog.ts";
import type { ServiceState, Version } from "../../../src/apps/rollout/controller/core/records.ts";
import { parseEntries, timelinePrefix } from "../../../src/apps/rollout/timeline/core/entries.ts";
import type { Endpoints } from "../../../src/apps/spec/model/endpoints.ts";
import type { Membership } from "../../../src/apps/spec/model/membership.ts";
import { defaultRollout, defaultSpec, type ServiceSpec } from "../../../src/apps/spec/model/spec.ts";
import { isHeld } from "../../../src/apps/spec/model/volumes.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { AgentError } from "../../../src/base/errors.ts";
import { Instant } from "../../../src/base/ids.ts";
import type { Clock } from "../../../src/base/ports.ts";
import { sleep } from "../../../src/base/sleep.ts";
import type { KvClient } from "../../../src/store/state/kv.ts";
import type { Unit } from "../../../src/units/core/registry.ts";
import { drainingKey } from "../../../src/units/core/report.ts";
import type { EngineContext } from "../../../src/units/shell/engine-companion.ts";
import { send } from "../../support/leader-commands.ts";
import type { SeededRandom } from "../../support/random.ts";
import { drainForMs } from "./balancer.ts";
import { CertificateChecker } from "./certificates.ts";
import type { Host, Life } from "./host.ts";
import { ImageChecker } from "./images.ts";
import type { Plan } from "./plan.ts";
import { healthyForMs } from "./replica-host.ts";
import type { Turns } from "./turns.ts";
import { dataServices, VolumeChecker } from "./volumes.ts";

export interface DeployerModules {
  readonly plan: Plan;
  readonly turns: Turns;
  readonly clock: Clock;
  readonly random: SeededRandom;
  readonly hosts: readonly Host[];
  readonly narrate: (line: string) => void;
  readonly violate: (problem: string) => void;
}

type Txn = Parameters<KvClient["txn"]>[0];

const fleet = (name: string, value: string) => ({ section: "X-Fleet", name, value });
/** `bound` is the fewest healthy replicas that a rollout may leave. */
const services: Readonly<Record<string, { readonly bound: number; readonly spec: Partial<ServiceSpec> }>> = {
  web: { bound: 3, spec: { replicas: 3, dependsOn: [], networks: [{ name: "front" }] } },
  db: { bound: 2, spec: { replicas: 3, unit: [fleet("Lost", "stop")] } },
  ...dataServices,
  // Deployed by failover.ts with five replicas. `single` has Lost=stop, so a rebalance stops one first.
  ...{ app: { bound: 5, spec: {} }, single: { bound: 4, spec: {} } },
  every: { bound: 0, spec: { replicas: "all" } },
  cron: { bound: 0, spec: { mode: "job", schedule: "*:*:0/5", retries: 1, networks: [{ name: "back" }] } },
};
/** A leader believes a host's last report for three report periods, and the report may have been delayed. */
const staleMs = 4000;
/** After this time the controller stops waiting for a host to confirm. */
const confirmationMs = 10_000;

/** Valid commands that a lost host makes the leader reject. */
const dueToFaults = /no eligible host|could not be searched/;

export class Deployer {
  readonly #modules: DeployerModules;
  /** The tick and attempt of each job unit. */
  readonly #problemEvents = new Set<string>();
  readonly #ticks = new Map<string, string>();
  /** By its command, the deploy that a version began in. */
  readonly #firstDeploys = new Map<string, unknown>();
  readonly #takenOver = new Set<string>();
  readonly volumes: VolumeChecker;
  readonly images: ImageChecker;
  readonly certificates: CertificateChecker | null;
  /** When the last write that withdrew each replica was sent. */
  readonly #withdrawnAt = new Map<string, number>();
  /** When a leader last counted each host as gone. */
  readonly #goneAt = new Map<string, number>();
  #isStopped = false;
  readonly counts = { deploys: 0, checkedRemovals: 0, checkedStops: 0, rollbacks: 0, jobRuns: 0, oneOffs: 0 };

  constructor(modules: DeployerModules) {
    this.#modules = modules;
    this.images = new ImageChecker(modules);
    this.certificates = modules.plan.certificates ? new CertificateChecker(modules) : null;
    this.volumes = new VolumeChecker(modules, (what, call) => this.#call(what, (_, life) => call(life)));
  }

  start(): void {
    const { clock, random } = this.#modules;
    if (this.#isStopped) return;
    this.#act();
    this.images.act();
    if (this.#modules.plan.oneOffs) this.#runOnce(random.pick(["disk", "path", "left", "web", "cron"]));
    if (random.chance(0.5)) this.volumes.act();
    else this.#deploy(random.pick([["disk"], ["disk"], ["path"], ["left"], ["left", "right"]]));
    clock.at(Instant(clock.now() + random.between(500, 6000)), () => this.start());
  }

  stop(): void {
    this.#isStopped = true;
  }

  #act(): void {
    const { random, hosts } = this.#modules;
    const name = random.pick(["web", "web", "db", "db", "disk", "every", "cron"]);
    const choice = random.below(20);
    if (choice < 10) this.#deploy([name]);
    else if (choice < 13) this.#deploy(["db", "web"]);
    else if (choice < 14) this.#call(`scale`, (leader) => scale(leader, "web", 3 + random.below(3)));
    else if (choice < 15)
      this.#call(`rollback ${name}`, (leader) =>
        send(leader, "POST /services/:name/rollback", { params: { name }, body: { keepSecrets: false } }),
      );
    else if (choice < 16) this.#call("rebalance", (leader) => send(leader, "POST /rebalance"));
    else this.#drain(random.pick(hosts).name, choice < 17);
  }

  #runOnce(name: string): void {
    const request = { hasCommand: true, withoutVolumes: false };
    this.#call(`run ${name}`, async (leader, life) => {
      if (name === "cron") return send(leader, "POST /services/:name/runs", { params: { name } });
      // A volume is free only while its service has no replica. The one-off must keep the next one waiting.
      if (name !== "web") await scale(leader, name, 0);
      if (name !== "web") await sleep(life.process, drainForMs + 2000);
      await leader
        .send(serviceCommands.startOneOff, { body: { service: name, ...request } })
        .finally(() => name === "web" || scale(leader, name, 1));
      this.counts.oneOffs++;
    });
  }

  #deploy(names: readonly string[]): void {
    const { random } = this.#modules;
    const kinds = names.map((name) =>
      name === "cron"
        ? random.pick(["job", "jobfail"])
        : random.pick(["good", "good", "good", "good", "flaky", "crash", "hang"]),
    );
    const fate = kinds.every((kind) => kind === "good" || kind.startsWith("job")) ? "fine" : "doomed";
    const specs = names.map((name, index): ServiceSpec => {
      const { spec } = services[name]!;
      const command = {
        // A container has no ExecStart=.
        ...(name === "web"
          ? { section: "Unit", name: "Description" }
          : { section: "Service", name: "ExecStart" }),
        value: `/${kinds[index]} ${fate} ${this.counts.deploys}`,
      };
      return {
        ...defaultSpec(name),
        ...spec,
        network: spec.networks ? "overlay" : "host",
        ...(name === "disk" && { replicas: random.pick([1, 1, 2]) }),
        ...(name === "web" && { container: this.images.container() }),
        unit: [command, ...(spec.unit ?? [])],
        dependsOn: index > 0 && random.chance(0.5) ? [names[0]!] : [],
        rollout: { ...defaultRollout, healthyForMs, drainForMs, deadlineMs: 30_000 },
      };
    });
    this.counts.deploys++;
    this.#call(`deploy ${names} ${kinds}`, (leader) =>
      send(leader, "POST /deploys", {
        body: { services: specs, application: { services: names, startEmpty: names.includes("disk") } },
      }),
    );
  }

  #drain(machine: string, drains: boolean): void {
    const changes = [{ machine, key: drainingKey, value: drains ? "true" : "" }];
    this.#call(`drain ${machine} ${drains}`, (_, life) => life.units!.setMetadata(changes));
  }

  #call(what: string, call: (leader: LeaderAccess, life: Life) => Promise<unknown>): void {
    const { hosts, random, turns, narrate, violate } = this.#modules;
    const { life } = random.pick(hosts);
    if (!life?.services || !life.units) return;
    turns.after(1, life.process, () => {
      call(life.services!, life).then(
        () => narrate(`${what}: done`),
        (error: unknown) => {
          if (error instanceof AgentError && error.code !== "services.invalid")
            narrate(`${what}: ${error.message}`);
          else if (!dueToFaults.test(`${error}`)) violate(`${what}: ${(error as Error).stack}`);
        },
      );
    });
  }

  /** The store as a controller sees it. Each write is checked as of its decision, and counts if it takes effect. */
  observed(kv: KvClient, context: () => EngineContext, clock: Clock): KvClient {
    const txn: KvClient["txn"] = async (request, options) => {
      const states = recordsIn<ServiceState>(request, "state");
      for (const { runs } of states)
        for (const run of runs) this.#ticks.set(run.unit, `${run.tick}/${run.attempt}`);
      const problems = states.flatMap((state) => this.#problemsOf(state, request, context(), clock.now()));
      problems.push(...this.#neverHealthyIn(request));
      const keys = request.success!.map((op) => (op.request_put ?? op.request_delete_range)?.key);
      const changesUnits = keys.some((key) => key && utf8.decode(key).includes("/web@"));
      const versions = recordsIn<Version>(request, "versions");
      problems.push(...this.images.problemsOf(states, versions, changesUnits, context().view.registry));
      const response = await kv.txn(request, options);
      if (response.succeeded) problems.push(...this.#repeatedEventsIn(request));
      if (response.succeeded && problems.length > 0) this.#modules.violate(problems.join("; "));
      return response;
    };
    return { txn } as KvClient;
  }

  /** No unhealthy replica recovers here, so its problem is one event, whichever leaders see it. */
  #repeatedEventsIn(request: Txn): string[] {
    const messages = (request.success ?? [])
      .flatMap(({ request_put: put }) =>
        put && utf8.decode(put.key!).startsWith(timelinePrefix) ? parseEntries(utf8.decode(put.value!)) : [],
      )
      .map(({ message }) => message);
    const repeated = messages.filter((message) => this.#problemEvents.has(message));
    for (const message of messages) if (message.includes(" is unhealthy: ")) this.#problemEvents.add(message);
    return repeated.map((message) => `recorded twice: ${message}`);
  }

  #problemsOf(state: ServiceState, request: Txn, { view, table }: EngineContext, now: Instant): string[] {
    const { name, stable, rollout } = state;
    const catalog = new Catalog(view.registry);
    if (rollout.phase === "rolled-back" && catalog.state(name)?.rollout.phase !== "rolled-back")
      this.counts.rollbacks++;
    const membership = recordsIn<Membership>(request, "members")[0] ?? catalog.membership(name);
    const outsider =
      name === "web" &&
      recordsIn<Endpoints>(request, "endpoints")[0]?.replicas.find(
        ({ unit, addresses }) =>
          !membership?.replicas.some(
            (member) =>
              member.unit === unit &&
              `${member.addresses}` === `${addresses}` &&
              `${member.networks}` === "default_front",
          ),
      );
    if (outsider) return [`${outsider.unit} gets traffic, and is not a member of its network`];
    const command = catalog.version(name, stable?.version)?.spec.unit[0]?.value;
    const wanted = catalog.version(name, state.target.version)?.spec.unit[0]?.value;
    if (wanted?.startsWith("/good")) {
      if (!this.#firstDeploys.has(wanted)) this.#firstDeploys.set(wanted, catalog.state(name)!.rollout.id);
      if (this.#firstDeploys.get(wanted) !== rollout.id) this.#takenOver.add(wanted);
    }
    if (command?.includes("doomed") && !this.#takenOver.has(command))
      return [`${name} is deployed with ${command}`];
    const deleted = request.success!.map((op) =>
      utf8.decode(op.request_delete_range?.key ?? new Uint8Array()),
    );
    const isDeleted = (unit: { name: string }): boolean =>
      deleted.some((key) => key.endsWith(`/${unit.name}/object`));
    const withdrawn = catalog.state(name)?.withdrawn ?? [];
    for (const unit of state.withdrawn)
      if (!withdrawn.includes(unit)) this.#withdrawnAt.set(unit, this.#modules.turns.now);
    for (const { name: id } of this.#modules.hosts)
      if (table.conditionOf(id, now) === "gone") this.#goneAt.set(id, this.#modules.turns.now);
    const groups = Object.groupBy(catalog.replicasOf(name), (unit) => {
      if (withdrawn.includes(unit.name)) return "withdrawn";
      return isDeleted(unit) || state.withdrawn.includes(unit.name) ? "removed" : "kept";
    });
    const isProven = (unit: { name: string; target: string | null }, ms: number): boolean =>
      this.#modules.hosts.some((host) => host.name === unit.target && host.replicas.wasProven(unit.name, ms));
    const listed = [...withdrawn, ...(catalog.endpoints(name)?.replicas.map(({ unit }) => unit) ?? [])];
    const isKnown = (id: string): boolean => table.machines.has(id) && table.conditionOf(id, now) !== "gone";
    // A task stops the last replica at once, because no other could take its traffic.
    const isStoppedByTask = catalog
      .allVolumes()
      .some((volume) => isHeld(volume) && volume.services.includes(name));
    for (const unit of isStoppedByTask ? [] : catalog.replicasOf(name).filter(isDeleted)) {
      if (!listed.includes(unit.name) || !isProven(unit, 0) || !isKnown(unit.target!)) continue;
      this.counts.checkedStops++;
      // The controller does not wait for a host that is gone, which may return with old rules at any time.
      const wasGone = (id: string): boolean =>
        (this.#goneAt.get(id) ?? -1) >= (this.#withdrawnAt.get(unit.name) ?? Number.POSITIVE_INFINITY);
      const sender = this.#modules.hosts.find(
        (host) => isKnown(host.name) && !wasGone(host.name) && host.balancer.routedTo(unit.name, drainForMs),
      );
      const waitedMs =
        this.#modules.turns.now - (this.#withdrawnAt.get(unit.name) ?? this.#modules.turns.now);
      if (sender && waitedMs < confirmationMs)
        return [`${unit.name} is stopped while ${sender.name} sends it traffic`];
    }
    // What runs on a host that the leader has given up is unreachable. A spare, with its own spare, may go once its original is back.
    const isReplaced = ({ requirements }: Unit): boolean =>
      (groups.kept ?? []).some(
        (unit) => unit.name === requirements.replica!.spareFor && isProven(unit, staleMs + this.#frozenMs()),
      ) ||
      (groups.removed ?? []).some((unit) => unit.name === requirements.replica!.spareFor && isReplaced(unit));
    // Either replica of an automatic move may go while the other stays.
    const pair = Object.values(catalog.state(name)?.autoMove ?? {});
    const isPaired = (unit: Unit): boolean =>
      pair.includes(unit.name) &&
      (groups.kept ?? []).some(
        (other) => pair.includes(other.name) && isProven(other, staleMs + this.#frozenMs()),
      );
    const victim = groups.removed?.find(
      (unit) =>
        isProven(unit, 0) &&
        table.conditionOf(unit.target!, now) !== "gone" &&
        !isReplaced(unit) &&
        !isPaired(unit),
    );
    if (!victim || stable === null || state.removing) return [];
    this.counts.checkedRemovals++;
    const left = (groups.kept ?? []).filter((unit) => isProven(unit, staleMs + this.#frozenMs())).length;
    return left < services[name]!.bound
      ? [`${victim.name} is removed with only ${left} healthy replicas left`]
      : [];
  }

  #neverHealthyIn(request: Txn): string[] {
    const units = recordsIn<Endpoints>(request, "endpoints").flatMap(({ replicas }) =>
      replicas.map(({ unit }) => unit),
    );
    const isBad = (unit: string): boolean =>
      this.#modules.hosts.some(({ unitHost }) =>
        /^(ExecStart|Description)=\/(crash|hang)|^OneOff=/m.test(unitHost.units.get(unit)?.text ?? ""),
      );
    return units.filter(isBad).map((unit) => `${unit} gets traffic, and was never healthy`);
  }

  /** A process that was frozen reads old reports as new. */
  #frozenMs(): number {
    const { plan, turns } = this.#modules;
    const recent = plan.faults.filter(({ atMs }) => atMs <= turns.now && atMs > turns.now - 3 * staleMs);
    return recent.reduce((sum, fault) => sum + (fault.type === "freeze" ? fault.ms : 0), 0);
  }

  look(): void {
    const { violate, hosts } = this.#modules;
    const running = this.#running("db");
    if (running.length > 3)
      violate(`db has Lost=stop and 3 replicas, and runs as ${running.map(({ unit }) => unit)}`);
    if (hosts.reduce((sum, { replicas }) => sum + replicas.jobStarts.length, 0) === this.counts.jobRuns)
      return;
    const started = hosts.flatMap(({ replicas }) => replicas.jobStarts.map((unit) => this.#ticks.get(unit)!));
    this.counts.jobRuns = started.length;
    const twice = started.find((tick, index) => started.indexOf(tick) !== index);
    if (twice !== undefined) violate(`tick and attempt ${twice} of cron started twice`);
  }

  #running(service: string): { unit: string; text: string; host: Host }[] {
    return this.#modules.hosts.flatMap((host) =>
      [...host.unitHost.units].flatMap(([unit, { text, running }]) =>
        running && unit.startsWith(`${service}@`) ? { unit, text, host } : [],
      ),
    );
  }

  /** What has not come to rest after the faults; null when everything has. It also ends the drains. */
  problem(): string | null {
    const { hosts } = this.#modules;
    const registry = hosts.find(({ server }) => server?.shell.role === "leader")?.life?.units?.view.registry;
    if (!registry) return "no leader";
    const drained = hosts.find(({ name }) => registry.metadataOf({ id: name, metadata: {} })[drainingKey]);
    if (drained) {
      this.#drain(drained.name, false);
      return `${drained.name} is draining`;
    }
    const unsettled = this.volumes.problem(registry);
    if (unsettled) return unsettled;
    const catalog = new Catalog(registry);
    for (const { name, rollout, stable } of catalog.states()) {
      if (rollout.phase !== "deployed" && rollout.phase !== "rolled-back")
        return `the rollout of ${name} is ${rollout.phase}`;
      if (name === "cron") continue;
      const wanted = stable?.replicas === "all" ? hosts.length : (stable?.replicas ?? 0);
      const running = this.#running(name);
      if (
        running.length !== wanted ||
        running.some(({ text }) => !text.includes(`\nVersion=${stable!.version}\n`))
      )
        return `${name} should run ${wanted} of version ${stable?.version}, and runs ${running.map(({ unit }) => unit)}`;
      const units = `${running.map(({ unit }) => unit).sort()}`;
      const members = catalog.membership(name)?.replicas.map(({ unit }) => unit);
      if (name === "web" && `${members}` !== units)
        return `web has the members ${members}, and runs as ${units}`;
      const stale = hosts.find(
        ({ balancer }) =>
          `${balancer.targets.filter((unit) => unit.startsWith(`${name}@`)).sort()}` !== units,
      );
      if (stale) return `${stale.name} routes to ${stale.balancer.targets}, and ${name} runs as ${units}`;
    }
    return null;
  }
}

function recordsIn<Value>({ success = [] }: Txn, kind: string): Value[] {
  return success.flatMap(({ request_put: put }) =>
    put && utf8.decode(put.key!).includes(`/services/${kind}/`)
      ? (JSON.parse(utf8.decode(put.value!)) as Value)
      : [],
  );
}

function scale(leader: LeaderAccess, name: string, replicas: number): Promise<unknown> {
  return send(leader, "POST /services/:name/scale", { params: { name }, body: { replicas } });
}
