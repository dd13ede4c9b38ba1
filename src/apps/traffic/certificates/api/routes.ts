/** The routes of the certificates that the ingress presents. */
import { operators, readsUnits, viewers } from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import { choice, list, nullable, object, text, time, view } from "../../../../host/routes/schema/schema.ts";
import { serviceErrors, withoutBody } from "../../../rollout/controller/api/errors.ts";
import { withForwarding } from "../../../rollout/controller/api/forwarding.ts";
import { closed } from "../../../rollout/controller/api/schemas.ts";
import type { LeaderCommands } from "../../../rollout/controller/shell/leader-commands.ts";
import { type CertificateView, certificateSources, certificateStates } from "../core/views.ts";
import type { CertificateOperations } from "../shell/operations.ts";
import { certificateCommands } from "./commands.ts";

export interface CertificateRoutesModules {
  readonly leader: LeaderCommands<CertificateOperations>;
  readonly thumbprint: () => string | null;
}

const route = routesWith<CertificateRoutesModules, CertificateOperations>();
const bodyLimit = 256 * 1024;
const reading = { roles: viewers, permission: readsUnits };
const pemExample = "-----BEGIN CERTIFICATE-----\n...";
const name = text("shop.example.com");
// A host name may be longer than the limit for a path parameter.
const named = closed({ name }, { name: "shop.example.com" });

export const certificateSchema = view<CertificateView>("Certificate", {
  names: list(name),
  source: choice(...certificateSources),
  state: choice(...certificateStates),
  issuer: nullable(text("Let's Encrypt E7")),
  expiresAt: nullable(time),
  renewAt: nullable(time),
  retryAt: nullable(time),
  error: nullable(text("shop.example.com has no DNS record")),
});

export const certificateRoutes = {
  tag: "Services",
  ...serviceErrors,
  onError: (reply, error) =>
    serviceErrors.onError(reply, withoutBody(error, "a JSON object of at most 256 KiB")),
  routes: withForwarding("certificates", { bodyLimit: 2 * bodyLimit, commands: certificateCommands }, [
    route("GET /argosy/v1/certificates", {
      summary: "List the certificates of the ingress",
      ...reading,
      dashboard: {},
      response: object({
        certificates: list(certificateSchema),
        thumbprint: nullable(
          text("9jg46WB3rR_AHD-EBXdN7cBkH1WOu0tA3M9fm21mqTI", "Of the ACME account's key"),
        ),
      }),
      handle: async (_request, { leader, thumbprint }) => ({
        certificates: await leader.send(certificateCommands.list, { body: null }),
        thumbprint: thumbprint(),
      }),
    }),
    route("GET /argosy/v1/certificates/ca", {
      summary: "Get the certificate of the private CA",
      description: "The CA is created on first use.",
      ...reading,
      response: object({ certificate: text(pemExample) }),
      onLeader: async (_request, certificates) => ({ certificate: await certificates.ca() }),
    }),
    route("POST /argosy/v1/certificates", {
      summary: "Upload a certificate",
      description: "It replaces an uploaded certificate with the same first name.",
      roles: operators,
      bodyLimit,
      body: closed({ pem: text(pemExample, "The chain and the key, in any order") }, { pem: pemExample }),
      response: certificateSchema,
      errors: { 409: "There are too many uploaded certificates" },
      event: (_request, { names }) => `certificate of ${names.join(", ")} uploaded`,
      onLeader: ({ body }, certificates) => certificates.upload(body.pem),
    }),
    route("POST /argosy/v1/certificates/renew", {
      summary: "Start renewing a certificate, or retry a failed order",
      roles: operators,
      body: named,
      response: certificateSchema,
      errors: { 404: "No route has this host", 409: "The certificate was uploaded" },
      event: ({ body }) => `renewal of the certificate of ${body.name} started`,
      onLeader: ({ body }, certificates) => certificates.renew(body.name),
    }),
    route("POST /argosy/v1/certificates/remove", {
      summary: "Delete an uploaded or unused certificate",
      roles: operators,
      body: named,
      response: certificateSchema,
      errors: { 404: "Not found", 409: "A route uses the certificate" },
      event: ({ body }) => `certificate of ${body.name} removed`,
      onLeader: ({ body }, certificates) => certificates.remove(body.name),
    }),
  ]),
} satisfies RouteGroup<CertificateRoutesModules>;
