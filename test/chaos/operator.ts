/**
 * What an operator does while the cluster is in trouble: replaces members, adds and promotes learners, moves the leader,
 * asks for defragmentations and snapshots. Speaks to members as any client does. Every act can be begun in any state of
 * the cluster and is finished by looking at what is there, so an answer that was lost does no harm.
 */
import type { Logger } from "../../src/base/ports.ts";
import { systemClock } from "../../src/host/clock.ts";
import { RemoteKv } from "../../src/store/client/remote-kv.ts";
import type { Member } from "../../src/store/state/kv.ts";
import type { StatusResponse } from "../../src/store/state/wire/messages.ts";
import { until } from "../support/until.ts";
import type { Birth, Site } from "./site.ts";

/** One answer may take this long; most come within milliseconds. */
const requestTimeoutMs = 3_000;
/** Who does not say by then how it stands counts as silent; a slot that is empty never answers. */
const standingTimeoutMs = 700;
/** A change of membership that is not through by then is left as it is: `repair` finishes it when the faults are over. */
const changeWithinMs = 30_000;
/** Hashing, defragmenting and snapshots read everything. */
const longTimeoutMs = 20_000;
const everyMs = 200;

export interface Standing {
  readonly slot: number;
  readonly status: StatusResponse;
}

export class Operator {
  readonly #site: Site;
  readonly #logger: Logger;
  readonly #clients: readonly RemoteKv[];
  /** The same for what takes longer. */
  readonly #patient: readonly RemoteKv[];
  /** The same for what is asked of all, dead or alive. */
  readonly #hasty: readonly RemoteKv[];
  /** Whose answer was the last good one. */
  #good = 0;

  constructor(modules: { site: Site; logger: Logger }) {
    this.#site = modules.site;
    this.#logger = modules.logger;
    const clientsOf = (timeoutMs: number): RemoteKv[] =>
      Array.from({ length: this.#site.slots }, (_, slot) => {
        const options = { endpoints: [this.#site.clientUrl(slot)], requestTimeoutMs: timeoutMs };
        return new RemoteKv(options, { clock: systemClock, logger: modules.logger });
      });
    this.#clients = clientsOf(requestTimeoutMs);
    this.#patient = clientsOf(longTimeoutMs);
    this.#hasty = clientsOf(standingTimeoutMs);
  }

  close(): void {
    for (const client of [...this.#clients, ...this.#patient, ...this.#hasty]) client.close();
  }

  /** What the members say of themselves, of those that answer. */
  async standings(): Promise<Standing[]> {
    const asked = this.#hasty.map(async (client, slot) => ({ slot, status: await client.status({}) }));
    const answers = await Promise.allSettled(asked);
    return answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
  }

  /** Who leads, by what most of those who answer say; undefined when nobody is said to. */
  async leader(): Promise<number | undefined> {
    const standings = await this.standings();
    // Of two that call themselves leader the one with the higher term is.
    standings.sort((a, b) => Number(b.status.raftTerm - a.status.raftTerm));
    const leads = ({ status }: Standing): boolean =>
      status.leader !== 0n && status.header?.member_id === status.leader;
    return standings.find(leads)?.slot;
  }

  async moveLeader(): Promise<void> {
    const [leader, standings] = [await this.leader(), await this.standings()];
    if (leader === undefined) throw new Error("nobody leads");
    const other = standings.find(({ slot, status }) => slot !== leader && !status.isLearner);
    if (!other) throw new Error("there is nobody to lead instead");
    await this.#patient[leader]!.call("MoveLeader", { targetID: other.status.header!.member_id });
  }

  async defragment(slot: number): Promise<void> {
    await this.#patient[slot]!.call("Defragment", {});
  }

  /** Reads a whole snapshot; gives its size in bytes. */
  async snapshot(slot: number): Promise<number> {
    let size = 0;
    for await (const { blob } of this.#patient[slot]!.snapshot()) size += blob.length;
    return size;
  }

  /** Hash of all keys at a revision, as the member computes it. */
  async hash(slot: number, revision: number): Promise<{ hash: number; compacted: string }> {
    const answer = await this.#patient[slot]!.call("HashKV", { revision });
    return { hash: answer.hash, compacted: `${answer.compact_revision} to ${answer.hash_revision}` };
  }

  /** Takes back alarms of exhausted space; gives how many there were. */
  async disarm(): Promise<number> {
    const ask = (request: { action: 0 | 2; memberID: bigint }) =>
      this.#anyone((client) => client.call("Alarm", { ...request, alarm: 1 }));
    const { alarms } = await ask({ action: 0, memberID: 0n });
    for (const { memberID } of alarms) await ask({ action: 2, memberID });
    return alarms.length;
  }

  async members(): Promise<readonly Member[]> {
    const answer = await this.#anyone((client) => client.memberList({ linearizable: true }));
    return answer.members;
  }

  /** The member at the slot goes for good; a new one with an empty disk takes its place. */
  async replace(slot: number): Promise<void> {
    await this.remove(slot);
    await this.add(slot, false);
  }

  /** Lets the slot's member go, and empties its disk. */
  async remove(slot: number): Promise<void> {
    await this.#change(`${this.#site.name(slot)} is no member`, async () => {
      const member = await this.#memberOf(slot);
      if (!member) return true;
      await this.#anyone((client) => client.call("MemberRemove", { ID: member.ID }), slot);
      return false;
    });
    await this.#site.stop(slot);
    await this.#site.wipe(slot);
  }

  /** Lets the slot's member in and starts it on an empty disk. */
  async add(slot: number, isLearner: boolean): Promise<void> {
    const peerURLs = [this.#site.peerUrl(slot)];
    await this.#change(`${this.#site.name(slot)} is let in`, async () => {
      if (await this.#memberOf(slot)) return true;
      await this.#anyone((client) => client.call("MemberAdd", { peerURLs, isLearner }), slot);
      return false;
    });
    await this.#site.start(slot, await this.#birth(slot));
  }

  /** Makes a voter of the learner once it has caught up. */
  async promote(slot: number): Promise<void> {
    await this.#change(`${this.#site.name(slot)} votes`, async () => {
      const member = await this.#memberOf(slot);
      if (!member) throw new Error(`${this.#site.name(slot)} is no member`);
      if (!member.isLearner) return true;
      await this.#anyone((client) => client.call("MemberPromote", { ID: member.ID }), slot);
      return false;
    });
  }

  /** After the faults: every slot of the first `voters` holds a voter, and the rest none. */
  async repair(voters: number): Promise<void> {
    for (let slot = 0; slot < this.#site.slots; slot++) {
      const { member } = await until(
        "the members are told",
        () =>
          this.#memberOf(slot).then(
            (member) => ({ member }),
            () => undefined,
          ),
        { withinMs: 2 * changeWithinMs, everyMs },
      );
      if (slot >= voters) {
        if (member) await this.remove(slot);
      } else if (!member) {
        await this.#site.stop(slot);
        await this.#site.wipe(slot);
        await this.add(slot, false);
      } else {
        await this.#site.start(slot, await this.#birth(slot));
        if (member.isLearner) await this.promote(slot);
      }
    }
  }

