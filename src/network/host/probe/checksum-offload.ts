/**
 * Whether a device leaves checksums of what it sends to the hardware (`tx-checksum-ip-generic` of ethtool), and switching that off: for
 * tunnels over virtual cards that compute them wrongly (flannel.md 4.1).
 */
import { errnoName } from "../../../host/errno.ts";
import type { ProbeCalls } from "./calls.ts";
import { ProbeError } from "./errors.ts";

const SIOCETHTOOL = 0x8946;
const ETHTOOL = { GTXCSUM: 0x16, STXCSUM: 0x17 } as const;
/** SOCK_DGRAM | SOCK_CLOEXEC: any socket will do. */
const datagramType = 2 | 0o2000000;

/** Throws probe.device. */
export function isOffloaded(device: string, calls: ProbeCalls): boolean {
  return request(device, ETHTOOL.GTXCSUM, calls) !== 0;
}

/** From now on, until the device is made anew, checksums are complete when packets reach it. Throws probe.device. */
export function switchOffloadOff(device: string, calls: ProbeCalls): void {
  request(device, ETHTOOL.STXCSUM, calls);
}

/** A `struct ifreq` that points to a `struct ethtool_value`, whose value is 0 before and the answer after. */
function request(device: string, command: number, calls: ProbeCalls): number {
  const value = Buffer.alloc(8);
  value.writeUInt32LE(command, 0);
  const argument = Buffer.alloc(40);
  argument.write(device.slice(0, 15), 0);
  argument.writeBigUInt64LE(calls.addressOf(value), 16);
  const fd = calls.socket(2, datagramType, 0);
  const done = fd >= 0 && calls.ioctl(fd, SIOCETHTOOL, argument) === 0;
  const errno = calls.errno();
  if (fd >= 0) calls.close(fd);
  if (done) return value.readUInt32LE(4);
  const what = command === ETHTOOL.GTXCSUM ? "read" : "change";
  throw new ProbeError(`cannot ${what} checksum offload of ${device}: ${errnoName(errno)}`, {
    code: "probe.device",
    device,
    errno,
  });
}
