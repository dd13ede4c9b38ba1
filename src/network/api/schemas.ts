/** The schemas of the network routes' responses. */
import {
  choice,
  flag,
  integer,
  list,
  nullable,
  number,
  object,
  optional,
  type PropertiesOf,
  text,
  view,
  where,
} from "../../host/routes/schema/schema.ts";
import type { Explanation } from "../core/explain.ts";
import type { Step } from "../core/way.ts";
import type { HostKey } from "./key-rotation.ts";
import type { HostReport, LeaseReport, NetworkReport, PeerCheck } from "./network.ts";

const network = text("default", "Name of the network");
export const subnet = text("10.5.34.0/24");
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

export const hostReport = view<HostReport>("HostNetworks", {
  ...report,
  others: list(view<NetworkReport>("Network", report)),
});

export const lease = view<LeaseReport>("Lease", {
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

export const explanation = view<Explanation>("PathExplanation", {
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

export const peerCheck = view<PeerCheck>("PeerCheck", {
  subnet,
  publicIp,
  state: choice("ok", "unreachable", "mtu", "checksum", "tcp-silent", "ping-silent"),
  roundTripMs: nullable(number(0.4)),
  pathMtu: nullable(integer(1450)),
  advice: nullable(text("allow UDP port 8472 between the hosts")),
  finding: optional(
    object({ problem: text("the host does not respond"), advice: text("check that it is up") }),
  ),
});

export const hostKey = view<HostKey>("HostKey", {
  network,
  subnet,
  publicIp,
  publicKey: text("HIgo9xNzJMWLKASShiTqIybxZ0U3wGLiUeJ1PKf8ykw=", "WireGuard public key"),
});

export const config = where(object({ Network: optional(text("10.5.0.0/16")) }, "NetworkConfig"), {
  description: "flannel's network configuration, stored and returned as it was sent",
  additionalProperties: true,
});
