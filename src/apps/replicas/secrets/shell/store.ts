/** Versioned, encrypted secrets in the store (docs/internals/format-trust.md). */

import { prefixEnd, utf8 } from "../../../../base/bytes.ts";
import type { Clock } from "../../../../base/ports.ts";
import type { RecordKey, RecordWrite } from "../../../../cluster/records/core/record.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { readRecord, recordOf, updateRecords, writerTo } from "../../../../cluster/records/update.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import type { Init, KeyValue, KvClient, RequestOp } from "../../../../store/state/kv.ts";
import { put } from "../../../../units/core/registry-writes.ts";
import type { SecretWrite } from "../../../deploy/services/core/secret-writes.ts";
import { hasProject, isWithinShare, projectOfSecret } from "../../../spec/model/grant.ts";
import { checkedSecretName, checkSecretSize, type SecretView, secretLimits } from "../core/model.ts";
import { decrypt, encrypt } from "./cipher.ts";

const namesPrefix = "/_argosy/secrets/names/";
const valuesPrefix = "/_argosy/secrets/values/";
/** Counts the versions of all secrets, so that a number never repeats. Every change compares and rewrites it. */
const counterRecord: RecordKey<number> = "/_argosy/secret-version";
const counterKey = utf8.encode(counterRecord);
const valuesPerBatch = 32;

const nameKey = (name: string): Buffer => utf8.encode(namesPrefix + name);
const labelOf = (name: string, version: number): string => `${name}/${version}`;
const valueKey = (name: string, version: number): Buffer =>
  utf8.encode(valuesPrefix + labelOf(name, version));
const viewOf = ({ value }: KeyValue): SecretView => JSON.parse(utf8.decode(value));

const labelOfStored = ({ key }: KeyValue): string => utf8.decode(key).slice(valuesPrefix.length);

function decryptWithAny(clusterKeys: readonly string[], stored: KeyValue): Buffer | null {
  return clusterKeys.map((key) => decrypt(key, labelOfStored(stored), stored.value)).find(Boolean) ?? null;
}

function under(prefix: string): { key: Uint8Array; range_end: Uint8Array } {
  return { key: utf8.encode(prefix), range_end: prefixEnd(utf8.encode(prefix)) };
}

type InternalName = `.${string}`;

/** What a change of one secret is based on. */
interface Before {
  readonly current: SecretView | null;
  readonly nextVersion: number;
  readonly clusterKey: string;
}

interface Change<Result> {
  readonly result: Result;
  readonly operations: Init<RequestOp>[];
}

export function secretsUnsupported(): ServiceError {
  return new ServiceError(
    "services.invalid",
    "secrets need a cluster created by agent init, because they are encrypted with its cluster key; so do mounted files with a relative path",
  );
}

/** The current cluster key, followed by the previous one while values may still be encrypted with that. The read is linearizable. */
export type ClusterKeys = () => Promise<readonly [string, ...string[]]>;

/** Methods reject with ServiceError or KvError. */
export class Secrets {
  readonly #clusterKeys: ClusterKeys | null;
  readonly #kv: KvClient;
  readonly #clock: Clock;

  constructor(
    options: { readonly clusterKeys: ClusterKeys | null },
    modules: { readonly kv: KvClient; readonly clock: Clock },
  ) {
    this.#clusterKeys = options.clusterKeys;
    this.#kv = modules.kv;
    this.#clock = modules.clock;
  }

