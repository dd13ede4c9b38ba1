/**
 * The public address of a host behind 1:1 NAT, on its loopback device. The host and its replicas then reach it even if the provider does
 * not send such traffic back. It has host scope, so the kernel never uses it as the source of a packet that leaves.
 */
import { natAddress, natLabel } from "../../host/primary-address.ts";
import { hostPrefix } from "../core/address.ts";
import { addressType, encodeLabelledAddress } from "./netlink/address.ts";
import { flag } from "./netlink/message.ts";
import { RequestSocket } from "./netlink/request-socket.ts";
import { openProbeCalls } from "./probe/calls.ts";

/** Null removes it. Rejects with AgentError. */
export async function setNatAddress(address: string | null): Promise<void> {
  const present = natAddress();
  if (present === address) return;
  const netlink = new RequestSocket(await openProbeCalls());
  const change = (verb: string, target: string, type: number, flags: number): void => {
    const entry = { index: 1, prefix: hostPrefix(target), scope: 254 };
    const parts = encodeLabelledAddress(entry, natLabel, Number.POSITIVE_INFINITY);
    netlink.change({ operation: `${verb} the public address ${target}`, type, flags, parts });
  };
  try {
    if (present) change("remove", present, addressType.DEL, 0);
    if (address) change("add", address, addressType.NEW, flag.CREATE | flag.REPLACE);
  } finally {
    netlink.close();
  }
}
