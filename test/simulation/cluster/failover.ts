/**
 * One fault at a time on a healthy cluster, checked against what really runs. A host that is lost has its replicas replaced within
 * seconds, and gets them back if it returns with them. No other fault starts a replica. In the end, the spread returns by itself,
 * and then nothing moves.
 */
import { defaultRollout, defaultSpec, type ServiceSpec } from "../../../src/apps/spec/model/spec.ts";
import type { Clock } from "../../../src/base/ports.ts";
import { sleep } from "../../../src/base/sleep.ts";
import { send } from "../../support/leader-commands.ts";
import type { SeededRandom } from "../../support/random.ts";
import { drainForMs } from "./balancer.ts";
import type { Faults } from "./faults.ts";
import type { Host } from "./host.ts";
import { type FaultDeed, scenariosMs } from "./plan.ts";
import { healthyForMs } from "./replica-host.ts";
import type { Turns } from "./turns.ts";

export interface FailoverModules {
  readonly turns: Turns;
  readonly clock: Clock;
  readonly random: SeededRandom;
  readonly hosts: readonly Host[];
  readonly faults: Faults;
  readonly narrate: (line: string) => void;
  readonly violate: (problem: string) => void;
}

/** One on each host. */
const replicas = 5;
/** From the loss of a host until its spare runs. The loss of the leader adds an election, and now and then a second one. */
const limitMs = { follower: 4600, leader: 8000 };

export class FailoverScenarios {
  readonly #modules: FailoverModules;
  /** `UNIT on HOST`, for every replica that has run. */
  readonly #started = new Set<string>();
  isOver = false;
  readonly counts = { scenarios: 0, spares: 0, followerLossMs: 0, leaderLossMs: 0 };

  constructor(modules: FailoverModules) {
    this.#modules = modules;
  }

