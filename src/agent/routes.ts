/** All declared routes of the client port. */

import { type AccessOf, gatewayUsers, nobody } from "../api/core/access.ts";
import { callerRoutes, dashboardRoutes } from "../api/dashboard.ts";
import { documentRoutes } from "../api/openapi/route.ts";
import { monitoringRoutes } from "../api/ops/routes.ts";
import { accessTable, type SignatureOf } from "../api/route.ts";
import { alertRoutes } from "../apps/alerts/api/routes.ts";
import { backupHostRoutes } from "../apps/backup/api/host-routes.ts";
import { backupRoutes } from "../apps/backup/api/routes.ts";
import { balancerRoutes } from "../apps/balancer/routes.ts";
import { certificateRoutes } from "../apps/certificates/api/routes.ts";
import { sessionRoutes } from "../apps/exec/routes.ts";
import { healthRoutes } from "../apps/health/routes.ts";
import { hostImageRoutes, hostImageUploadRoutes } from "../apps/images/api/host-routes.ts";
import { distributionRoutes, imageRoutes } from "../apps/images/api/routes.ts";
import { ingressRoutes } from "../apps/ingress/api/routes.ts";
import { logRoutes } from "../apps/logs/routes.ts";
import { projectRoutes } from "../apps/projects/api/routes.ts";
import { rebootRoutes } from "../apps/reboots/api/routes.ts";
import { secretRoutes } from "../apps/secrets/routes.ts";
import { operationRoutes } from "../apps/services/api/operation-routes.ts";
import { serviceRoutes } from "../apps/services/api/routes.ts";
import { storeAccessRoutes } from "../apps/store-access/routes.ts";
import { usageRoutes } from "../apps/usage/api/routes.ts";
import { hostChannelRoutes, hostVolumeRoutes } from "../apps/volumes/api/host-routes.ts";
import { uploadRoutes, volumeRoutes } from "../apps/volumes/api/routes.ts";
import { pairingRoutes } from "../apps/volumes/standby/api/pairing-routes.ts";
import { networkRoutes } from "../network/api/routes.ts";
import { statusRoutes } from "../status/routes.ts";
import { announceRoutes, hostRoutes, joinRoutes } from "../trust/api/host-routes.ts";
import { openPortRoutes } from "../trust/api/open-port-routes.ts";
import { roleRoutes } from "../trust/api/role-routes.ts";
import { credentialRoutes } from "../trust/api/routes.ts";
import { fleetRoutes } from "../units/api/fleet-routes.ts";
import { engineRoutes } from "../units/api/peer.ts";
import { machineRoutes, unitRoutes } from "../units/api/routes.ts";
import { upgradeRoutes, upgradeUploadRoutes } from "../upgrade/api/routes.ts";

export const routeGroups = [
  serviceRoutes,
  projectRoutes,
  rebootRoutes,
  operationRoutes,
  volumeRoutes,
  hostVolumeRoutes,
  hostChannelRoutes,
  pairingRoutes,
  uploadRoutes,
  backupRoutes,
  backupHostRoutes,
  imageRoutes,
  distributionRoutes,
  hostImageRoutes,
  hostImageUploadRoutes,
  logRoutes,
  sessionRoutes,
  balancerRoutes,
  ingressRoutes,
  secretRoutes,
  storeAccessRoutes,
  certificateRoutes,
  usageRoutes,
  alertRoutes,
  healthRoutes,
  unitRoutes,
  machineRoutes,
  engineRoutes,
  networkRoutes,
  hostRoutes,
  roleRoutes,
  credentialRoutes,
  joinRoutes,
  announceRoutes,
  openPortRoutes,
  statusRoutes,
  upgradeRoutes,
  upgradeUploadRoutes,
  callerRoutes,
  documentRoutes,
  monitoringRoutes,
  dashboardRoutes,
  fleetRoutes,
] as const;

type Signatures = SignatureOf<(typeof routeGroups)[number]>;

/** The types of each route, by its key. */
export type Api = { readonly [Route in Signatures as Route["key"]]: Route };

/** etcd's HTTP APIs authorize their callers themselves. The JSON gateway's requests are checked and audited as RPCs. */
const etcdAccess: AccessOf = (_method, url) => {
  if (/^\/v3(beta|alpha)?\//.test(url))
    return { roles: gatewayUsers, permission: "none", audit: () => false };
  return url.startsWith("/v2/") ? { roles: nobody, permission: "none" } : undefined;
};

export const routeAccess: AccessOf = accessTable([...routeGroups, { routes: [], otherRoutes: etcdAccess }]);
