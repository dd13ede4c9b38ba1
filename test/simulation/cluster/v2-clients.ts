/**
 * Two clients of v2 in the simulated cluster: one changes a tree, now through v2 and now through v3; the other reads it once and then
 * follows event by event, each from the index after the last, at whatever server answers. In the end it must hold what is there.
 */
import { utf8 } from "../../../src/base/bytes.ts";
import { Instant } from "../../../src/base/ids.ts";
import type { Clock } from "../../../src/base/ports.ts";
import { V2Error } from "../../../src/store/state/v2/errors.ts";
import type { V2Client, V2Event, V2Node } from "../../../src/store/state/v2/v2-client.ts";
import type { SeededRandom } from "../../support/random.ts";
import { aChange, type TextChange } from "../../support/v2-world.ts";
import { travel } from "./client-kv.ts";
import type { Host, Life } from "./host.ts";
import type { Turns } from "./turns.ts";

export interface V2ClientsModules {
  readonly turns: Turns;
  readonly clock: Clock;
  readonly random: SeededRandom;
  /** Between two operations, about. */
  readonly thinkMs: number;
  readonly hostFor: (client: number) => Host | null;
}

const root = "/v2";
/** Written when all else is over: who follows has come to the end. */
const lastPath = "/v2/last";

export class V2Clients {
  readonly #modules: V2ClientsModules;
  readonly #files = new Map<string, string>();
  #stopping = false;
  #values = 0;
  /** Events that were followed, and how often the history was lost. */
  readonly counts = { v2Changes: 0, v2Events: 0, v2Resyncs: 0 };

  constructor(modules: V2ClientsModules) {
    this.#modules = modules;
  }

  start(): void {
    void this.#write();
    void this.#follow();
  }

  /** No more changes but the last. */
  stop(): void {
    this.#stopping = true;
  }

