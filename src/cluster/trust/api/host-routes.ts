/** The routes by which hosts join, check in and are removed. Those below /self act on the host that the caller's certificate names. */
import type { FastifyRequest, RouteShorthandOptions } from "fastify";
import type { Clock, Logger } from "../../../base/ports.ts";
import {
  admins,
  hosts as anyHost,
  nobody,
  unlessFromHost,
  viewers,
} from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import { pageOf } from "../../../host/routes/schema/pages.ts";
import { empty, flag, optional, undescribed } from "../../../host/routes/schema/schema.ts";
import { clientCertificate } from "../../../host/tls/client-certificate.ts";
import { TrustError } from "../core/errors.ts";
import { hostNameOf, identityOf } from "../core/identity.ts";
import { fieldOf, releaseOf } from "../core/join.ts";
import type { CheckIn, Hello, HostView, Joined } from "../core/messages.ts";
import { RateLimit } from "../core/rate-limit.ts";
import { checkedName, hostsMax, portsOf } from "../core/records.ts";
import { pendingChange } from "../core/role-change.ts";
import { canConnect } from "../host/port-check.ts";
import type { HostLink } from "../shell/host-link.ts";
import type { Hosts } from "../shell/hosts.ts";
import { hostListOf } from "../shell/known-hosts.ts";
import type { RecordStore } from "../shell/record-store.ts";
import type { Roster } from "../shell/roster.ts";
import { bodyLimit, callerOf, send, trustErrors } from "./respond.ts";
import * as schemas from "./schemas.ts";

