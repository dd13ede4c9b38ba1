/** Connects secrets to the store and the cluster's security. */

import type { AgentContext } from "../../../cluster/context.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import { serviceCommands } from "../../deploy/services/api/commands.ts";
import type { AppsContext } from "../runtime/open.ts";
import { secretRoutes } from "./routes.ts";
import { collectSecrets, deliverSecret, deliveryPath, type SecretRequest } from "./shell/delivery.ts";
import type { SecretUsers } from "./shell/ports.ts";
import { Secrets } from "./shell/store.ts";
import { StoredValuesKey } from "./shell/values-key.ts";

interface Opened {
  readonly secrets: Secrets;
  /** Only the servers of a cluster with a cluster key have one. */
  readonly valuesKey: StoredValuesKey | undefined;
  /** The values for a replica of this host, by the name of the secret. Rejects with AgentError. */
  fetchSecrets(unit: string): Promise<ReadonlyMap<string, Uint8Array>>;
}

export function openSecrets({ machineId, kv, security, clock }: AgentContext): Opened {
  const clusterKey = security?.clusterKey ?? null;
  const secrets = new Secrets({ clusterKeys: clusterKey && (() => clusterKey.keys()) }, { kv, clock });
  clusterKey?.onRotation(() => secrets.reencrypt());
  const valuesKey = clusterKey ? new StoredValuesKey(secrets) : undefined;
  const fetchOne = async (request: SecretRequest): Promise<Uint8Array> => {
    if (security === null || clusterKey !== null)
      return deliverSecret(request, machineId, { kv, secrets, valuesKey });
    return Buffer.from((await security.callLeader<{ value: string }>(deliveryPath(request))).value, "base64");
  };
  return { secrets, valuesKey, fetchSecrets: (unit) => collectSecrets(unit, kv, fetchOne) };
}

export function serveSecrets(context: AppsContext & Opened): void {
  const { kv, security, secrets, valuesKey, services, serve } = context;
  const users: SecretUsers = {
    usersOf: (secret) => services.send(serviceCommands.usersOfSecret, { body: { secret } }),
    roll: async (secret) => (await services.send(serviceCommands.rollSecret, { body: { secret } })).changes,
  };
  serve(
    serveRoutes(secretRoutes, {
      kv,
      secrets,
      valuesKey,
      users,
      checkGrant: (secret, grant) => services.send(serviceCommands.checkSecret, { body: { secret }, grant }),
      machineOf: security?.machineOf ?? (async () => null),
    }),
  );
}
