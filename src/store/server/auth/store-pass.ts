/**
 * How any agent proves to others over HTTP that it belongs to the cluster while auth is on: it shows a secret whose digest it has written to the store,
 * where only those may write who may place units anyway. So an agent without a raft member, beside our servers or beside an etcd of others, needs no
 * rights but those that its units need. Servers have another pass, for which nothing is written (agent-pass.ts).
 */
import { createHash, randomBytes } from "node:crypto";
import { agentTokenKey, registryPrefix } from "../../../base/agent-keys.ts";
import { backoffMs } from "../../../base/backoff.ts";
import { utf8 } from "../../../base/bytes.ts";
import { Instant } from "../../../base/ids.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { lacksRights, storeFailure, storeProblem } from "../../client/store-problem.ts";
import type { KvClient } from "../../state/kv.ts";

const scheme = "Machine ";
/** A pass that is refused soon after it was written is refused for another reason. */
const againMs = 30_000;
/**
 * After the first failure; each further one doubles it. A store between two leaders must not cost a machine its units, which it does when
 * that cannot report for as long as `--agent-ttl`.
 */
const retryMs = { first: 500, max: againMs } as const;
/** What was written ends by itself, so that an agent whose user was taken away, or whose machine is gone, does not stay one of us for ever. */
const passSeconds = 24 * 3_600;
/** It is written anew long before: a store that is full for some hours takes no writes, and must not cost units their machines. */
const refreshMs = 6 * 3_600_000;

export interface StorePassModules {
  readonly kv: Pick<KvClient, "leaseGrant" | "put">;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class StorePass {
  readonly #machineId: string;
  readonly #modules: StorePassModules;
  readonly #secret = randomBytes(32).toString("base64url");
  #triedAt: Instant | null = null;
  /** Another try is of no use before. */
  #againAt = Instant(Number.NEGATIVE_INFINITY);
  #failures = 0;
  #renewal: Promise<boolean> | null = null;
  #written = false;
  #problem: string | null = null;

  constructor({ machineId }: { readonly machineId: string }, modules: StorePassModules) {
    this.#machineId = machineId;
    this.#modules = modules;
  }

  /** Set while the store does not let this agent write its token, without which it cannot report as a machine. */
  get problem(): string | null {
    return this.#problem;
  }

  /** For the Authorization header; undefined until somebody has asked for it. */
  header(): string | undefined {
    if (this.#written && this.#modules.clock.now() >= this.#triedAt! + refreshMs) void this.renew();
    return this.#written ? `${scheme}${this.#machineId} ${this.#secret}` : undefined;
  }

  /** Stores the token, and resolves with true if a rejected request is worth repeating. Concurrent calls share one attempt. */
  renew(): Promise<boolean> {
    this.#renewal ??= this.#store().finally(() => {
      this.#renewal = null;
    });
    return this.#renewal;
  }

  async #store(): Promise<boolean> {
    const { kv, clock, logger } = this.#modules;
    const now = clock.now();
    if (now < this.#againAt) return false;
    this.#triedAt = now;
    this.#againAt = Instant(now + againMs);
    const key = agentTokenKey(this.#machineId);
    try {
      const { ID: lease } = await kv.leaseGrant({ TTL: passSeconds });
      await kv.put({ key: utf8.encode(key), value: utf8.encode(digestOf(this.#secret)), lease });
      this.#written = true;
      this.#failures = 0;
      this.#problem = null;
      return true;
    } catch (error) {
      this.#againAt = Instant(clock.now() + backoffMs(retryMs, ++this.#failures));
      this.#problem = lacksRights(error) ? storeFailure(error, registryPrefix) : null;
      logger.warn(
        { key, problem: storeProblem(error, registryPrefix) },
        "failed to obtain the agent token; cannot authenticate to other agents",
      );
      return false;
    }
  }
}

/** Digests that were found in the store; they are looked for again after a while. */
const knownMax = 10_000;
const knownMs = 60_000;

/** Judges the passes of others. */
export class StorePassCheck {
  readonly #modules: { readonly kv: Pick<KvClient, "range">; readonly clock: Clock };
  readonly #known = new Map<string, Instant>();

  constructor(modules: { readonly kv: Pick<KvClient, "range">; readonly clock: Clock }) {
    this.#modules = modules;
  }

  /** Rejects with KvError while the store does not answer. */
  async accepts(authorization: string): Promise<boolean> {
    const [, machineId, secret] = /^Machine (\S{1,64}) (\S{43})$/.exec(authorization) ?? [];
    if (machineId === undefined || secret === undefined) return false;
    const { kv, clock } = this.#modules;
    const digest = digestOf(secret);
    const name = `${machineId} ${digest}`;
    if (clock.now() < (this.#known.get(name) ?? Number.NEGATIVE_INFINITY)) return true;
    this.#known.delete(name);
    const { kvs } = await kv.range({ key: utf8.encode(agentTokenKey(machineId)) });
    if (kvs[0] === undefined || utf8.decode(kvs[0].value) !== digest) return false;
    if (this.#known.size >= knownMax) this.#known.delete(this.#known.keys().next().value!);
    this.#known.set(name, Instant(clock.now() + knownMs));
    return true;
  }
}

function digestOf(secret: string): string {
  return createHash("sha256").update(secret).digest("hex");
}
