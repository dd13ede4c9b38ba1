/** The OpenAPI document: the declared routes, and etcd's HTTP APIs. */

import { rpcRules } from "../cluster/trust/core/policy.ts";
import { gatewayUsers, type Roles } from "../host/routes/core/access.ts";
import type { RouteGroup } from "../host/routes/route.ts";
import { openApiDocument, sectionsOf } from "../store/api/openapi/document.ts";
import { gatewaySection, v2Section } from "../store/api/openapi/etcd-schemas.ts";
import type { DocumentFacts } from "../store/api/openapi/route.ts";

export function generate(groups: readonly RouteGroup[], facts: DocumentFacts): string {
  const rolesOf = (rpc: string): Roles => gatewayUsers.filter((role) => rpcRules.get(rpc)?.includes(role));
  return openApiDocument([...sectionsOf(groups), gatewaySection(rolesOf), v2Section], facts);
}
