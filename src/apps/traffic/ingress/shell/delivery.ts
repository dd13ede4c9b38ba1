/** Gives a proxy the keys of its certificates and the users of its routes, and no other secret. */

import { ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { CallLeader } from "../../../../cluster/trust/security.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import type { Secrets } from "../../../replicas/secrets/shell/store.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { ingressSettingsIn } from "../../../spec/model/ingress.ts";
import { isServedSecret } from "../../certificates/core/served.ts";
import type { SecretRef } from "../core/state.ts";
import { type RouteTable, runsProxy } from "../core/table.ts";

const refsMax = 100;
const responseBytesMax = 2 ** 20;

export interface DeliveryRequest {
  /** Of the registry from which the caller knows the secrets. */
  readonly revision: number;
  readonly secrets: readonly SecretRef[];
}

/** Throws `services.invalid`. */
export function readDeliveryRequest(json: unknown): DeliveryRequest {
  const { revision, secrets } = (json ?? {}) as Partial<DeliveryRequest>;
  const isRef = (ref: SecretRef | null): boolean =>
    typeof ref?.name === "string" && Number.isSafeInteger(ref.version);
  if (
    Number.isSafeInteger(revision) &&
    Array.isArray(secrets) &&
    secrets.length <= refsMax &&
    secrets.every(isRef)
  )
    return { revision: revision!, secrets };
  throw new ServiceError(
    "services.invalid",
    `"revision" and a list of at most ${refsMax} "secrets" are required`,
  );
}

/** Only the leader knows the hosts' metadata. Throws ServiceError. */
export function assertRunsProxy(machineId: string | null, cluster: Cluster | null): void {
  const machine = cluster?.table.machines.get(machineId ?? "")?.report.machine;
  if (machineId !== null && !(cluster && machine))
    throw unavailable("the leader has not heard from the calling host yet");
  const settings = cluster && ingressSettingsIn(cluster.catalog.registry.records);
  if (!machine || !settings || !runsProxy(settings, cluster.catalog.registry.metadataOf(machine)))
    throw new ServiceError("services.forbidden", "only a host that runs the proxy may read its secrets");
}

/** Null for a secret that is not in use, or no longer exists. Rejects with AgentError. */
export function readProxySecrets(
  refs: readonly SecretRef[],
  { registry, table, secrets }: { registry: Registry; table: RouteTable; secrets: Secrets },
): Promise<(Uint8Array | null)[]> {
  const read = async (ref: SecretRef): Promise<Uint8Array | null> => {
    if (isServedSecret(registry.records, ref))
      return secrets.readInternal(ref.name as `.${string}`, ref.version);
    return table.usesSecret(ref) ? secrets.read(ref.name, ref.version) : null;
  };
  const orNull = (error: unknown): null => {
    if (error instanceof ServiceError && error.detail.code === "services.not-found") return null;
    throw error;
  };
  return Promise.all(refs.map((ref) => read(ref).catch(orNull)));
}

/** In base64, as many of the first values as fit in a response. */
export function encodedForHost(values: readonly (Uint8Array | null)[]): (string | null)[] {
  let bytes = 0;
  return values
    .filter((value, index) => {
      bytes += value?.length ?? 0;
      return index === 0 || bytes <= responseBytesMax;
    })
    .map((value) => value && Buffer.from(value).toString("base64"));
}

/** A worker's side. Rejects with AgentError. */
export async function fetchFromLeader(
  { revision, secrets }: DeliveryRequest,
  callLeader: CallLeader,
): Promise<(Uint8Array | null)[]> {
  const { values } = await callLeader<{ values: (string | null)[] }>("/self/proxy-secrets", {
    revision,
    secrets,
  });
  const rest = secrets.slice(values.length);
  return [
    ...values.map((value) => (value === null ? null : Buffer.from(value, "base64"))),
    ...(rest.length > 0 ? await fetchFromLeader({ revision, secrets: rest }, callLeader) : []),
  ];
}
