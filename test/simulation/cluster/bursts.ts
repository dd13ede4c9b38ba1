/** A client that writes back to back to the leader around each fault, so that the fault finds appends delayed (append-batcher.ts). */
import { KvError } from "../../../src/store/state/kv.ts";
import * as wire from "../../../src/store/state/wire/messages.ts";
import type { Host } from "./host.ts";
import type { Fault } from "./plan.ts";
import type { Turns } from "./turns.ts";

/** A burst starts this long before its fault, and ends this long after it. */
const marginMs = 100;

export class Bursts {
  readonly acknowledged: string[] = [];
  readonly #turns: Turns;
  readonly #leader: () => Host | null;

  constructor(turns: Turns, leader: () => Host | null) {
    this.#turns = turns;
    this.#leader = leader;
  }

  start(faults: readonly Fault[]): void {
    for (const { atMs } of faults)
      this.#turns.after(atMs - marginMs, null, () => void this.#write(atMs + marginMs));
  }

  /** The acknowledged keys that the cluster no longer has. */
  async lost(): Promise<string[]> {
    const request = wire.RangeRequest.create({
      key: Buffer.from("/burst/"),
      range_end: Buffer.from("/burst0"),
    });
    const { kvs } = await this.#leader()!.life!.kv!.range(request);
    const stored = new Set(kvs.map(({ key }) => Buffer.from(key).toString()));
    return this.acknowledged.filter((key) => !stored.has(key));
  }

  async #write(endMs: number): Promise<void> {
    const kv = this.#leader()?.life?.kv;
    try {
      for (let i = 0; kv && this.#turns.now < endMs; i++) {
        const key = `/burst/${endMs}/${i}`;
        await kv.put(wire.PutRequest.create({ key: Buffer.from(key) }));
        this.acknowledged.push(key);
      }
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
    }
  }
}
