/** The OpenAPI document: the declared routes, and etcd's HTTP APIs. */
import { gatewayUsers, type Roles } from "../api/core/access.ts";
import { openApiDocument, sectionsOf } from "../api/openapi/document.ts";
import { gatewaySection, v2Section } from "../api/openapi/etcd-schemas.ts";
import type { DocumentFacts } from "../api/openapi/route.ts";
import type { RouteGroup } from "../api/route.ts";
import { rpcRules } from "../trust/core/policy.ts";

export function generate(groups: readonly RouteGroup[], facts: DocumentFacts): string {
  const rolesOf = (rpc: string): Roles => gatewayUsers.filter((role) => rpcRules.get(rpc)?.includes(role));
  return openApiDocument([...sectionsOf(groups), gatewaySection(rolesOf), v2Section], facts);
}
