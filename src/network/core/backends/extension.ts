/**
 * The extension backend (flannel.md 4.7): the operator's own commands carry the packets. They run by `sh -c` when this host has its
 * subnet, when another host's lease appears, and when one goes; after a restart of the agent for all leases again.
 */
import { type Family, families } from "../address.ts";
import { emptyState, type Hook } from "../kernel-state.ts";
import type { SubnetLease } from "../lease.ts";
import type { Backend, BackendSelf } from "./backend.ts";
import { peersOf } from "./peers.ts";

/** Null where nothing is to run. */
export interface ExtensionConfig {
  readonly type: "extension";
  /** Before the lease; what it prints is told to the peers, and to their commands as input. */
  readonly preStartup: string | null;
  readonly postStartup: string | null;
  readonly subnetAdd: string | null;
  readonly subnetRemove: string | null;
}

export const extension: Backend<ExtensionConfig> = {
  type: "extension",

  parse(options) {
    const command = (field: string): string | null => options.text(field)?.trim() || null;
    return {
      type: "extension",
      preStartup: command("PreStartupCommand"),
      postStartup: command("PostStartupCommand"),
      subnetAdd: command("SubnetAddCommand"),
      subnetRemove: command("SubnetRemoveCommand"),
    };
  },

  mtu: (_, { external }) => external.mtu,

  needs: ({ preStartup }) => (preStartup === null ? null : { type: "command", command: preStartup }),

  attributes: (_, { prepared }) => ({
    type: "extension",
    data: { ipv4: prepared?.trim() || undefined, ipv6: undefined },
  }),

  desired: (config, self, leases) => ({
    ...emptyState,
    networks: families.flatMap((family) => self.networks[family] ?? []),
    hooks: [ownHook(config, self), ...leases.map((lease) => peerHook(config, self, lease))].filter(
      (hook) => hook !== null,
    ),
  }),
};

const subnetName = { ipv4: "SUBNET", ipv6: "IPV6SUBNET" } as const;
const publicIpName = { ipv4: "PUBLIC_IP", ipv6: "PUBLIC_IPV6" } as const;

function ownHook({ postStartup }: ExtensionConfig, self: BackendSelf): Hook | null {
  const { subnets, publicIps, networks } = self;
  const subnet = subnets.ipv4 ?? subnets.ipv6;
  if (postStartup === null || subnet === null) return null;
  const environment = Object.fromEntries([
    ["NETWORK", networks.ipv4 ?? ""],
    ...families.flatMap((family) => variables(family, subnets[family], publicIps[family])),
  ]);
  return { device: null, subnet, whenSet: postStartup, whenDeleted: null, environment, input: "" };
}

function peerHook(
  { subnetAdd, subnetRemove }: ExtensionConfig,
  self: BackendSelf,
  lease: SubnetLease,
): Hook | null {
  const sides = families.flatMap((family) =>
    peersOf(self, [lease], family, "extension").map((peer) => ({ family, ...peer })),
  );
  const [first] = sides;
  if (!first || (subnetAdd === null && subnetRemove === null)) return null;
  const { data } = first;
  return {
    device: null,
    subnet: first.subnet,
    whenSet: subnetAdd,
    whenDeleted: subnetRemove,
    environment: Object.fromEntries(
      sides.flatMap(({ family, subnet, publicIp }) => variables(family, subnet, publicIp)),
    ),
    input: typeof data === "string" ? `${data}\n` : "\n",
  };
}

function variables(family: Family, subnet: string | null, publicIp: string | null): [string, string][] {
  if (subnet === null) return [];
  return [
    [subnetName[family], subnet],
    [publicIpName[family], publicIp ?? ""],
  ];
}
