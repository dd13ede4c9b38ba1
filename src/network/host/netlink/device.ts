/** Devices of ours as links: the kinds that rtnetlink makes, each with its own attributes. Pure codec. */
import { assertNever } from "../../../base/assert.ts";
import type { ActualDevice, Device, TunDevice } from "../../core/kernel-state.ts";
import { ipipData, ipipTraits } from "./ipip.ts";
import { encodeNewLink, type Link } from "./link.ts";
import { decodeAttributes } from "./message.ts";
import { vxlanData, vxlanTraits } from "./vxlan.ts";

/** All but TUN devices, which come from a file. */
export type LinkDevice = Exclude<Device, TunDevice>;

/** The request for a new device. */
export function encodeDevice(device: LinkDevice): Buffer[] {
  return encodeNewLink(device, dataOf(device));
}

function dataOf(device: LinkDevice): Buffer[] {
  switch (device.kind) {
    case "vxlan":
      return vxlanData(device);
    case "ipip":
      return ipipData(device);
    // Its key, port and peers follow by generic netlink.
    case "wireguard":
      return [];
    default:
      return assertNever(device);
  }
}

const traitsOf: Readonly<Record<string, (data: Map<number, Buffer>) => ActualDevice["traits"]>> = {
  vxlan: vxlanTraits,
  ipip: ipipTraits,
};

/** A link as the core compares it; of other kinds than ours without traits. */
export function decodeDevice({ kind, name, index, up, mac, mtu, data }: Link): ActualDevice {
  const read = Object.hasOwn(traitsOf, kind) ? traitsOf[kind] : undefined;
  return { kind, name, index, up, mac, mtu, traits: read && data ? read(decodeAttributes(data)) : {} };
}
