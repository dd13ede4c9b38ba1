/**
 * Checks store/server/core/quorum.ts against real members. Each round begins with lost hosts, broken links, a hung disk or another leader.
 * Then every server that a survey calls safe loses power in turn, and a server that is no witness has to commit a write as the leader.
 * The last round also removes a server that may be removed.
 */
import { hex } from "../../../src/base/ids.ts";
import { type Clock, silent } from "../../../src/base/ports.ts";
import { sleep } from "../../../src/base/sleep.ts";
import { passOnLeadership } from "../../../src/cluster/trust/shell/witness.ts";
import { lossObstacle, removalObstacle, type ServerFacts } from "../../../src/store/server/core/quorum.ts";
import type { Server } from "../../../src/store/server/server-types.ts";
import type { SeededRandom } from "../../support/random.ts";
import type { Host } from "./host.ts";
import type { SimNetwork } from "./network.ts";
import type { Turns } from "./turns.ts";

export interface LossModules {
  readonly turns: Turns;
  readonly clock: Clock;
  readonly random: SeededRandom;
  readonly hosts: readonly Host[];
  readonly network: SimNetwork;
  readonly narrate: (line: string) => void;
  readonly violate: (problem: string) => void;
}

const rounds = 4;
/** Time for many elections, because broken links let most of them fail. */
const commitMs = 40_000;

export class LossScenarios {
  readonly #modules: LossModules;
  readonly #witness: Host | null;
  isOver = false;
  readonly counts = { safeLosses: 0, safeDespiteFaults: 0, refusedForLinks: 0, safeRemovals: 0 };

  constructor(modules: LossModules) {
    this.#modules = modules;
    this.#witness = modules.random.chance(0.5) ? modules.random.pick(modules.hosts) : null;
  }

  async run(): Promise<void> {
    const { hosts, clock, random } = this.#modules;
    await sleep(clock, 4000);
    this.#startWitness();
    for (let round = 1; round <= rounds; round++) {
      const repairs = await this.#injectFaults();
      for (const host of hosts) {
        // Often too short for an election to end.
        await sleep(clock, random.pick([1, 300, 1500, 3000]));
        if (host.alive) await this.#tryLosing(host, repairs.length > 0);
      }
      if (round === rounds) await this.#tryRemoving(random.pick(hosts));
      for (const repair of repairs) await repair();
    }
    this.isOver = true;
  }

  /** Returns what undoes the faults. */
  async #injectFaults(): Promise<(() => unknown)[]> {
    const { hosts, network, clock, random, narrate } = this.#modules;
    const repairs: (() => unknown)[] = [];
    const leader = hosts.find(({ server }) => server?.shell.role === "leader");
    if (leader && random.chance(0.5)) {
      const targetID = random.pick(hosts).memberId!;
      await this.#on(leader, ({ admin }) => admin.call("MoveLeader", { targetID }));
    }
    if (random.chance(0.15)) {
      const { name, disk } = random.pick(hosts);
      narrate(`the disk of ${name} hangs`);
      disk.hangs++;
      repairs.push(() => disk.hangs--);
      // A member notices a hung disk only when a write has waited for a while.
      await this.#commits();
      await sleep(clock, 7000);
    }
    for (let cuts = random.below(hosts.length); cuts > 0; cuts--) {
      const a = random.pick(hosts);
      const b = random.pick(hosts.filter((host) => host !== a));
      const cut = (isCut: boolean): void => {
        network.cut(a.memberId!, b.memberId!, isCut);
        network.cut(b.memberId!, a.memberId!, isCut);
      };
      narrate(`the link between ${a.name} and ${b.name} breaks`);
      cut(true);
      repairs.push(() => cut(false));
    }
    if (random.chance(0.35)) {
      const lost = leader && random.chance(0.5) ? leader : random.pick(hosts);
      narrate(`${lost.name} is lost`);
      lost.kill("power");
      repairs.push(() => this.#powerOn(lost));
    }
    return repairs;
  }

  async #tryLosing(host: Host, hasFaults: boolean): Promise<void> {
    const servers = await this.#survey();
    if (!servers) return;
    const obstacle = lossObstacle(servers, hex(host.memberId!));
    if (obstacle?.cause === "links") this.counts.refusedForLinks++;
    if (obstacle) return;
    this.#modules.narrate(`${host.name} is called safe, and loses power`);
    host.kill("power");
    if (!(await this.#commits()))
      this.#modules.violate(`nothing commits without ${host.name}: ${JSON.stringify(servers)}`);
    this.counts.safeLosses++;
    if (hasFaults) this.counts.safeDespiteFaults++;
    await this.#powerOn(host);
  }

  async #tryRemoving(host: Host): Promise<void> {
    const ID = host.memberId!;
    const servers = await this.#survey();
    const leader = this.#leaders()[0];
    if (!servers || !leader || removalObstacle(servers, hex(ID))) return;
    this.#modules.narrate(`${host.name} is called safe, and is removed`);
    // etcd's own check may still refuse.
    if (!(await this.#on(leader, ({ admin }) => admin.call("MemberRemove", { ID })))) return;
    host.kill("power");
    host.wipe();
    if (!(await this.#commits()))
      this.#modules.violate(`nothing commits after the removal of ${host.name}: ${JSON.stringify(servers)}`);
    this.counts.safeRemovals++;
  }

  /** As any one of the servers sees them. */
  async #survey(): Promise<ServerFacts[] | null> {
    const { hosts, random } = this.#modules;
    const asking = random.pick(hosts.filter(({ server }) => server));
    const servers = await this.#on(asking, ({ survey }) => survey.servers());
    const witness = this.#witness?.name;
    return servers?.map((each) => (each.name === witness ? { ...each, role: "witness" } : each)) ?? null;
  }

  async #commits(): Promise<boolean> {
    const { turns, clock } = this.#modules;
    for (const end = turns.now + commitMs; turns.now < end; await sleep(clock, 200))
      for (const leader of this.#leaders())
        if (await this.#on(leader, ({ kv }) => kv.put({ key: Buffer.from("/losses") }))) return true;
    return false;
  }

  #leaders(): Host[] {
    return this.#modules.hosts.filter(
      (host) => host !== this.#witness && host.server?.shell.role === "leader",
    );
  }

  async #powerOn(host: Host): Promise<void> {
    const { clock } = this.#modules;
    host.up();
    // A server with a hung disk does not start.
    for (let waited = 0; !host.server && waited < 3000; waited += 100) await sleep(clock, 100);
    if (host === this.#witness) this.#startWitness();
  }

  #startWitness(): void {
    const { hosts, turns, clock } = this.#modules;
    const life = this.#witness?.life;
    if (!life) return;
    const records = {
      list: async () => hosts.map((host) => ({ name: host.name, isWitness: host === this.#witness })),
    };
    void (async () => {
      while (!life.server && life.process.alive && !this.isOver) await sleep(clock, 100);
      const modules = { server: life.server, scope: life.scope, clock: life.process, logger: silent };
      if (life.server) turns.after(0, life.process, () => passOnLeadership(records, modules));
    })();
  }

  /** Runs `work` in the host's process. Null if it fails or takes over three seconds. */
  async #on<Result>(
    { server, life }: Host,
    work: (server: Server) => Promise<Result>,
  ): Promise<Result | null> {
    const { turns, clock } = this.#modules;
    let result: Result | null | undefined;
    turns.after(0, life!.process, async () => {
      result = await work(server!).catch(() => null);
    });
    for (const end = turns.now + 3000; result === undefined && turns.now < end; ) await sleep(clock, 20);
    return result ?? null;
  }
}
