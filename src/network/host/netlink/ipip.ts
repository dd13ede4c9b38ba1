/** The attributes of an IPv4-in-IPv4 device (flannel.md 4.4 and 7). Pure codec. */
import type { ActualDevice, IpipDevice } from "../../core/kernel-state.ts";
import { address, be16, readAddress, u8, u16 } from "./message.ts";

const IPTUN = {
  LOCAL: 2,
  REMOTE: 3,
  TTL: 4,
  TOS: 5,
  PROTO: 9,
  PMTUDISC: 10,
  ENCAP_TYPE: 15,
  ENCAP_FLAGS: 16,
  ENCAP_SPORT: 17,
  ENCAP_DPORT: 18,
} as const;

/** In flannel's order. Without a remote address the device takes that of each route's gateway. TTL 0 is that of the inner packet. */
export function ipipData(device: IpipDevice): Buffer[] {
  return [
    address(IPTUN.LOCAL, device.local),
    u8(IPTUN.PMTUDISC, 0),
    u8(IPTUN.TTL, 0),
    u8(IPTUN.TOS, 0),
    u16(IPTUN.ENCAP_TYPE, 0),
    u16(IPTUN.ENCAP_FLAGS, 0),
    be16(IPTUN.ENCAP_SPORT, 0),
    be16(IPTUN.ENCAP_DPORT, 0),
    u8(IPTUN.PROTO, 0),
  ];
}

export function ipipTraits(data: Map<number, Buffer>): ActualDevice["traits"] {
  return {
    local: readAddress(data.get(IPTUN.LOCAL)) ?? "0.0.0.0",
    remote: readAddress(data.get(IPTUN.REMOTE)) ?? "0.0.0.0",
  };
}
