/**
 * The leader's access to certificate records and their secrets. A secret is written before the record that names it, and pruned only
 * after a record without it is committed. Version numbers only grow, so a deposed leader cannot prune a secret that its successor wrote.
 */
import { utf8 } from "../../../../base/bytes.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import { rejected } from "../core/errors.ts";
import {
  certificateKeys,
  type NameRecord,
  nameRecordIn,
  type Records,
  type SecretName,
  type Stored,
  secretNames,
} from "../core/records.ts";
import type { CertificateModules } from "./ports.ts";

export type Leadership = Pick<Controller, "change" | "onRecords" | "cluster" | "signal">;

/** By key. Null deletes the record. */
type Changes = Readonly<Record<string, object | null>>;

/** Methods reject with ServiceError or KvError. */
export class CertificateStore {
  readonly records: () => Records;
  readonly signal: AbortSignal;
  readonly #leader: Leadership;
  readonly #secrets: CertificateModules["secrets"];
  readonly #writes = new SerialQueue();

  constructor(leader: Leadership, secrets: CertificateModules["secrets"]) {
    const { registry } = leader.cluster.catalog;
    this.records = () => registry.records;
    this.signal = leader.signal;
    this.#leader = leader;
    this.#secrets = secrets;
  }

  /** `decide` runs again if one of its records has changed meanwhile. False if it returned no change. */
  change(decide: (records: Records) => Changes): Promise<boolean> {
    return this.#leader.change((_cluster, write) => {
      for (const [key, value] of Object.entries(decide(this.records()))) write.record(key, value);
      return !write.isEmpty;
    });
  }

  /** Also prunes the secrets that the record no longer names. `decide` returns undefined for no change, and null to delete it. */
  async changeName(
    host: string,
    decide: (record: NameRecord) => NameRecord | null | undefined,
    others: (records: Records) => Changes = () => ({}),
  ): Promise<boolean> {
    let [before, after] = [] as (NameRecord | null | undefined)[];
    const isChanged = await this.change((records) => {
      before = nameRecordIn(records, host) ?? { format: 1, host };
      after = decide(before);
      return after === undefined ? {} : { ...others(records), [certificateKeys.name(host)]: after };
    });
    if (!isChanged) return false;
    await this.prune(secretNames.leaf(host), before?.issued, after?.issued);
    const [oldKey, newKey] = [before, after].map((each) => each?.order && { version: each.order.keyVersion });
    await this.prune(secretNames.orderKey(host), oldKey, newKey);
    return true;
  }

  /** Call it once the record that replaces `before` with `after` is committed. */
  async prune(
    name: SecretName,
    before: Pick<Stored, "version"> | undefined,
    after: Pick<Stored, "version" | "previous"> | undefined,
  ): Promise<void> {
    if (!before || before.version === after?.version) return;
    const version = after?.version ?? before.version + 1;
    await this.#secrets.prune({ name, version }, after?.previous ? [after.previous] : []);
  }

  /** One at a time, because all secrets share a counter and concurrent writes would conflict. */
  writeSecret(name: SecretName, text: string): Promise<number> {
    return this.#writes.run(() => this.#secrets.writeInternal(name, utf8.encode(text)));
  }

  hasSecret(name: SecretName, version: number): Promise<boolean> {
    return this.#secrets.has(name, version);
  }

  /** Null if it is gone, as after `agent init --new-ca`. */
  async readSecret(name: SecretName, version: number): Promise<string | null> {
    const exists = await this.hasSecret(name, version);
    return exists ? utf8.decode(await this.#secrets.readInternal(name, version)) : null;
  }

  /** A secret that a setting names. Rejects with IssueError if there is none. */
  async readUserSecret(name: string, flag: string): Promise<string> {
    const version = (await this.#secrets.currentVersions([name])).get(name);
    if (version) return utf8.decode(await this.#secrets.read(name, version));
    throw rejected(
      `the secret ${name} of ${flag} does not exist; create it with agent secret create ${name}`,
    );
  }
}
