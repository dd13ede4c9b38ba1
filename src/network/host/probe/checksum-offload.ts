/** Switches off `tx-checksum-ip-generic` of ethtool, for tunnels over virtual cards that compute checksums wrongly (flannel.md 4.1). */
import { errnoName } from "../../../host/errno.ts";
import type { ProbeCalls } from "./calls.ts";
import { ProbeError } from "./errors.ts";

const SIOCETHTOOL = 0x8946;
const ETHTOOL_STXCSUM = 0x17;
/** SOCK_DGRAM | SOCK_CLOEXEC: any socket will do. */
const datagramType = 2 | 0o2000000;

/** From now on, until the device is made anew, checksums are complete when packets reach it. Throws probe.device. */
export function switchOffloadOff(device: string, calls: ProbeCalls): void {
  // A `struct ifreq` that points to a `struct ethtool_value`, whose value is 0.
  const value = Buffer.alloc(8);
  value.writeUInt32LE(ETHTOOL_STXCSUM, 0);
  const argument = Buffer.alloc(40);
  argument.write(device.slice(0, 15), 0);
  argument.writeBigUInt64LE(calls.addressOf(value), 16);
  const fd = calls.socket(2, datagramType, 0);
  const done = fd >= 0 && calls.ioctl(fd, SIOCETHTOOL, argument) === 0;
  const errno = calls.errno();
  if (fd >= 0) calls.close(fd);
  if (done) return;
  throw new ProbeError(`cannot change checksum offload of ${device}: ${errnoName(errno)}`, {
    code: "probe.device",
    device,
    errno,
  });
}
