/** Connects StoreAccess= to the replicas, the leader and the cluster's security. */

import { unavailable } from "../../../cluster/records/core/service-error.ts";
import { TrustError } from "../../../cluster/trust/core/errors.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import type { AppsContext } from "../runtime/open.ts";
import { CredentialFiles } from "./host/credential-files.ts";
import { storeAccessRoutes } from "./routes.ts";
import type { StoreAccessLeader, StoreCredentials } from "./shell/leader.ts";

export function openStoreAccess(context: AppsContext): void {
  const { machineId, kv, security, services, units, runtime, scope, clock } = context;
  if (security === null) {
    runtime.storeAccess.provide({
      prepare: () => Promise.reject(unavailable("StoreAccess= requires a cluster created by agent init")),
    });
    return;
  }
  const logger = context.logger.child({ module: "store-access" });
  const accounts = security.serviceAccounts;
  const leader =
    accounts &&
    services.addTask({
      name: "store-access",
      isNeededAtStart: async () => (await accounts.list()).length > 0,
      async open(controller) {
        const { StoreAccessLeader } = await import("./shell/leader.ts");
        return new StoreAccessLeader(controller, { accounts, kv, view: units.view, clock, logger });
      },
    });
  const issue: StoreAccessLeader["issue"] = async (...request) => {
    const local = await leader?.local();
    if (!local) throw new TrustError("trust.unavailable", "this server is not the leader");
    return local.issue(...request);
  };
  context.serve(serveRoutes(storeAccessRoutes, { issue, machineOf: security.machineOf, logger }));

  const fetch = (unit: string, publicKey: string): Promise<StoreCredentials> =>
    security.callLeader(`/self/store-access/${encodeURIComponent(unit)}`, { publicKey }, () =>
      issue(unit, machineId, publicKey),
    );
  const closed = new AbortController();
  scope.defer(() => closed.abort());
  const files = new CredentialFiles(runtime, { fetch, signal: closed.signal, clock, logger });
  runtime.storeAccess.provide(files);
  security.link.onRenewal((state) => files.renewFor(state));
}