  async #memberOf(slot: number): Promise<Member | null> {
    const url = this.#site.peerUrl(slot);
    return (await this.members()).find(({ peerURLs }) => peerURLs.includes(url)) ?? null;
  }

  /** What the flags of a member must say that is started now: all members, those without a name yet by their slot's. */
  async #birth(slot: number): Promise<Birth> {
    const names = new Map(
      Array.from({ length: this.#site.slots }, (_, each) => [
        this.#site.peerUrl(each),
        this.#site.name(each),
      ]),
    );
    const own = `${this.#site.name(slot)}=${this.#site.peerUrl(slot)}`;
    const known = (await this.members()).flatMap(({ peerURLs }) =>
      peerURLs.map((url) => `${names.get(url)}=${url}`),
    );
    return { initialCluster: [...new Set([...known, own])].join(","), state: "existing" };
  }

  /** Repeats an act until it says that its goal is reached. Refusals are the cluster's right, and asked again. */
  async #change(goal: string, act: () => Promise<boolean>): Promise<void> {
    let last: unknown;
    const settled = until(
      goal,
      () =>
        act().catch((error: unknown) => {
          last = error;
          return false;
        }),
      { withinMs: changeWithinMs, everyMs },
    );
    await settled.catch((error: Error) => {
      this.#logger.warn({ err: last }, goal);
      throw new Error(`${error.message}: ${last instanceof Error ? last.message : "no reason"}`);
    });
  }

  /** The first answer that a member gives, asked one after the other: who answered last first, the subject last. */
  async #anyone<Answer>(ask: (client: RemoteKv) => Promise<Answer>, subject?: number): Promise<Answer> {
    const order = this.#clients.map((_, slot) => slot);
    const rank = (slot: number): number => (slot === subject ? 2 : slot === this.#good ? 0 : 1);
    order.sort((a, b) => rank(a) - rank(b));
    let failure: unknown;
    for (const slot of order) {
      try {
        const answer = await ask(this.#clients[slot]!);
        this.#good = slot;
        return answer;
      } catch (error) {
        failure ??= error;
      }
    }
    throw failure;
  }
}