  async run(): Promise<void> {
    const { hosts, turns, narrate, violate } = this.#modules;
    await this.#pass(5000);
    await this.#deploy();
    await this.#scenario("a slow agent restart", 0, () =>
      this.#inject({ type: "restart", host: this.#follower().index, downMs: 7000 }, 9000),
    );
    await this.#scenario("kill -9 of the leader", 0, () =>
      this.#inject({ type: "kill", host: this.#leader().index, downMs: 8000 }, 8000),
    );
    await this.#scenario("an upgrade", 0, async () => {
      for (const { index } of hosts) await this.#inject({ type: "restart", host: index, downMs: 3500 }, 6000);
    });
    await this.#scenario("a leader change", 0, async () => {
      const [{ server, life }, next] = [this.#leader(), this.#follower()];
      turns.after(
        0,
        life!.process,
        () => void server!.admin.call("MoveLeader", { targetID: next.memberId! }),
      );
      await this.#pass(4000);
      if (this.#leader() !== next) violate("the leader did not change");
    });
    await this.#scenario("an overloaded leader", 0, async () => {
      const leader = this.#leader();
      for (const ignored of [[this.#follower()], hosts, []]) {
        leader.ignored = ignored;
        await this.#pass(ignored.length > 0 ? 6000 : 2000);
      }
      await this.#inject({ type: "freeze", host: leader.index, ms: 6000 }, 6000);
    });
    await this.#scenario("the loss of many hosts", 0, () =>
      this.#cutOff(this.#followers().slice(0, 2), 10_000),
    );
    const [returning, flapping] = this.#followers();
    await this.#scenario("a host that returns", 1, () => this.#cutOff([returning!], 9000));
    await this.#scenario("a flapping host", 1, async () => {
      for (let flap = 0; flap < 3; flap++) {
        await this.#cutOff([flapping!], 5500);
        await this.#settle();
      }
    });
    await this.#scenario("a leader change while a spare runs", 1, async () => {
      const host = this.#followers().find((each) => ![returning, flapping].includes(each))!;
      const cut = this.#cutOff([host], 12_000);
      await this.#pass(6000);
      await Promise.all([cut, this.#inject({ type: "kill", host: this.#leader().index, downMs: 50 }, 0)]);
    });
    const rebooted = this.#leader();
    await this.#scenario("the leader loses power, and reboots", 1, async () => {
      this.counts.leaderLossMs = await this.#powerOff(rebooted, 10_000, limitMs.leader);
    });
    await this.#scenario("a follower loses power for longer than the TTL", null, async () => {
      // A host that has failed before would have to be silent for longer.
      const host = this.#followers().find((each) => each !== rebooted)!;
      const before = this.#started.size;
      this.counts.followerLossMs = await this.#powerOff(host, 34_000, limitMs.follower);
      const starts = [...this.#started].slice(before).filter((start) => start.startsWith("app@"));
      if (starts.length !== 1) violate(`one lost replica was replaced by ${starts}`);
    });
    await this.#scenario("the spread returns", null, async () => {
      const [before, single] = [this.#started.size, `${this.#running("single")}`];
      await this.#pass(25_000);
      if (this.#started.size > before) violate("a replica moved to a host that had only just returned");
      await this.#pass(55_000);
      const used = new Set(this.#running("app").map((each) => each.split(" on ")[1]));
      if (used.size < replicas || this.#started.size !== before + 1)
        violate(`one move did not restore the spread: ${this.#running("app")}`);
      if (`${this.#running("single")}` !== single) violate("a replica with Lost=stop was moved");
    });
    await this.#scenario("a quiet cluster", 0, () => this.#pass(70_000));
    narrate("the scenarios have ended");
    if (turns.now > scenariosMs) violate(`the scenarios took ${turns.now} ms`);
    await this.#onLeader(async (leader) => {
      for (const name of ["app", "single"])
        await send(leader, "DELETE /services/:name", { params: { name } });
    });
    this.isOver = true;
  }

  /** `spares`: how many replicas the fault may start, after which the same ones as before must run. */
  async #scenario(what: string, spares: number | null, fault: () => Promise<void>): Promise<void> {
    const { narrate, violate } = this.#modules;
    narrate(`scenario: ${what}`);
    const [running, started] = [`${this.#running()}`, this.#started.size];
    await fault();
    await this.#settle();
    const starts = [...this.#started].slice(started);
    if (spares !== null && starts.length !== spares) violate(`${what} started [${starts}], not ${spares}`);
    if (spares !== null && `${this.#running()}` !== running)
      violate(`after ${what}, ${this.#running()} run in place of ${running}`);
    this.counts.scenarios++;
    this.counts.spares += spares ?? 1;
  }

  /** `app` may run twice, and `single` may not. */
  async #deploy(): Promise<void> {
    const specOf = (name: string, ...unit: ServiceSpec["unit"]): ServiceSpec => ({
      ...defaultSpec(name),
      ...{ replicas, network: "host" },
      unit: [{ section: "Service", name: "ExecStart", value: "/good" }, ...unit],
      rollout: { ...defaultRollout, healthyForMs, drainForMs },
    });
    const specs = [specOf("app"), specOf("single", { section: "X-Fleet", name: "Lost", value: "stop" })];
    await this.#onLeader((leader) => send(leader, "POST /deploys", { body: { services: specs } }));
    await this.#settle();
  }

  #onLeader(call: (leader: NonNullable<NonNullable<Host["life"]>["services"]>) => Promise<unknown>) {
    const { services, process } = this.#leader().life!;
    this.#modules.turns.after(0, process, () => void call(services!));
    return this.#pass(1000);
  }

  /** Resolves when the host is back, with the time until its replica ran elsewhere. */
  async #powerOff(host: Host, downMs: number, limit: number): Promise<number> {
    const { turns, violate } = this.#modules;
    const offAt = turns.now;
    await this.#inject({ type: "power", host: host.index, downMs }, 0);
    while (this.#running("app").length < replicas && turns.now < offAt + downMs) await this.#pass(100);
    const tookMs = Math.round(turns.now - offAt);
    if (tookMs > limit) violate(`the replica of ${host.name} was not replaced within ${limit} ms`);
    await this.#pass(downMs - tookMs);
    return tookMs;
  }

  #cutOff(hosts: readonly Host[], ms: number): Promise<void> {
    return this.#inject({ type: "partition", side: hosts.map(({ index }) => index), oneWay: false, ms }, ms);
  }

  #inject(deed: FaultDeed, waitMs: number): Promise<void> {
    const { turns, faults } = this.#modules;
    turns.after(0, null, () => faults.begin({ ...deed, atMs: turns.now }));
    return this.#pass(Math.max(1, waitMs));
  }

  /** Waits until all replicas are stable, and all hosts route to exactly those. */
  async #settle(): Promise<void> {
    const { turns, hosts, random, violate } = this.#modules;
    const isSettled = (): boolean => {
      const cluster = this.#leader()?.life?.services?.cluster;
      const reports = [...(cluster?.table.machines.values() ?? [])].flatMap(({ units }) => [
        ...units.values(),
      ]);
      return (
        hosts.every(({ name }) => cluster?.table.conditionOf(name, cluster.now) === "live") &&
        [this.#running(), reports, ...hosts.map(({ balancer }) => balancer.targets)].every(
          ({ length }) => length === 2 * replicas,
        ) &&
        reports.every(({ health }) => health === "stable")
      );
    };
    const end = turns.now + 30_000;
    do await this.#pass(random.between(500, 1500));
    while (!isSettled() && turns.now < end);
    if (!isSettled()) violate(`the replicas do not settle: ${this.#running()}`);
  }

  async #pass(ms: number): Promise<void> {
    const { clock, turns } = this.#modules;
    for (const end = turns.now + ms; turns.now < end; ) {
      await sleep(clock, Math.min(100, end - turns.now));
      for (const start of this.#running()) this.#started.add(start);
    }
  }

  #running(service = ""): string[] {
    const running = this.#modules.hosts.flatMap(({ name, unitHost }) =>
      [...unitHost.units].flatMap(([unit, { running }]) => (running ? `${unit} on ${name}` : [])),
    );
    return running.filter((each) => each.startsWith(service)).sort();
  }

  #leader(): Host {
    return this.#modules.hosts.find(({ server }) => server?.shell.role === "leader")!;
  }

  #followers(): Host[] {
    return this.#modules.hosts.filter((host) => host !== this.#leader());
  }

  #follower(): Host {
    return this.#modules.random.pick(this.#followers());
  }
}
