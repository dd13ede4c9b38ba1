/** The schemas of the network routes. Their handlers parse requests by flannel's rules, so these validate nothing. */
import {
  apiError,
  choice,
  flag,
  integer,
  list,
  nullable,
  number,
  type Operations,
  object,
  optional,
  type PropertiesOf,
  pageOf,
  pageQuery,
  type Section,
  text,
  view,
  where,
} from "../../api/openapi/schema.ts";
import type { Explanation } from "../core/explain.ts";
import type { Step } from "../core/way.ts";
import type { HostKey } from "./key-rotation.ts";
import type { HostReport, LeaseReport, NetworkReport, PeerCheck } from "./network.ts";
import { peersPerCheckMax } from "./network-request.ts";

const network = text("default", "Name of the network");
const subnet = text("10.5.34.0/24");
const subnet6 = nullable(text("fd00:5:0:22::/64"));
const publicIp = text("192.0.2.1");
const backend = text("vxlan");

const report: PropertiesOf<NetworkReport> = {
  name: network,
  isWanted: optional(flag(true, "False if no configuration is stored")),
  network: nullable(text("10.5.0.0/16")),
  backend: nullable(backend),
  subnet: nullable(subnet),
  subnet6,
  publicIp: nullable(publicIp),
  device: nullable(text("flannel.1")),
  mtu: nullable(integer(1450)),
  packetPath: optional(object({ mode: choice("batched", "single"), offloads: list(text("tso")) })),
  peers: integer(2, "Number of other hosts in the overlay"),
  problem: nullable(text("no network is configured")),
};

const lease = view<LeaseReport>("Lease", {
  network,
  subnet,
  subnet6,
  publicIp,
  backend,
  self: flag(true),
  reservation: flag(false, "True if the lease never expires"),
});

export const step = view<Step>("PathStep", {
  wanted: text("route 10.5.34.0/24 via 10.5.34.0 dev flannel.1"),
  state: choice("present", "missing", "foreign"),
  found: nullable(text("route 10.5.34.0/24 dev eth0", "The kernel's entry, if it differs")),
});

const explanation = view<Explanation>("PathExplanation", {
  destination: text("10.5.34.7"),
  target: choice("peer", "this-host", "own-subnet", "unleased", "outside"),
  lease: nullable(object({ subnet, publicIp, backend })),
  route: nullable(
    object({
      destination: subnet,
      device: nullable(text("flannel.1")),
      gateway: nullable(text("10.5.34.0")),
      local: flag(false),
    }),
  ),
  steps: list(step),
  arrives: flag(true),
  mtu: nullable(integer(1450)),
  advice: text("the path is complete"),
});

const peerCheck = view<PeerCheck>("PeerCheck", {
  subnet,
  publicIp,
  state: choice("ok", "unreachable", "mtu", "checksum", "tcp-silent", "ping-silent"),
  roundTripMs: nullable(number(0.4)),
  pathMtu: nullable(integer(1450)),
  advice: nullable(text("allow UDP port 8472 between the hosts")),
});

const hostKey = view<HostKey>("HostKey", {
  network,
  subnet,
  publicIp,
  publicKey: text("HIgo9xNzJMWLKASShiTqIybxZ0U3wGLiUeJ1PKf8ykw=", "WireGuard public key"),
});

const config = where(object({ Network: optional(text("10.5.0.0/16")) }, "NetworkConfig"), {
  description: "flannel's network configuration, stored and returned as it was sent",
  additionalProperties: true,
});
const noSubnet = { 409: "This host has no subnet" };
const notEncrypted = { 400: "The overlay is not encrypted, or the request is malformed" };

function configOperations(path: string, which: string): Operations {
  return {
    [`GET ${path}`]: {
      summary: `Get the configuration of ${which}`,
      responses: { 200: config },
      errors: { 400: "The network is unknown", 404: "No configuration is stored" },
    },
    [`PUT ${path}`]: { summary: `Set the configuration of ${which}`, body: config, responses: { 204: null } },
  };
}

export const networkSection: Section = {
  name: "Network",
  description: "The overlay network.",
  error: apiError,
  operations: {
    "GET /argosy/v1/network": {
      summary: "Get the state of this host's networks",
      responses: {
        200: view<HostReport>("HostNetworks", {
          ...report,
          others: list(view<NetworkReport>("Network", report)),
        }),
      },
    },
    "GET /argosy/v1/network/leases": {
      summary: "List subnet leases",
      description: "Returns all leases if `limit` or `cursor` is malformed.",
      query: pageQuery,
      responses: { 200: list(lease) },
    },
    "GET /argosy/v1/network/explain": {
      summary: "Explain the path of a packet from this host",
      query: { destination: text("10.5.34.7", "An IP address") },
      responses: { 200: explanation },
      errors: { 400: "The destination is not an IP address", ...noSubnet },
    },
    "POST /argosy/v1/network/check": {
      summary: "Probe other hosts through the overlay",
      body: object({
        subnets: where(list(subnet), { maxItems: peersPerCheckMax }),
        port: where(optional(integer(1, "TCP port to probe; it may be closed")), {
          minimum: 1,
          maximum: 65_535,
        }),
        offloadOff: optional(flag(false, "Disable checksum offload on the overlay device first")),
      }),
      responses: { 200: list(peerCheck) },
      errors: { ...noSubnet, 429: "Too many checks are running" },
    },
    ...configOperations("/argosy/v1/network/config", "the first network"),
    ...configOperations("/argosy/v1/networks/:name/config", "a named network"),
    "GET /argosy/v1/network/rotate-keys": {
      summary: "List the hosts' WireGuard keys",
      ...pageOf("keys", hostKey),
      errors: notEncrypted,
    },
    "POST /argosy/v1/network/rotate-keys": {
      summary: "Make every host replace its WireGuard key",
      description: "Returns the keys from before the rotation.",
      responses: { 200: object({ keys: list(hostKey) }) },
      errors: notEncrypted,
    },
  },
};
