/** The routes of the overlay. Their handlers parse requests by flannel's rules. */
import type { FastifyReply, FastifyRequest } from "fastify";
import { admins, operators, viewers } from "../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../host/routes/route.ts";
import { pageOf } from "../../host/routes/schema/pages.ts";
import {
  flag,
  integer,
  list,
  object,
  optional,
  pageQuery,
  text,
  where,
} from "../../host/routes/schema/schema.ts";
import type { KvClient } from "../../store/state/kv.ts";
import { type HostKey, hostKeys } from "./key-rotation.ts";
import { type LeaseReport, type NetworkSource, noSubnet } from "./network.ts";
import { readNetworkConfig, writeNetworkConfig } from "./network-config.ts";
import { invalid, peersPerCheckMax, readAddress, readCheck } from "./network-request.ts";
import { patience } from "./patience.ts";
import * as schemas from "./schemas.ts";

export interface NetworkRoutesModules {
  readonly kv: KvClient;
  readonly network: NetworkSource;
  /** Path of the first network's keys, such as `/coreos.com/network`. */
  readonly networkPrefix: string;
  /** The same of each of this host's networks, by name. */
  readonly networks?: ReadonlyMap<string, string>;
}

const route = routesWith<NetworkRoutesModules>();

const reading = { roles: viewers, onWorker: "local", permission: { read: ["network"] } } as const;
const withoutSubnet = { 409: "This host has no subnet" };
const notEncrypted = { 400: "The overlay is not encrypted, or the request is malformed" };

const readingConfig = {
  roles: viewers,
  response: schemas.config,
  errors: { 400: "The network is unknown", 404: "No configuration is stored" },
  async handle(request: FastifyRequest, modules: NetworkRoutesModules, reply: FastifyReply) {
    const stored = await readNetworkConfig(modules.kv, prefixOf(request, modules), patience(request));
    return reply.type("application/json").send(stored);
  },
};

const writingConfig = {
  roles: admins,
  // Network configurations are a few hundred bytes.
  bodyLimit: 64 * 1024,
  body: schemas.config,
  parsedByHandler: true,
  response: null,
  statuses: [204],
  async handle(request: FastifyRequest, modules: NetworkRoutesModules, reply: FastifyReply) {
    const given = typeof request.body === "string" ? request.body : "";
    await writeNetworkConfig(modules.kv, prefixOf(request, modules), given, patience(request));
    return reply.code(204).send();
  },
} as const;

export const networkRoutes = {
  tag: "Network",
  // A configuration is stored as it came, since flannel reads the same key.
  hasTextBodies: true,
  routes: [
    route("GET /argosy/v1/network", {
      summary: "Get the state of this host's networks",
      ...reading,
      dashboard: {},
      response: schemas.hostReport,
      handle: (_request, { network }) => network.report(),
    }),
    route("GET /argosy/v1/network/leases", {
      summary: "List subnet leases",
      description: "Returns all leases if `limit` or `cursor` is malformed.",
      ...reading,
      query: pageQuery,
      response: list(schemas.lease),
      // Programs may pass other parameters here, which are ignored.
      paging: {
        field: null,
        keyOf: (lease: LeaseReport) => `${lease.network} ${lease.subnet} ${lease.subnet6}`,
        isLenient: true,
      },
      handle: (_request, { network }) => network.leases(),
    }),
    route("GET /argosy/v1/network/explain", {
      summary: "Explain the path of a packet from this host",
      ...reading,
      query: { destination: text("10.5.34.7", "An IP address") },
      parsedByHandler: true,
      response: schemas.explanation,
      errors: { 400: "The destination is not an IP address", ...withoutSubnet },
      async handle({ query }, { network }) {
        const explanation = await network.explain(readAddress(query.destination));
        if (explanation === null) throw noSubnet(network.report().problem);
        return explanation;
      },
    }),
    route("POST /argosy/v1/network/check", {
      summary: "Probe other hosts through the overlay",
      roles: operators,
      onWorker: "local",
      permission: "probe",
      dashboard: { fields: ["subnets"] },
      body: object({
        subnets: where(list(schemas.subnet), { maxItems: peersPerCheckMax }),
        port: where(optional(integer(1, "TCP port to probe; it may be closed")), {
          minimum: 1,
          maximum: 65_535,
        }),
        offloadOff: optional(flag(false, "Disable checksum offload on the overlay device first")),
      }),
      parsedByHandler: true,
      response: list(schemas.peerCheck),
      errors: { ...withoutSubnet, 429: "Too many checks are running" },
      event: null,
      handle: ({ body }, { network }) => network.check(readCheck(body)),
    }),
    route("GET /argosy/v1/network/config", {
      summary: "Get the configuration of the first network",
      ...readingConfig,
      permission: { read: ["network-config"] },
    }),
    route("PUT /argosy/v1/network/config", {
      event: () => "network configuration changed",
      summary: "Set the configuration of the first network",
      ...writingConfig,
    }),
    route("GET /argosy/v1/networks/:name/config", {
      summary: "Get the configuration of a named network",
      ...readingConfig,
    }),
    route("PUT /argosy/v1/networks/:name/config", {
      event: ({ params }) => `configuration of the network ${params.name} changed`,
      summary: "Set the configuration of a named network",
      ...writingConfig,
    }),
    route("GET /argosy/v1/network/rotate-keys", {
      summary: "List the hosts' WireGuard keys",
      roles: admins,
      ...pageOf("keys", schemas.hostKey, ({ network, subnet }) => `${network} ${subnet}`),
      errors: notEncrypted,
      handle: (request, modules) => keysOf(request, modules, { rotates: false }),
    }),
    route("POST /argosy/v1/network/rotate-keys", {
      summary: "Make every host replace its WireGuard key",
      description: "Returns the keys from before the rotation.",
      roles: admins,
      response: object({ keys: list(schemas.hostKey) }),
      errors: notEncrypted,
      event: () => "WireGuard keys rotated",
      handle: (request, modules) => keysOf(request, modules, { rotates: true }),
    }),
  ],
} satisfies RouteGroup<NetworkRoutesModules>;

function prefixOf(
  { params }: FastifyRequest,
  { networkPrefix, networks = new Map() }: NetworkRoutesModules,
): string {
  const { name } = params as { name?: string };
  const prefix = name === undefined ? networkPrefix : networks.get(name);
  if (prefix !== undefined) return prefix;
  throw invalid(`unknown network "${name}"; available networks: ${[...networks.keys()].join(", ")}`);
}

async function keysOf(
  request: FastifyRequest,
  { kv, networkPrefix, networks }: NetworkRoutesModules,
  { rotates }: { rotates: boolean },
): Promise<{ keys: HostKey[] }> {
  const all = networks?.size ? networks : new Map([["default", networkPrefix]]);
  return { keys: await hostKeys(kv, all, rotates, patience(request)) };
}
