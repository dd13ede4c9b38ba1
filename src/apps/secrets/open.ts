/** Connects secrets to the store and the cluster's security. */
import {
  collectSecrets,
  deliverSecret,
  deliveryPath,
  type SecretRequest,
} from "./shell/delivery.ts";
import { Secrets, secretsUnsupported } from "./shell/store.ts";
import type { Clock } from "../../base/ports.ts";
import type { KvClient } from "../../store/kv.ts";
import type { Security } from "../../trust/security.ts";

export interface SecretsOfAgent {
  readonly secrets: Secrets;
  /** The values for a replica of this host, by the name of the secret. Rejects with AgentError. */
  fetchSecrets(unit: string): Promise<ReadonlyMap<string, Uint8Array>>;
  readonly machineOf: Security["machineOf"];
}

export function openSecrets(
  { machineId }: { readonly machineId: string },
  {
    kv,
    security,
    clock,
  }: { readonly kv: KvClient; readonly security: Security | null; readonly clock: Clock },
): SecretsOfAgent {
  const clusterKey = security?.clusterKey ?? null;
  const secrets = new Secrets({ clusterKeys: clusterKey && (() => clusterKey.keys()) }, { kv, clock });
  clusterKey?.onRotation(() => secrets.reencrypt());
  const fetchOne = async (request: SecretRequest): Promise<Uint8Array> => {
    if (security === null) throw secretsUnsupported();
    if (security.clusterKey !== null) return deliverSecret(request, machineId, { kv, secrets });
    return Buffer.from((await security.callLeader<{ value: string }>(deliveryPath(request))).value, "base64");
  };
  return {
    secrets,
    fetchSecrets: (unit) => collectSecrets(unit, kv, fetchOne),
    machineOf: security?.machineOf ?? (async () => null),
  };
}
