import { hash } from "node:crypto";

/** The name of the host's end of a replica's veth pair. It stays the same when the replica is attached again. */
export function fixedLinkName(containerId: string): string {
  return `veth${hash("sha256", containerId).slice(0, 11)}`;
}