  /** What is wrong with what the follower holds; null: nothing. Throws nothing; not before the last change is seen. */
  problem(): string | null {
    if (!this.#files.has(lastPath)) return "the follower of v2 has not seen the last event";
    const server = this.#modules.hostFor(0)?.server;
    if (!server) return "no server";
    const there = new Map<string, string>();
    const view = server.store.tree.view();
    for (let steps = view.readSteps(root, true); ; ) {
      const { done, value } = steps.next();
      if (!done) continue;
      collect(value, there);
      break;
    }
    for (const path of new Set([...there.keys(), ...this.#files.keys()])) {
      const [held, is] = [this.#files.get(path), there.get(path)];
      if (held !== is) return `the follower of v2 holds ${path}=${held}, and it is ${is}`;
    }
    return null;
  }

  async #write(): Promise<void> {
    const { random, thinkMs } = this.#modules;
    while (!this.#stopping) {
      await this.#pause(random.between(0, 2 * thinkMs));
      await this.#ask(1, (life) => this.#changeSomething(life)).catch(() => {});
      this.counts.v2Changes++;
    }
    // Whoever has a TTL goes first.
    while (await this.#ask(1, ({ server }) => hasMortals(server!.v2)).catch(() => true))
      await this.#pause(thinkMs);
    const last = aChange({ path: lastPath, value: "last" });
    while (!(await this.#ask(1, ({ server }) => server!.v2.change(last)).catch(() => null)))
      await this.#pause(thinkMs);
  }

  /** Files are k0 to k3, directories d0 and d1. */
  #changeSomething({ server }: Life): Promise<unknown> {
    const { random } = this.#modules;
    const directory = `${root}${random.pick(["", "/d0", "/d1", "/d0/d1"])}`;
    const path = `${directory}/k${random.below(4)}`;
    const value = `${this.#values++}`;
    const ttlSeconds = random.chance(0.2) ? 1 + random.below(20) : null;
    const key = utf8.encode(path);
    const change = (more: Partial<TextChange>): Promise<unknown> =>
      server!.v2.change(aChange({ path, value, ttlSeconds, ...more }));
    switch (random.below(9)) {
      case 0:
        return server!.kv.put({ key, value: utf8.encode(value) });
      case 1:
        return server!.kv.deleteRange({ key, range_end: utf8.encode(`${directory}/k9`) });
      case 2: {
        const puts = [0, 1, 2].map((n) => ({
          request_put: { key: utf8.encode(`${directory}/k${n}`), value: utf8.encode(value) },
        }));
        return server!.kv.txn({ success: puts });
      }
      case 3:
        return change({ path: `${root}/d${random.below(2)}`, operation: "delete", recursive: true });
      case 4:
        return change({ path: `${root}/d${random.below(2)}`, value: "", isDirectory: true });
      case 5:
        return change({ operation: random.pick(["update", "create"]) });
      case 6:
        return change({ operation: "delete", ttlSeconds: null });
      default:
        return change({});
    }
  }

  async #follow(): Promise<void> {
    for (let client = 2; !this.#files.has(lastPath); client++) {
      const index = await this.#read(client).catch(() => null);
      if (index === null) await this.#pause(this.#modules.thinkMs);
      else await this.#followFrom(index);
    }
  }

  /** Until the history is lost, or the end. */
  async #followFrom(index: number): Promise<void> {
    for (let [client, last] = [2, index]; !this.#files.has(lastPath); client++) {
      const waitIndex = last + 1;
      const event = await this.#ask(client, ({ server }) => nextEvent(server!.v2, waitIndex)).catch(
        (error: unknown) => error as Error,
      );
      if (event instanceof V2Error) {
        this.counts.v2Resyncs++;
        return;
      }
      if (event instanceof Error) await this.#pause(this.#modules.thinkMs);
      else {
        last = event.node.modifiedIndex;
        this.counts.v2Events++;
        this.#take(event);
      }
    }
  }

  #take({ action, node }: V2Event): void {
    const isGone = ["delete", "expire", "compareAndDelete"].includes(action);
    if (!isGone && !node.isDirectory) this.#files.set(node.path, utf8.decode(node.value!));
    else if (isGone || action === "set") {
      for (const path of [...this.#files.keys()])
        if (path === node.path || path.startsWith(`${node.path}/`)) this.#files.delete(path);
    }
  }

  async #read(client: number): Promise<number> {
    const request = { path: root, recursive: true, quorum: true };
    const answer = await this.#ask(client, async ({ server }) => server!.v2.get(request)).catch(
      (error: unknown) => {
        if (error instanceof V2Error) return error;
        throw error;
      },
    );
    this.#files.clear();
    if (answer instanceof V2Error) return answer.detail.index;
    collect(answer.event.node, this.#files);
    return answer.etcdIndex;
  }

  #ask<Answer>(client: number, work: (life: Life) => Promise<Answer>): Promise<Answer> {
    const { turns, random, hostFor } = this.#modules;
    const life = hostFor(client)?.life;
    if (!life?.server) return Promise.reject(new Error("nowhere to turn to"));
    const { process, watchers } = life;
    const whenDead = (act: () => void): (() => void) => {
      watchers.add(act);
      return () => watchers.delete(act);
    };
    return travel({ turns, random, process, whenDead }, () => work(life));
  }

  #pause(ms: number): Promise<void> {
    const { clock } = this.#modules;
    return new Promise((resolve) => void clock.at(Instant(clock.now() + ms), resolve));
  }
}

/** One long poll. */
function nextEvent(client: V2Client, waitIndex: number): Promise<V2Event> {
  return new Promise((resolve, reject) => {
    const sink = {
      event: (event: V2Event) => {
        resolve(event);
        return true;
      },
      ended: (error: Error | null) => reject(error ?? new Error("ended")),
    };
    client.watch({ path: root, recursive: true, stream: false, waitIndex }, sink).catch(reject);
  });
}

async function hasMortals(client: V2Client): Promise<boolean> {
  const mortal = (node: V2Node): boolean => node.expiresMs !== null || (node.nodes ?? []).some(mortal);
  try {
    const { event } = await client.get({ path: root, recursive: true, quorum: true });
    return mortal(event.node);
  } catch (error) {
    if (error instanceof V2Error) return false;
    throw error;
  }
}

function collect(node: V2Node, into: Map<string, string>): void {
  if (node.value !== null) into.set(node.path, utf8.decode(node.value));
  for (const child of node.nodes ?? []) collect(child, into);
}
