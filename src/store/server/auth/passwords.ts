/**
 * Passwords (etcd.md 9.3): hashed and verified by bcrypt in another thread. A password that was found right is remembered, so
 * that clients which authenticate often do not cost a bcrypt each: as an HMAC, under a key that only this process has, over the
 * user, the stored hash and the password. A changed password has another stored hash and is not found. A wrong one is never
 * remembered and always costs a bcrypt; checks wait in a fair queue, so a flood delays mostly its own sender.
 */
import { createHmac, randomBytes } from "node:crypto";
import type { CancelSignal } from "../../../base/cancel.ts";
import { AgentError } from "../../../base/errors.ts";
import { KvError } from "../../state/errors.ts";
import { FairQueue } from "./fair-queue.ts";

/** What does the work (server/auth/password). Rejects with AgentError codes `password.*`. */
export interface PasswordHasher {
  hash(password: string, cost: number): Promise<string>;
  verify(password: string, hash: string): Promise<boolean>;
}

/** Where a login comes from. */
export interface LoginSource {
  readonly address?: string | undefined;
  /** A login that was canceled while it waited costs no bcrypt. */
  readonly signal?: CancelSignal | undefined;
}

/** Called once: with true when its turn has come, with false if the queue was full. */
type Waiter = (admitted: boolean) => void;

/** Checks that may wait; one takes about 80 ms at cost 10. */
const waitingMax = 1000;
/** Right passwords that are remembered. */
const rememberedMax = 1000;
/** What bcrypt looks at; a longer password would silently count as its first 72 bytes. */
const passwordBytesMax = 72;
/** The form of a bcrypt text: version, cost, 22 characters of salt and 31 of hash. */
const bcryptText = /^\$2[abxy]\$(\d\d)\$[./A-Za-z0-9]{53}$/;
/** A hash that a client hands in may cost this much at most: each check of it holds the thread for 2^cost rounds. */
const givenCostMax = 16;

export class Passwords {
  readonly #cost: number;
  readonly #hasher: PasswordHasher;
  readonly #key: Buffer = randomBytes(32);
  readonly #remembered = new Set<string>();
  readonly #waiting = new FairQueue<Waiter>(waitingMax);
  #isWorking = false;
  /** For users that do not exist, who cost what the others cost, from the first time on: the hash of no password. */
  readonly #nobody: string;

  constructor(options: { cost: number }, modules: { hasher: PasswordHasher }) {
    this.#cost = options.cost;
    this.#hasher = modules.hasher;
    const cost = String(options.cost).padStart(2, "0");
    this.#nobody = `$2b$${cost}$${randomBytes(27).toString("hex").slice(0, 53)}`;
  }

  /** The form that requests and the log carry: base64 of the bcrypt text (etcd.md 9.12). Throws KvError. */
  async hashed(password: string): Promise<string> {
    if (Buffer.byteLength(password) > passwordBytesMax) {
      throw new KvError("kv.unknown", `password is longer than ${passwordBytesMax} bytes`);
    }
    const text = await this.#work(["new passwords", "", ""], () => this.#hasher.hash(password, this.#cost));
    return Buffer.from(text, "latin1").toString("base64");
  }

  /** Checks a hash that a client made itself. Throws KvError `auth.invalid-management`. */
  given(hashed: string): string {
    const [, cost] = bcryptText.exec(Buffer.from(hashed, "base64").toString("latin1")) ?? [];
    if (cost === undefined || Number(cost) < 4 || Number(cost) > Math.max(givenCostMax, this.#cost)) {
      throw new KvError("auth.invalid-management");
    }
    return hashed;
  }

  /** Whether the password is the one of `hash`, the stored text of this user; null: there is no such user. */
  async verify(
    user: string,
    password: string,
    hash: string | null,
    source: LoginSource = {},
  ): Promise<boolean> {
    const mark = this.#mark(user, password, hash ?? this.#nobody);
    if (this.#remembered.delete(mark)) {
      this.#remembered.add(mark);
      return true;
    }
    // Unknown users share one turn, or a sender could multiply its share by inventing names.
    const path = [source.address ?? "", hash === null ? "" : user, mark];
    return this.#work(path, async () => {
      if (source.signal?.aborted) throw new KvError("kv.canceled");
      if (this.#remembered.has(mark)) return true;
      const right = await this.#hasher.verify(password, hash ?? this.#nobody);
      if (!right || hash === null) return false;
      if (this.#remembered.size >= rememberedMax) {
        this.#remembered.delete(this.#remembered.keys().next().value!);
      }
      this.#remembered.add(mark);
      return true;
    });
  }

  #mark(user: string, password: string, hash: string): string {
    // As JSON, so that no two triples have the same text.
    return createHmac("sha256", this.#key)
      .update(JSON.stringify([user, hash, password]))
      .digest("base64");
  }

  /** Runs `job` in its turn, one at a time. */
  async #work<Value>(path: readonly string[], job: () => Promise<Value>): Promise<Value> {
    if (this.#isWorking) {
      const admitted = await new Promise<boolean>((waiter) => this.#waiting.add(path, waiter)?.(false));
      if (!admitted) throw new KvError("kv.too-many-requests");
    }
    this.#isWorking = true;
    try {
      return await job();
    } catch (error) {
      if (!(error instanceof AgentError) || error instanceof KvError) throw error;
      if (error.code === "password.busy")
        throw new KvError("kv.too-many-requests", undefined, { cause: error });
      if (error.code === "password.stopped") throw new KvError("kv.stopped", undefined, { cause: error });
      throw new KvError("auth.failed", undefined, { cause: error });
    } finally {
      const next = this.#waiting.take();
      this.#isWorking = next !== undefined;
      next?.(true);
    }
  }
}
