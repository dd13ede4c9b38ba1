/** Reads and changes the records of core/records.ts in the store of this server. */

import { prefixEnd, utf8 } from "../../../base/bytes.ts";
import type { Clock } from "../../../base/ports.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import type { Member } from "../../../store/server/kv/member.ts";
import { KvError } from "../../../store/state/kv.ts";
import type { RequestOp } from "../../../store/state/wire/messages.ts";
import type { Init } from "../../../store/state/wire/protobuf.ts";
import { put, remove } from "../../../units/core/registry-writes.ts";
import type { RecordWrite, Versioned } from "../../records/core/record.ts";
import {
  type Consistency,
  type RecordWriter,
  recordOf,
  updateRecords,
  writerTo,
} from "../../records/update.ts";
import { TrustError } from "../core/errors.ts";
import { type AuthorityRecord, type RecordKinds, type TrustState, trustPrefix } from "../core/records.ts";

/** A record to write, or with null to delete. */
export type Change =
  | {
      [Kind in keyof RecordKinds]: readonly [kind: Kind, key: string, value: RecordKinds[Kind] | null];
    }[keyof RecordKinds]
  | readonly [kind: "ca", key: "current", value: AuthorityRecord];

const keyOf = (kind: string, key: string): Buffer => utf8.encode(`${trustPrefix}${kind}/${key}`);
const all = { key: utf8.encode(trustPrefix), range_end: prefixEnd(utf8.encode(trustPrefix)) };
/** Every change rewrites this key and compares it, so changes made through different servers are serialized. */
const versionKey = `${trustPrefix}version`;

type Kv = Pick<Member, "range" | "put" | "deleteRange" | "txn" | "txnOverQuota">;

export class RecordStore {
  readonly #kv: Kv;
  readonly #clock: Clock;
  readonly #queue = new SerialQueue();

  constructor(modules: { readonly kv: Kv }, clock: Clock) {
    this.#clock = clock;
    this.#kv = modules.kv;
  }

  async get<Kind extends keyof RecordKinds>(
    kind: Kind,
    key: string,
    consistency: Consistency,
  ): Promise<RecordKinds[Kind] | undefined> {
    return this.#get(keyOf(kind, key), consistency);
  }

  async list<Kind extends keyof RecordKinds>(
    kind: Kind,
    consistency: Consistency,
  ): Promise<RecordKinds[Kind][]> {
    const key = keyOf(kind, "");
    const { kvs } = await this.#kv.range({
      key,
      range_end: prefixEnd(key),
      serializable: consistency === "local",
    });
    return kvs.map(({ value }) => JSON.parse(utf8.decode(value)));
  }

  /** Undefined only in a store that has never been secured, or on a server that is still catching up. */
  findAuthority(consistency: Consistency): Promise<AuthorityRecord | undefined> {
    return this.#get(keyOf("ca", "current"), consistency);
  }

  async authority(consistency: Consistency): Promise<AuthorityRecord> {
    return (await this.findAuthority(consistency)) ?? notLoaded();
  }

  async state(consistency: Consistency): Promise<TrustState> {
    return (await this.#read(consistency)).state;
  }

  /** Applies the changes that `plan` derives from the current state, atomically. `plan` runs again if the state changed meanwhile. */
  change(plan: (state: TrustState) => readonly Change[]): Promise<void> {
    let planned: { readonly changes: readonly Change[]; readonly state: TrustState };
    const writer: RecordWriter = {
      ...writerTo(this.#kv, this.#clock),
      commit: (write) => this.#commit(write, planned.changes),
      notWritten: () =>
        new TrustError(
          "trust.unavailable",
          "too many concurrent changes to hosts, tokens or credentials; try again",
        ),
    };
    return this.#queue.run(() =>
      updateRecords(writer, async (write) => {
        const { state, version } = await this.#read("linearizable");
        planned = { state, changes: plan(state) };
        if (planned.changes.length > 0) write.guard(version, planned.changes.map(operationOf));
      }),
    );
  }

  /** Replaces all records with a new CA. */
  async reset(authority: AuthorityRecord): Promise<void> {
    await this.#kv.deleteRange(all);
    await this.#kv.put({ key: keyOf("ca", "current"), value: utf8.encode(JSON.stringify(authority)) });
  }

  async #commit(write: RecordWrite, changes: readonly Change[]): Promise<boolean> {
    const { compare, success: operations } = write.transaction;
    const request = { compare, success: [...operations, put(versionKey, "")] };
    try {
      return (await this.#kv.txn(request)).succeeded;
    } catch (error) {
      // Any application can fill the store, and that must not prevent a revocation or a rotation.
      const isRevoking = changes.some(
        ([kind, , record]) => record === null || kind === "ca" || record.id === null,
      );
      if (!(isRevoking && error instanceof KvError && error.code === "kv.no-space")) throw error;
    }
    return (await this.#kv.txnOverQuota(request)).succeeded;
  }

  async #get<Value>(key: Uint8Array, consistency: Consistency): Promise<Value | undefined> {
    const { kvs } = await this.#kv.range({ key, serializable: consistency === "local" });
    return kvs[0] && JSON.parse(utf8.decode(kvs[0].value));
  }

  async #read(consistency: Consistency): Promise<{ state: TrustState; version: Versioned<unknown> }> {
    const { kvs } = await this.#kv.range({ ...all, serializable: consistency === "local" });
    const byKind = Map.groupBy(kvs, ({ key }) => utf8.decode(key).slice(trustPrefix.length).split("/")[0]);
    const list = <Value>(kind: string): Value[] =>
      (byKind.get(kind) ?? []).map(({ value }) => JSON.parse(utf8.decode(value)));
    const state: TrustState = {
      authority: list<AuthorityRecord>("ca")[0] ?? notLoaded(),
      hosts: list("hosts"),
      credentials: list("credentials"),
      services: list("services"),
      tokens: list("tokens"),
      revoked: list("revoked"),
    };
    // The CA's record states the format of all.
    const { isNewer } = recordOf(versionKey, byKind.get("ca")?.[0]);
    return { state, version: { ...recordOf(versionKey, byKind.get("version")?.[0]), isNewer } };
  }
}

function operationOf([kind, name, record]: Change): Init<RequestOp> {
  const key = utf8.decode(keyOf(kind, name));
  return record === null ? remove(key) : put(key, JSON.stringify(record));
}

function notLoaded(): never {
  throw new TrustError(
    "trust.unavailable",
    "this server has not received the cluster's data yet; try again shortly",
  );
}
