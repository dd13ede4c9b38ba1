/** All declared routes of the client port. */

import { backupHostRoutes } from "../apps/data/backup/api/host-routes.ts";
import { backupRoutes } from "../apps/data/backup/api/routes.ts";
import { hostChannelRoutes, hostVolumeRoutes } from "../apps/data/volumes/api/host-routes.ts";
import { uploadRoutes, volumeRoutes } from "../apps/data/volumes/api/routes.ts";
import { pairingRoutes } from "../apps/data/volumes/standby/api/pairing-routes.ts";
import { projectRoutes } from "../apps/deploy/projects/api/routes.ts";
import { rebootRoutes } from "../apps/deploy/reboots/api/routes.ts";
import { operationRoutes } from "../apps/deploy/services/api/operation-routes.ts";
import { serviceRoutes } from "../apps/deploy/services/api/routes.ts";
import { alertRoutes } from "../apps/monitoring/alerts/api/routes.ts";
import { healthRoutes } from "../apps/monitoring/health/routes.ts";
import { logRoutes } from "../apps/monitoring/logs/routes.ts";
import { usageRoutes } from "../apps/monitoring/usage/api/routes.ts";
import { sessionRoutes } from "../apps/replicas/exec/routes.ts";
import { hostImageRoutes, hostImageUploadRoutes } from "../apps/replicas/images/api/host-routes.ts";
import { distributionRoutes, imageRoutes } from "../apps/replicas/images/api/routes.ts";
import { secretRoutes } from "../apps/replicas/secrets/routes.ts";
import { storeAccessRoutes } from "../apps/replicas/store-access/routes.ts";
import { balancerRoutes } from "../apps/traffic/balancer/routes.ts";
import { certificateRoutes } from "../apps/traffic/certificates/api/routes.ts";
import { ingressRoutes } from "../apps/traffic/ingress/api/routes.ts";
import { statusRoutes } from "../cluster/status/routes.ts";
import { announceRoutes, hostRoutes, joinRoutes } from "../cluster/trust/api/host-routes.ts";
import { openPortRoutes } from "../cluster/trust/api/open-port-routes.ts";
import { roleRoutes } from "../cluster/trust/api/role-routes.ts";
import { credentialRoutes } from "../cluster/trust/api/routes.ts";
import { type AccessOf, gatewayUsers, nobody } from "../host/routes/core/access.ts";
import { accessTable, type SignatureOf } from "../host/routes/route.ts";
import { networkRoutes } from "../network/api/routes.ts";
import { callerRoutes, dashboardRoutes } from "../store/api/dashboard.ts";
import { documentRoutes } from "../store/api/openapi/route.ts";
import { monitoringRoutes } from "../store/api/ops/routes.ts";
import { fleetRoutes } from "../units/api/fleet-routes.ts";
import { engineRoutes } from "../units/api/peer.ts";
import { machineRoutes, unitRoutes } from "../units/api/routes.ts";
import { upgradeRoutes, upgradeUploadRoutes } from "./upgrade/api/routes.ts";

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
