/** The attributes of a VXLAN device (flannel.md 4.1 and 7). Pure codec. */
import { familyOf } from "../../core/address.ts";
import type { ActualDevice, VxlanDevice } from "../../core/kernel-state.ts";
import { address, attribute, be16, readAddress, u8, u32 } from "./message.ts";

const VXLAN = {
  ID: 1,
  LINK: 3,
  LOCAL: 4,
  TTL: 5,
  TOS: 6,
  LEARNING: 7,
  PROXY: 11,
  RSC: 12,
  L2MISS: 13,
  L3MISS: 14,
  PORT: 15,
  LOCAL6: 17,
  GBP: 23,
} as const;

/** In flannel's order. */
export function vxlanData(device: VxlanDevice): Buffer[] {
  return [
    u32(VXLAN.ID, device.vni),
    u32(VXLAN.LINK, device.parent),
    address(familyOf(device.local) === "ipv4" ? VXLAN.LOCAL : VXLAN.LOCAL6, device.local),
    u8(VXLAN.TTL, 0),
    u8(VXLAN.TOS, 0),
    u8(VXLAN.LEARNING, device.learning ? 1 : 0),
    u8(VXLAN.PROXY, 0),
    u8(VXLAN.RSC, 0),
    u8(VXLAN.L2MISS, 0),
    u8(VXLAN.L3MISS, 0),
    ...(device.gbp ? [attribute(VXLAN.GBP, Buffer.alloc(0))] : []),
    ...(device.port === null ? [] : [be16(VXLAN.PORT, device.port)]),
  ];
}

export function vxlanTraits(data: Map<number, Buffer>): ActualDevice["traits"] {
  return {
    vni: data.get(VXLAN.ID)?.readUInt32LE(0) ?? 0,
    parent: data.get(VXLAN.LINK)?.readUInt32LE(0) ?? 0,
    local: readAddress(data.get(VXLAN.LOCAL) ?? data.get(VXLAN.LOCAL6)),
    port: data.get(VXLAN.PORT)?.readUInt16BE(0) ?? 0,
    learning: data.get(VXLAN.LEARNING)?.readUInt8(0) === 1,
    gbp: data.has(VXLAN.GBP),
  };
}