  async list(): Promise<SecretView[]> {
    this.#requireKey();
    return (await this.#kv.range(under(namesPrefix))).kvs.map(viewOf);
  }

  /** Names without a secret are absent. An empty list needs no cluster key. */
  async currentVersions(names: readonly string[]): Promise<ReadonlyMap<string, number>> {
    if (names.length === 0) return new Map();
    const wanted = (await this.list()).filter(({ name }) => names.includes(name));
    return new Map(wanted.map(({ name, version }) => [name, version]));
  }

  async has(name: string, version: number): Promise<boolean> {
    return (await this.#kv.range({ key: valueKey(name, version), count_only: true })).count > 0;
  }

  async holds(name: string, version: number, value: Uint8Array): Promise<boolean> {
    return (await this.has(name, version)) && Buffer.compare(await this.#read(name, version), value) === 0;
  }

  async nextVersion(): Promise<number> {
    this.#requireKey();
    return ((await readRecord(this.#kv, counterRecord)).value ?? 0) + 1;
  }

  check(name: string, value: Uint8Array): void {
    checkedSecretName(name);
    checkSecretSize(value.length);
  }

  /** Stores a value that nothing refers to yet. Rejects with `services.conflict` if another change has taken its number. */
  stage({ name, version, value }: SecretWrite): Promise<void> {
    return updateRecords(writerTo(this.#kv, this.#clock), async (write) => {
      const counter = await readRecord(this.#kv, counterRecord);
      if (await this.has(name, version)) throw changedMeanwhile(name);
      // After the counter, as in `#change`.
      const [clusterKey] = await this.#requireKey()();
      const stored = {
        key: valueKey(name, version),
        value: encrypt(clusterKey, labelOf(name, version), value),
      };
      const highest = Math.max(counter.value ?? 0, version);
      write.guard(counter, [{ request_put: stored }, put(counterRecord, `${highest}`)]);
    });
  }

  async unstage({ name, version }: SecretWrite): Promise<void> {
    await this.#kv.deleteRange({ key: valueKey(name, version) });
  }

  /** Adds to `write` what makes these staged values the current ones. `grant` is that of a deployer that writes them. */
  async publish(staged: readonly SecretWrite[], write: RecordWrite, grant?: Grant): Promise<void> {
    const counter = await readRecord(this.#kv, counterRecord);
    const views = new Map((await this.list()).map((view) => [view.name, view]));
    const puts = staged.map(({ name, version, replaces }) => {
      const current = views.get(name);
      if ((current?.version ?? null) !== replaces) throw changedMeanwhile(name);
      if (!current) assertRoomForOneMore([...views.keys()], grant);
      views.set(name, this.#nextView(name, version, current, grant));
      return put(namesPrefix + name, JSON.stringify(views.get(name)));
    });
    write.guard(counter, [...puts, put(counterRecord, `${counter.value}`)]);
  }

  async read(name: string, version: number): Promise<Uint8Array> {
    return this.#read(checkedSecretName(name), version);
  }

  /** An internal secret is the agent's own. It is not listed, and its name is one that no route or replica can use. */
  readInternal(name: InternalName, version: number): Promise<Uint8Array> {
    return this.#read(name, version);
  }

  /** Returns the new version. Earlier ones stay until `prune` deletes them. */
  writeInternal(name: InternalName, value: Uint8Array): Promise<number> {
    return this.#change(name, ({ nextVersion: version, clusterKey }) => {
      const put = { key: valueKey(name, version), value: encrypt(clusterKey, labelOf(name, version), value) };
      return { result: version, operations: [{ request_put: put }] };
    });
  }

  /** A constant is an internal secret with one version, 0. Null if it has not been created. */
  async readConstant(name: InternalName): Promise<Uint8Array | null> {
    return (await this.has(name, 0)) ? this.#read(name, 0) : null;
  }

  /** Does nothing if it exists. It takes no number from the counter. */
  createConstant(name: InternalName, value: Uint8Array): Promise<void> {
    return updateRecords(writerTo(this.#kv, this.#clock), async (write) => {
      const counter = await readRecord(this.#kv, counterRecord);
      if (await this.has(name, 0)) return;
      // After the counter, as in `#change`.
      const [clusterKey] = await this.#requireKey()();
      const stored = { key: valueKey(name, 0), value: encrypt(clusterKey, labelOf(name, 0), value) };
      write.guard(counter, [{ request_put: stored }, put(counterRecord, `${counter.value ?? 0}`)]);
    });
  }

  async #read(name: string, version: number): Promise<Uint8Array> {
    const clusterKeys = this.#requireKey();
    const before = await clusterKeys();
    const [stored] = (await this.#kv.range({ key: valueKey(name, version) })).kvs;
    // A rotation may have encrypted the value again since the keys were read.
    const value = stored && (decryptWithAny(before, stored) ?? decryptWithAny(await clusterKeys(), stored));
    if (value) return value;
    const problem = stored ? "cannot be decrypted with this cluster's key" : "no longer exists";
    throw new ServiceError(
      "services.not-found",
      `version ${version} of the secret ${name} ${problem}; set the secret again, then run agent service restart NAME`,
    );
  }

  async create(name: string, value: Uint8Array, grant?: Grant): Promise<SecretView> {
    return this.#write(name, value, grant, async (current) => {
      if (current)
        throw conflict(`the secret ${name} already exists; change it with agent secret update ${name}`);
      const names = (await this.list()).map((each) => each.name);
      assertRoomForOneMore(names, grant);
    });
  }

  /** Earlier versions stay until `prune` deletes them. */
  update(name: string, value: Uint8Array, grant?: Grant): Promise<SecretView> {
    return this.#write(name, value, grant, async (current) => {
      if (!current) throw notFound(name);
    });
  }

  async remove(name: string): Promise<void> {
    return this.#change(checkedSecretName(name), ({ current }) => {
      if (!current) throw notFound(name);
      const ranges = [{ key: nameKey(name) }, under(`${valuesPrefix}${name}/`)];
      return { result: undefined, operations: ranges.map((range) => ({ request_delete_range: range })) };
    });
  }

  /** Deletes the versions before `version` that are not pinned. */
  async prune(
    { name, version }: Pick<SecretView, "name" | "version">,
    pinned: readonly number[],
  ): Promise<void> {
    const prefix = `${valuesPrefix}${name}/`;
    const { kvs } = await this.#kv.range({ ...under(prefix), keys_only: true });
    for (const { key } of kvs) {
      const stored = Number(utf8.decode(key).slice(prefix.length));
      if (stored < version && !pinned.includes(stored)) await this.#kv.deleteRange({ key });
    }
  }

  /** Encrypts all values with the current cluster key. It can be repeated, and can run on several servers at once. */
  async reencrypt(): Promise<void> {
    const [current, ...previous] = await this.#requireKey()();
    const exists = { key: counterKey, target: 0 /* VERSION */, result: 1 /* GREATER */, version: 0 };
    await this.#kv.txn({
      compare: [exists],
      success: [{ request_put: { key: counterKey, ignore_value: true } }],
      failure: [{ request_put: { key: counterKey, value: utf8.encode("0") } }],
    });
    const rewrite = async (stored: KeyValue): Promise<void> => {
      const { key, mod_revision } = stored;
      const value = decryptWithAny(previous, stored);
      if (value === null) return;
      await this.#kv.txn({
        compare: [{ key, target: 2 /* MOD */, result: 0 /* EQUAL */, mod_revision }],
        success: [{ request_put: { key, value: encrypt(current, labelOfStored(stored), value) } }],
      });
    };
    for (let range = under(valuesPrefix); ; ) {
      const { kvs, more } = await this.#kv.range({ ...range, limit: valuesPerBatch });
      await Promise.all(kvs.map(rewrite));
      if (!more) return;
      range = { ...range, key: Buffer.concat([kvs.at(-1)!.key, Buffer.of(0)]) };
    }
  }

  async #write(
    name: string,
    value: Uint8Array,
    grant: Grant | undefined,
    check: (current: SecretView | null) => Promise<void>,
  ): Promise<SecretView> {
    return this.#change(checkedSecretName(name), async (before) => {
      const { current, nextVersion: version } = before;
      checkSecretSize(value.length);
      await check(current);
      const view = this.#nextView(name, version, current, grant);
      const puts = [
        { key: nameKey(name), value: utf8.encode(JSON.stringify(view)) },
        { key: valueKey(name, version), value: encrypt(before.clusterKey, labelOf(name, version), value) },
      ];
      return { result: view, operations: puts.map((put) => ({ request_put: put })) };
    });
  }

  #nextView(
    name: string,
    version: number,
    current: SecretView | null | undefined,
    grant?: Grant,
  ): SecretView {
    const updatedAt = Math.round(this.#clock.wallMs());
    const createdAt = current?.createdAt ?? updatedAt;
    return { name, version, createdAt, updatedAt, ...(grant && { byDeployer: true }) };
  }

  /** `plan` runs again if another change came first. */
  async #change<Result>(
    name: string,
    plan: (before: Before) => Change<Result> | Promise<Change<Result>>,
  ): Promise<Result> {
    this.#requireKey();
    const reads = [{ key: counterKey }, { key: nameKey(name) }];
    return updateRecords(writerTo(this.#kv, this.#clock), async (write) => {
      const { responses } = await this.#kv.txn({ success: reads.map((read) => ({ request_range: read })) });
      const [stored, current] = responses.map(({ response_range }) => response_range?.kvs[0]);
      const counter = recordOf(counterRecord, stored);
      const nextVersion = (counter.value ?? 0) + 1;
      // After the counter, so that a write with the previous key cannot succeed once `reencrypt` has started.
      const [clusterKey] = await this.#requireKey()();
      const { result, operations } = await plan({
        current: current ? viewOf(current) : null,
        nextVersion,
        clusterKey,
      });
      write.guard(counter, [...operations, put(counterRecord, `${nextVersion}`)]);
      return result;
    });
  }

  #requireKey(): ClusterKeys {
    if (this.#clusterKeys === null) throw secretsUnsupported();
    return this.#clusterKeys;
  }
}

function assertRoomForOneMore(names: readonly string[], grant: Grant | undefined): void {
  const all = names.length;
  const own = grant && names.filter((name) => hasProject(grant, projectOfSecret(name))).length;
  if (own !== undefined && !isWithinShare({ own, all, limit: secretLimits.secrets }))
    throw conflict(
      `these credentials have ${own} secrets, which is their share of the cluster's limit; remove some with agent secret remove NAME`,
    );
  if (all >= secretLimits.secrets)
    throw conflict(`there are already ${all} secrets; remove some with agent secret remove NAME`);
}

function changedMeanwhile(name: string): ServiceError {
  return conflict(`another command changed the secret ${name} during the deploy; deploy again`);
}

function notFound(name: string): ServiceError {
  return new ServiceError("services.not-found", `there is no secret named ${name}; see agent secret list`);
}
