/**
 * Who changes the cluster's members: as an operator would, over the admin rpcs of a server that answers, one change at a time,
 * again and again until it is done. What an unanswered request came to is looked up before the next one.
 */
import { hex, Instant, MemberId } from "../../../src/base/ids.ts";
import type { Clock } from "../../../src/base/ports.ts";
import type { AdminRequest, AdminResponse, AdminRpc } from "../../../src/store/state/admin.ts";
import { KvError, type Member } from "../../../src/store/state/kv.ts";
import type { SeededRandom } from "../../support/random.ts";
import { travel } from "./client-kv.ts";
import { type Host, hostName, type Life, peerUrl } from "./host.ts";
import type { Turns } from "./turns.ts";

export interface OperatorModules {
  readonly turns: Turns;
  readonly random: SeededRandom;
  readonly clock: Clock;
  readonly hosts: readonly Host[];
  readonly stepMs: number;
  readonly narrate: (line: string) => void;
  /** Takes a host down and gives it an empty disk. */
  readonly retire: (host: Host) => void;
}

/** A change that does not come about is given up after so many tries, until the faults are over. */
const triesMax = 12;

export class Operator {
  readonly #modules: OperatorModules;
  #busy: Promise<void> = Promise.resolve();
  #waiting = 0;
  /** Faults are over: nothing is given up any more. */
  patient = false;
  readonly counts = { added: 0, promoted: 0, removed: 0, movedLeader: 0, failed: 0 };

  constructor(modules: OperatorModules) {
    this.#modules = modules;
  }

  get idle(): boolean {
    return this.#waiting === 0;
  }

  /** One after the other; a change that would have to wait long is not begun. */
  #inTurn(work: () => Promise<void>, must = false): void {
    if (this.#waiting > 1 && !must) return;
    this.#waiting++;
    this.#busy = this.#busy.then(work).catch((error: unknown) => {
      if (!(error instanceof KvError)) throw error;
      this.counts.failed++;
    });
    void this.#busy.finally(() => {
      this.#waiting--;
    });
  }

  add(learner: boolean): void {
    this.#inTurn(async () => {
      const host = this.#modules.hosts.find(
        ({ identity, joining, removed }) => removed || (identity === null && joining === null),
      );
      if (host?.removed) this.#modules.retire(host);
      if (host) await this.#add(host, learner);
    });
  }

  remove(host: Host): void {
    this.#inTurn(async () => {
      await this.#remove(host);
    });
  }

  replace(host: Host, must = false): void {
    this.#inTurn(async () => {
      if (await this.#remove(host)) await this.#add(host, true);
    }, must);
  }

  moveLeader(): void {
    this.#inTurn(async () => {
      const members = await this.#members();
      const voters = members.filter((member) => !member.isLearner);
      if (voters.length < 2) return;
      const target = this.#modules.random.pick(voters);
      await this.#ask("MoveLeader", { targetID: target.ID });
      this.counts.movedLeader++;
    });
  }

  async #add(host: Host, learner: boolean): Promise<void> {
    const url = peerUrl(host.index);
    this.#modules.narrate(`operator adds ${host.name}${learner ? " as a learner" : ""}`);
    let members = await this.#members();
    const present = (): Member | undefined => members.find((member) => member.peerURLs.includes(url));
    for (let round = 0; !present(); round++) {
      if (round > triesMax && !this.patient) throw new KvError("kv.timeout");
      await this.#ask("MemberAdd", { peerURLs: [url], isLearner: learner }).catch(() => {});
      await this.#pause(1);
      members = await this.#members();
    }
    host.joining = members.map((member) => ({ name: nameOf(member), peerUrls: [...member.peerURLs] }));
    this.counts.added++;
    host.boot();
    for (let round = 0; ; round++) {
      const found = (await this.#members()).find((member) => member.peerURLs.includes(url));
      if (!found?.isLearner) break;
      if (round > triesMax && !this.patient) return;
      await this.#ask("MemberPromote", { ID: found.ID }).catch(() => {});
      await this.#pause(1);
    }
    this.counts.promoted++;
  }

  /** Whether the host is free now. */
  async #remove(host: Host): Promise<boolean> {
    const url = peerUrl(host.index);
    this.#modules.narrate(`operator removes ${host.name}`);
    for (let round = 0; round <= triesMax || this.patient; round++) {
      const members = await this.#members();
      const found = members.find((member) => member.peerURLs.includes(url));
      if (!found) {
        // The ids of a member that was added and never came up are not known to its host.
        if (host.memberId !== null && members.some((member) => member.ID === host.memberId)) return false;
        await this.#pause(1);
        this.#modules.retire(host);
        this.counts.removed++;
        return true;
      }
      if (members.filter((member) => !member.isLearner && member.ID !== found.ID).length < 1) return false;
      await this.#ask("MemberRemove", { ID: found.ID }).catch(() => {});
      await this.#pause(1);
    }
    return false;
  }

  async #members(): Promise<readonly Member[]> {
    const { members } = await this.#try(triesMax, (life) =>
      life.server!.kv.memberList({ linearizable: true }),
    );
    return members;
  }

  async #ask<Name extends AdminRpc>(name: Name, request: AdminRequest<Name>): Promise<AdminResponse<Name>> {
    return this.#try(1, (life) => life.server!.admin.call(name, request), name);
  }

  async #try<Answer>(
    tries: number,
    ask: (life: Life) => Promise<Answer>,
    what: string = "MemberList",
  ): Promise<Answer> {
    const { random, turns, narrate, clock, stepMs } = this.#modules;
    let failure = new KvError("kv.unavailable");
    for (let round = 0; round < tries || (this.patient && tries > 1); round++) {
      const up = this.#modules.hosts.filter(({ life }) => life?.server);
      if (up.length === 0) {
        await this.#pause(0.5);
        continue;
      }
      const host = random.pick(up);
      const life = host.life!;
      const { process, watchers } = life;
      const whenDead = (act: () => void): (() => void) => {
        watchers.add(act);
        return () => watchers.delete(act);
      };
      const limit = Promise.withResolvers<never>();
      limit.promise.catch(() => {});
      const timer = clock.at(Instant(clock.now() + 15_000 + 4 * stepMs), () =>
        limit.reject(new KvError("kv.timeout")),
      );
      try {
        return await Promise.race([
          travel({ turns, random, process, whenDead }, () => ask(life)),
          limit.promise,
        ]);
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        failure = error;
        narrate(`operator: ${what} at ${host.name}: ${error.code}`);
        await this.#pause(0.5);
      } finally {
        timer.cancel();
      }
    }
    throw failure;
  }

  #pause(steps: number): Promise<void> {
    const { clock, stepMs } = this.#modules;
    return new Promise((resolve) => void clock.at(Instant(clock.now() + steps * stepMs), resolve));
  }
}

function nameOf(member: Member): string {
  if (member.name !== "") return member.name;
  const index = [0, 1, 2, 3, 4, 5, 6].find((each) => member.peerURLs.includes(peerUrl(each)));
  return index === undefined ? hex(MemberId(member.ID)) : hostName(index);
}
