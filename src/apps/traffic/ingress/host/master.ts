/** HAProxy's master process, which replaces the worker at a reload. Calls may overlap. They reject with ProxyError. */
import type { Clock } from "../../../../base/ports.ts";
import { sleep } from "../../../../base/sleep.ts";
import { type Processes, parseSessions, type ServerUse, type Session } from "../core/output.ts";
import { ProxyError } from "./errors.ts";
import type { RuntimeApi } from "./runtime-api.ts";

export interface Lifetime {
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

interface OldSession extends Session {
  readonly pid: number;
}

/** For what takes milliseconds: a response of the master, and a signal to a worker. */
const reactionMs = 8000;
/** Longer than any probe. A longer step was a pause of the agent or the machine. */
const stepMsMax = 3500;

export class Master {
  readonly #api: RuntimeApi;
  readonly #lifetime: Lifetime;
  readonly #isReplaced: boolean;

  /** All workers of a master that has been replaced count as earlier ones. */
  constructor(api: RuntimeApi, lifetime: Lifetime, isReplaced = false) {
    this.#isReplaced = isReplaced;
    this.#api = api;
    this.#lifetime = lifetime;
  }

  processes(limitMs: number = reactionMs): Promise<Processes> {
    return waitFor("list its processes", limitMs, this.#lifetime, () => this.#probe());
  }

  /** Resolves when only the new worker accepts connections, or to false if that has failed to start. */
  async reload(before: Processes, limitMs: number): Promise<boolean> {
    // HAProxy 2.6 closes the connection without a response.
    await this.#api.master("reload").catch(() => {});
    const after = await waitFor("reload", limitMs, this.#lifetime, async () => {
      const now = await this.#probe();
      return now?.reloads !== before.reloads && now;
    });
    if (after.current === before.current) return false;
    // Until the old worker has received its signal, it shares the socket and uses its own targets.
    return waitFor("stop its previous worker", reactionMs, this.#lifetime, async () => {
      const info = await this.#api.master(`@!${before.current} show info`).catch(() => "Stopping: 0");
      // The connection may fail if the worker exits meanwhile.
      return !info.includes("Stopping: 0") || (await this.#probe())?.old.includes(before.current!) === false;
    });
  }

  /** The open requests of earlier workers. */
  async oldSessions(): Promise<OldSession[]> {
    const oldWorkers = async (): Promise<readonly number[]> => {
      const { current, old } = await (this.#isReplaced ? this.#api.processes() : this.processes(2000));
      return this.#isReplaced && current !== null ? [current, ...old] : old;
    };
    const uses: OldSession[][] = [];
    for (const pid of await oldWorkers()) {
      const sessions = await this.#api.master(`@!${pid} show sess`).catch(async (error: unknown) => {
        if ((await oldWorkers()).includes(pid)) throw error;
        return "";
      });
      uses.push(parseSessions(sessions).map((session) => ({ ...session, pid })));
    }
    return uses.flat();
  }

  /** Ends them by ID, because a stopping worker may reject commands that name a server. */
  async endOldSessions(matches: (use: ServerUse) => boolean): Promise<void> {
    for (const { pid, id } of (await this.oldSessions()).filter(matches))
      await this.#api.master(`@!${pid} shutdown session ${id}`);
  }

  /** The master has no socket while it executes itself again, which HAProxy 2.6 does twice for each reload. */
  #probe(): Promise<Processes | null> {
    return this.#api.processes().catch(() => this.#api.worker("show info").then(() => null));
  }
}

/** `action` completes "HAProxy did not". */
export async function waitFor<Result>(
  action: string,
  limitMs: number,
  { clock, signal }: Lifetime,
  probe: () => Promise<Result | false | null>,
): Promise<Result> {
  for (let waitedMs = 0; waitedMs < limitMs; ) {
    signal.throwIfAborted();
    const start = clock.now();
    const result = await probe();
    if (result) return result;
    await sleep(clock, 20);
    waitedMs += Math.min(clock.now() - start, stepMsMax);
  }
  throw new ProxyError(`HAProxy did not ${action} within ${Math.round(limitMs / 1000)} s`, "proxy.stuck");
}
