/** A change to the kernel in one line, in the words of `ip` and `bridge`: for the log. */
import { assertNever } from "../../base/assert.ts";
import type { Change, Device, ListedEntry } from "./kernel-state.ts";

export function describeChange(change: Change): string {
  switch (change.type) {
    case "delete-device":
      return `${change.type} ${change.device}`;
    case "create-device":
      return `${change.type} ${describeDevice(change.device)}`;
    case "set-device":
      return words(change.type, change.device, "up", { address: change.mac, mtu: change.mtu });
    case "set-entry":
      return `set ${describeEntry(change)}`;
    case "delete-entry":
      return `delete ${describeEntry(change)}`;
    default:
      return assertNever(change);
  }
}

/** A device that we want. */
export function describeDevice(device: Device): string {
  const { kind, name, mac, ...traits } = device;
  return words(name, "type", kind, { address: mac, ...traits });
}

/** One entry of the list that is named. */
export function describeEntry(change: ListedEntry): string {
  const dev = change.entry.device;
  switch (change.list) {
    case "addresses":
      return words("address", change.entry.prefix, { dev });
    case "neighbours":
      return words("neighbour", change.entry.address, { lladdr: change.entry.mac, dev });
    case "forwarding":
      return words("forwarding", change.entry.mac, { dst: change.entry.destination, dev });
    case "tunnelPeers":
      return words("peer", change.entry.subnet, { at: change.entry.address, dev });
    case "wireguardPeers": {
      const { publicKey, address, port, subnets } = change.entry;
      return words("peer", publicKey, { at: `${address} port ${port}`, for: subnets.join(" "), dev });
    }
    case "hooks":
      return words("commands for", change.entry.subnet);
    case "routes": {
      const { destination, gateway: via, onlink, kind } = change.entry;
      return words(
        "route",
        kind === "unicast" ? "" : kind,
        destination,
        { via, dev },
        onlink ? "onlink" : "",
      );
    }
    default:
      return assertNever(change);
  }
}

/** Words as they are, and named values as two words each unless they are null or false. */
function words(...parts: (string | Readonly<Record<string, unknown>>)[]): string {
  return parts
    .flatMap((part) =>
      typeof part === "string"
        ? [part]
        : Object.entries(part).flatMap(([name, value]) =>
            value === null || value === false ? [] : [`${name} ${value}`],
          ),
    )
    .filter((word) => word !== "")
    .join(" ");
}
