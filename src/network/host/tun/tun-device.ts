/**
 * TUN devices (flannel.md 7): a network device whose packets are read from and written to a descriptor. It exists as long as
 * the descriptor is open, and its addresses and routes go with it.
 */
import { closeSync, constants, openSync } from "node:fs";
import { errnoOf, messageOf } from "../../../base/errors.ts";
import { errnoName } from "../../../host/errno.ts";
import type { Offload } from "../../core/udp-tunnel/offloads.ts";
import type { Libc } from "../netlink/libc.ts";
import { setNetSysctl } from "../netns/sysctl.ts";
import { TunError } from "./errors.ts";

const path = "/dev/net/tun";
const setInterface = 0x400454ca;
/** IFF_TUN | IFF_NO_PI: bare IP packets. */
const bareIp = 0x1001;
const TUNGETFEATURES = 0x800454cf;
const TUNSETOFFLOAD = 0x400454d0;
const IFF_VNET_HDR = 0x4000;
/** TUN_F_CSUM with TUN_F_TSO4, and with TUN_F_USO4 and TUN_F_USO6, which the kernel only accepts together. */
const offloadFlags = { tso: 0x03, uso: 0x61 } as const;
const nameBytes = 16;
const requestBytes = 40;

const refusals = new Map([
  [1, "creating the device requires CAP_NET_ADMIN"],
  [16, "device is in use by another process; check whether flanneld is still running"],
  [22, "device already exists but is not a TUN device; remove it"],
]);

/** Makes the device `name` and returns its descriptor, which the caller closes. Throws TunError. */
export function openTun(name: string, libc: Libc, { virtioHeaders = false } = {}): number {
  const descriptor = openPath();
  const request = Buffer.alloc(requestBytes);
  request.write(name.slice(0, nameBytes - 1));
  request.writeUInt16LE(bareIp | (virtioHeaders ? IFF_VNET_HDR : 0), nameBytes);
  if (libc.ioctl(descriptor, setInterface, request) < 0) {
    const errno = libc.errno();
    closeSync(descriptor);
    const why = refusals.get(errno) ?? `failed to create device: ${errnoName(errno)}`;
    throw new TunError(`${name}: ${why}`, { code: "tun.refused", device: name, errno });
  }
  // A persistent device keeps the offloads of its previous user.
  libc.ioctlValue(descriptor, TUNSETOFFLOAD, 0);
  withoutIpv6(name);
  return descriptor;
}

/** False in sandboxes that emulate the kernel. Throws TunError. */
export function hasVirtioHeaders(libc: Libc): boolean {
  const descriptor = openPath();
  const features = Buffer.alloc(4);
  libc.ioctl(descriptor, TUNGETFEATURES, features);
  closeSync(descriptor);
  return (features.readUInt32LE() & IFF_VNET_HDR) !== 0;
}

/** Enables the device's offloads among `wanted`, and returns those that the kernel has. */
export function enableTunOffloads(descriptor: number, wanted: readonly Offload[], libc: Libc): Offload[] {
  let enabled = 0;
  return wanted.filter((offload) => {
    if (offload !== "tso" && offload !== "uso") return false;
    if (libc.ioctlValue(descriptor, TUNSETOFFLOAD, enabled | offloadFlags[offload]) < 0) return false;
    enabled |= offloadFlags[offload];
    return true;
  });
}

/** Why this process can make no TUN device; null if nothing is known against it. */
export function missingTun(): string | null {
  try {
    closeSync(openPath());
    return null;
  } catch (error) {
    if (!(error instanceof TunError)) throw error;
    return error.message;
  }
}

function openPath(): number {
  try {
    return openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
  } catch (error) {
    throw new TunError(`${path} ${adviceFor(error)}`, { code: "tun.unavailable", path }, { cause: error });
  }
}

function adviceFor(error: unknown): string {
  switch (errnoOf(error)) {
    case "ENOENT":
      return 'is missing; load the module with "modprobe tun", or pass this device to the container';
    case "ENODEV":
    case "ENXIO":
      return 'has no driver; load the module with "modprobe tun"';
    case "EACCES":
    case "EPERM":
      return "is not accessible; run the agent as root and allow the device in its container or unit";
    default:
      return `cannot be opened: ${messageOf(error)}`;
  }
}

/** The tunnel carries IPv4 only; without this the kernel would send router solicitations into it. */
function withoutIpv6(name: string): void {
  // If this fails, the pump drops what is not IPv4.
  setNetSysctl(`ipv6/conf/${name}/disable_ipv6`, "1");
}
