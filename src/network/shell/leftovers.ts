/**
 * What an overlay leaves in the kernel when another takes its place: the device of another backend, routes on the external
 * interface, the address of another network on a device that stays.
 */
import type { Steps } from "../../base/steps.ts";
import { isWithin, type PrefixText } from "../core/address.ts";
import type { KernelPort } from "../core/kernel-port.ts";
import {
  type Change,
  type DeviceAddress,
  isOwnDevice,
  type Route,
  type Territory,
} from "../core/kernel-state.ts";

const reason = "no longer used by the network";

/** What is still there of a former territory, and of no use in the present one. */
export function* leftovers(kernel: KernelPort, former: Territory, present: Territory): Steps<Change[]> {
  const { devices, routes, addresses } = yield* kernel.readSteps(former);
  /** What the next plane will not see when it looks at its own part. */
  const isBeyond = ({ device, destination }: Route): boolean =>
    !former.devices.includes(device ?? "") &&
    (former.external !== present.external || !covers(present, destination));
  /** The next plane takes it for somebody else's, and the kernel would go on using it as the source of packets. */
  const isStale = ({ device, prefix }: DeviceAddress): boolean =>
    present.devices.includes(device) && covers(former, prefix) && !covers(present, prefix);
  return [
    ...routes
      .filter(isBeyond)
      .map((entry): Change => ({ type: "delete-entry", list: "routes", entry, reason })),
    ...addresses
      .filter(isStale)
      .map((entry): Change => ({ type: "delete-entry", list: "addresses", entry, reason })),
    ...devices
      .filter(({ name }) => isOwnDevice(name) && !present.devices.includes(name))
      .map(({ name }): Change => ({ type: "delete-device", device: name, reason })),
  ];
}

/** The default devices of the backends that do not encrypt. */
const plainDevices = ["flannel.1", "flannel-v6.1", "flannel.ipip"];

/** Removes such devices from an encrypted network even if flanneld made them. Their address tells which network they belong to. */
export function* plainLeftovers(kernel: KernelPort, networks: readonly PrefixText[]): Steps<Change[]> {
  const territory = { devices: plainDevices, networks, external: null };
  const { addresses } = yield* kernel.readSteps(territory);
  return plainDevices
    .filter((name) => addresses.some(({ device, prefix }) => device === name && covers(territory, prefix)))
    .map((device) => ({ type: "delete-device", device, reason: "the network is encrypted" }));
}

/**
 * Leftovers go first, since they may be in the way. Addresses go last, when the new ones are there: with its last IPv4 address
 * a device loses all its routes and ARP entries, also those that are to stay.
 */
export function withLeftovers(left: readonly Change[], changes: readonly Change[]): Change[] {
  const isAddress = (change: Change): boolean =>
    change.type === "delete-entry" && change.list === "addresses";
  return [...left.filter((change) => !isAddress(change)), ...changes, ...left.filter(isAddress)];
}

function covers({ networks }: Territory, prefix: PrefixText): boolean {
  return networks.some((network) => isWithin(prefix, network));
}
