/** Gives a host the secrets of a replica that is assigned to it. */
import type { KvClient } from "../../../store/kv.ts";
import { UnitStore } from "../../../units/shell/unit-store.ts";
import { ServiceError } from "../../spec/errors.ts";
import { filesSecret } from "../../spec/names.ts";
import { secretsOf, settingsOf } from "../../spec/replica-unit.ts";
import type { Secrets } from "./store.ts";

export interface SecretRequest {
  readonly unit: string;
  readonly name: string;
  readonly version: number;
}

/** Reads the assignment with a linearizable read, because the caller's copy of the registry may be ahead of this server's. */
export async function deliverSecret(
  { unit, name, version }: SecretRequest,
  machineId: string | null,
  { kv, secrets }: { readonly kv: KvClient; readonly secrets: Secrets },
): Promise<Uint8Array> {
  const stored = await new UnitStore({ kv }).read(unit);
  if (machineId === null || stored?.seen.target !== machineId)
    throw new ServiceError("services.not-found", `${unit} is not assigned to the calling host`);
  const settings = settingsOf(stored.content.options);
  if (!settings || !secretsOf(settings).some((use) => use.name === name && use.version === version))
    throw new ServiceError(
      "services.not-found",
      `${unit} does not use version ${version} of the secret ${name}`,
    );
  const files = filesSecret(settings.service);
  return name === files ? secrets.readInternal(files, version) : secrets.read(name, version);
}

/** The values of a replica's secrets by name, and its stored files by mount point. */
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