interface Modules {
  readonly hosts: Hosts;
  readonly roster: Roster;
  readonly records: RecordStore;
  /** As the leader sees them. */
  readonly listHosts: () => Promise<HostView[]>;
  readonly removeHost: (name: string, force: boolean) => Promise<void>;
  /** Rejects if the cluster would lose data. */
  readonly assertRemovable: (name: string, leavesData: boolean) => Promise<void>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Per host. A host checks in 40 times a minute, and more often while it joins or retries. */
const checkInsPerMinute = 600;
const renewalsPerMinute = 30;

const route = routesWith<Modules>();
export const betweenHosts = {
  internal: true,
  roles: anyHost,
  bodyLimit,
  parsedByHandler: true,
  response: undescribed<object>(),
} as const;

export const hostRoutes = {
  tag: "Security",
  ...trustErrors,
  routes: [
    route("GET /argosy/v1/hosts", {
      summary: "List hosts",
      roles: viewers,
      ...pageOf("hosts", schemas.host, ({ name }) => name),
      // `local` keeps two servers that each take the other for the leader from asking in a circle.
      handle: async ({ query }, { roster, listHosts }) => ({
        hosts: await ("local" in query ? roster.list() : listHosts()),
      }),
    }),
    route("DELETE /argosy/v1/hosts/:name", {
      summary: "Remove a host and revoke its certificate",
      roles: admins,
      bodyLimit,
      response: empty,
      errors: { 404: "Not found", 409: "The cluster cannot do without this host" },
      query: {
        force: optional(
          flag(
            false,
            "Remove it even if it has the only copy of a pushed image or a volume, or writes that a standby lacks",
          ),
        ),
        leaveData: optional(flag(false, "Remove it even if it has the only copy of a volume")),
      },
      event: ({ params }) => `host ${params.name} removed`,
      async handle({ params, query }, { assertRemovable, removeHost }) {
        const name = checkedName(params.name);
        const force = query.force === "true";
        if (!force) await assertRemovable(name, query.leaveData === "true");
        await removeHost(name, force);
        return {};
      },
    }),
    route("GET /argosy/v1/self", {
      summary: "Get the calling host's record",
      ...betweenHosts,
      async handle(request, { hosts, assertRemovable }) {
        const host = await hosts.find(ownName(request), "linearizable");
        const { name, role, address, joining } = host;
        const wantedRole = joining ? role : pendingChange(host)?.role;
        if ("removable" in request.query) await assertRemovable(name, "leaveData" in request.query);
        // The host sees for itself whether the connections arrive, so the response does not reveal what is at its address.
        const hasTried = "connect" in request.query && wantedRole !== undefined;
        if (hasTried) await Promise.all(portsOf(wantedRole).map((port) => canConnect(address, port)));
        return { name, role, joined: !joining, ...(hasTried && { hasTried }) };
      },
    }),
    route("DELETE /argosy/v1/self", {
      summary: "Remove the calling host",
      ...betweenHosts,
      async handle(request, { hosts }) {
        await hosts.remove(await hosts.find(ownName(request), "linearizable"), { mayRetry: true });
        return {};
      },
    }),
    route("GET /argosy/v1/self/peers", {
      summary: "List the hosts that the calling host may exchange calls with",
      ...betweenHosts,
      handle: async ({ query }, { records }) =>
        hostListOf(await records.list("hosts", "local"), (query as { digest?: unknown }).digest),
    }),
    route("POST /argosy/v1/self/member", {
      summary: "Add the calling server as a Raft member",
      ...betweenHosts,
      roles: admins,
      handle: (request, { hosts }) => hosts.enroll(ownName(request)),
    }),
    route("POST /argosy/v1/self/certificate", {
      summary: "Renew the calling host's certificate",
      ...betweenHosts,
      options: ({ clock }) => limitedTo(renewalsPerMinute, clock),
      handle: (request, { hosts }) =>
        hosts.renew(ownName(request), fieldOf(request.body, "publicKey"), "linearizable"),
    }),
    route("POST /argosy/v1/self/check-in", {
      summary: "Report that the calling host is up",
      ...betweenHosts,
      audit: unlessFromHost,
      options: ({ clock }) => limitedTo(checkInsPerMinute, clock),
      handle: (request, { roster }) =>
        roster.checkIn(
          ownName(request),
          {
            ...releaseOf(request.body),
            issuer: fieldOf(request.body, "issuer"),
            encryptionKey:
              (request.body as CheckIn).encryptionKey === undefined
                ? undefined
                : fieldOf(request.body, "encryptionKey"),
          },
          ownCertificateId(request),
        ),
    }),
  ],
} satisfies RouteGroup<Modules>;

export interface JoinModules {
  hello(): Promise<Hello>;
  join(body: unknown, remoteAddress: string): Promise<Joined>;
  readonly logger: Logger;
}

const joinRoute = routesWith<JoinModules>();
const anonymous = {
  description: "Served only on connections without a client certificate.",
  anonymous: true,
  roles: nobody,
} as const;

/** For the server of anonymous.ts. */
export const joinRoutes = {
  tag: "Security",
  ...trustErrors,
  routes: [
    joinRoute("GET /argosy/v1/join", {
      summary: "Get the CAs to compare with a join token",
      ...anonymous,
      response: schemas.hello,
      handle: (_request, { hello }) => hello(),
    }),
    joinRoute("POST /argosy/v1/join", {
      summary: "Join the cluster with a token",
      ...anonymous,
      body: schemas.joinRequest,
      parsedByHandler: true,
      response: schemas.joined,
      errors: {
        403: "The token is unknown, expired or used",
        409: "The name, address or machine ID is in use",
        429: "Too many requests from this address",
      },
      handle: ({ body, socket }, { join }) => join(body, socket.remoteAddress ?? ""),
    }),
  ],
} satisfies RouteGroup<JoinModules>;

/** Served only by workers. */
export const announceRoutes = {
  tag: "Security",
  routes: [
    routesWith<{ readonly link: HostLink }>()("POST /argosy/v1/announce", {
      summary: "Send the addresses of the servers to a worker",
      ...betweenHosts,
      roles: nobody,
      onWorker: "server",
      audit: unlessFromHost,
      async handle({ body }, { link }, reply) {
        const servers = (body as { servers?: unknown } | null)?.servers;
        const isValid =
          Array.isArray(servers) &&
          servers.every(
            (url) =>
              typeof url === "string" && /^https:\/\/[\d.]{7,15}:\d{1,5}$/.test(url) && URL.canParse(url),
          );
        if (!isValid)
          return send(
            reply,
            400,
            "trust.invalid",
            'the request field "servers" must be a list of https URLs',
          );
        await link.announced(servers);
        return {};
      },
    }),
  ],
} satisfies RouteGroup<{ readonly link: HostLink }>;

/** Route options that limit the requests of each caller. */
function limitedTo(perMinute: number, clock: Clock): RouteShorthandOptions {
  const rate = new RateLimit({ windowMs: 60_000, perKey: perMinute, keysMax: 2 * hostsMax });
  return {
    async preHandler(request) {
      if (rate.admit(callerOf(request), clock.now())) return;
      const problem = `${callerOf(request)} sent more than ${perMinute} requests to ${request.routeOptions.url} in a minute`;
      throw new TrustError("trust.too-many-requests", `${problem}; wait a minute`);
    },
  };
}

export function ownName(request: FastifyRequest): string {
  const name = hostNameOf(callerOf(request));
  if (name !== null) return name;
  throw new TrustError("trust.invalid", "this route needs the certificate of a host");
}

export function ownCertificateId({ socket }: FastifyRequest): string | undefined {
  return identityOf(clientCertificate(socket)?.subject ?? "")?.id;
}
