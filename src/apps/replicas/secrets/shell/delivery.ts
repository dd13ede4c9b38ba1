/** Gives a host the secrets of a replica that is assigned to it. */
import { utf8 } from "../../../../base/bytes.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { readRecord } from "../../../../cluster/records/update.ts";
import type { KvClient } from "../../../../store/state/kv.ts";
import { UnitStore } from "../../../../units/shell/unit-store.ts";
import { recordKeys, storeKey, type Version } from "../../../rollout/controller/core/records.ts";
import { noCipher, openedVersion } from "../../../rollout/controller/core/sealed-values.ts";
import type { ValuesKey } from "../../../rollout/controller/shell/controller.ts";
import { filesSecret, valuesSecret } from "../../../spec/model/names.ts";
import { privateValuesOf } from "../../../spec/model/private-values.ts";
import { secretsOf, settingsOf } from "../../../spec/model/replica-unit.ts";
import type { Secrets } from "./store.ts";

export interface SecretRequest {
  readonly unit: string;
  readonly name: string;
  readonly version: number;
}

export interface DeliveryModules {
  readonly kv: KvClient;
  readonly secrets: Secrets;
  /** Absent in a cluster without a cluster key. */
  readonly valuesKey?: ValuesKey | undefined;
}

/** Reads the assignment with a linearizable read, because the caller's copy of the registry may be ahead of this server's. */
export async function deliverSecret(
  { unit, name, version }: SecretRequest,
  machineId: string | null,
  modules: DeliveryModules,
): Promise<Uint8Array> {
  const { kv, secrets } = modules;
  const stored = await new UnitStore({ kv }).read(unit);
  if (machineId === null || stored?.seen.target !== machineId)
    throw new ServiceError("services.not-found", `${unit} is not assigned to the calling host`);
  const settings = settingsOf(stored.content.options);
  if (!settings || !secretsOf(settings).some((use) => use.name === name && use.version === version))
    throw new ServiceError(
      "services.not-found",
      `${unit} does not use version ${version} of the secret ${name}`,
    );
  if (name === valuesSecret) return readPrivateValues(settings.service, version, modules);
  const files = filesSecret(settings.service);
  return name === files ? secrets.readInternal(files, version) : secrets.read(name, version);
}

async function readPrivateValues(
  service: string,
  number: number,
  { kv, valuesKey }: DeliveryModules,
): Promise<Uint8Array> {
  const { value } = await readRecord<Version>(kv, storeKey(recordKeys.version(service, number)));
  if (value?.sealedValues !== undefined) await valuesKey?.load();
  const version = value && openedVersion(value, valuesKey ?? noCipher);
  if (version && version.sealedValues === undefined)
    return utf8.encode(JSON.stringify(privateValuesOf(version.spec)));
  const problem = version ? "were encrypted with another key" : "no longer exist";
  throw new ServiceError(
    "services.not-found",
    `the variables and commands of version ${number} of ${service} ${problem}; deploy it again from its files`,
  );
}

/** The values of a replica's secrets by name, its stored files by mount point, and its private values. */
export async function collectSecrets(
  unit: string,
  kv: KvClient,
  fetch: (request: SecretRequest) => Promise<Uint8Array>,
): Promise<ReadonlyMap<string, Uint8Array>> {
  const stored = await new UnitStore({ kv }).read(unit);
  if (stored === null) throw new ServiceError("services.not-found", `${unit} no longer exists`);
  const values = new Map<string, Uint8Array>();
  const settings = settingsOf(stored.content.options);
  for (const { key, name, version } of settings ? secretsOf(settings) : [])
    if (!values.has(key)) values.set(key, await fetch({ unit, name, version }));
  return values;
}

/** Below /argosy/v1. */
export function deliveryPath({ unit, name, version }: SecretRequest): string {
  return `/self/secrets/${[unit, name, version].map(encodeURIComponent).join("/")}`;
}
