/** The routes of a change of role: an admin's request, and the steps that the host then takes. */

import type { Logger } from "../../../base/ports.ts";
import { admins } from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import { choice, empty, flag, object, optional } from "../../../host/routes/schema/schema.ts";
import { fieldOf } from "../core/join.ts";
import { checkedName } from "../core/records.ts";
import type { RoleChanges } from "../shell/role-changes.ts";
import { betweenHosts, ownCertificateId, ownName } from "./host-routes.ts";
import { bodyLimit, trustErrors } from "./respond.ts";

interface Modules {
  readonly roles: () => Promise<RoleChanges>;
  readonly logger: Logger;
}

const route = routesWith<Modules>();

export const roleRoutes = {
  tag: "Security",
  ...trustErrors,
  routes: [
    route("PUT /argosy/v1/hosts/:name/role", {
      summary: "Make a worker a server, or a server a worker",
      description: "The host's `roleChange` in `GET /argosy/v1/hosts` is present until it has the role.",
      roles: admins,
      bodyLimit,
      body: object({
        role: choice("server", "worker"),
        keepKeys: optional(flag(false, "Do not replace the recovery key and the CA after a demotion")),
        force: optional(
          flag(
            false,
            "Go on even if it has the only copy of a pushed image, or a replica that needs its role",
          ),
        ),
      }),
      response: empty,
      errors: { 404: "Not found", 409: "The host cannot change its role now" },
      event: ({ params, body }) => `host ${params.name} told to become a ${body.role}`,
      async handle({ params, body }, { roles }) {
        const request = {
          name: checkedName(params.name),
          role: body.role,
          keepsKeys: body.keepKeys === true,
        };
        await (await roles()).request(request, body.force === true);
        return {};
      },
    }),
    route("POST /argosy/v1/self/role/certificate", {
      summary: "Get a certificate for the role that the calling host is to have",
      ...betweenHosts,
      handle: async (request, { roles }) =>
        (await roles()).certify(ownName(request), fieldOf(request.body, "publicKey")),
    }),
    route("POST /argosy/v1/self/role/decline", {
      summary: "Report why the calling host cannot have that role",
      ...betweenHosts,
      async handle(request, { roles }) {
        await (await roles()).decline(ownName(request), fieldOf(request.body, "problem"));
        return {};
      },
    }),
    route("POST /argosy/v1/self/role/prepare", {
      summary: "Prepare the change to the role in the caller's certificate",
      ...betweenHosts,
      async handle(request, { roles }) {
        await (await roles()).prepare(ownName(request), ownCertificateId(request));
        return {};
      },
    }),
    route("POST /argosy/v1/self/role/commit", {
      summary: "Give the calling host the role in its certificate",
      ...betweenHosts,
      handle: async (request, { roles }) =>
        (await roles()).commit(ownName(request), ownCertificateId(request)),
    }),
  ],
} satisfies RouteGroup<Modules>;
