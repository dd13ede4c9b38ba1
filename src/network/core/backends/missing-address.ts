import { families } from "../address.ts";
import type { BackendHost } from "./backend.ts";

/** A refusal (backend.ts) where the external interface has no address of a family that the network has. */
export function missingAddress({ external, networks }: BackendHost): string | null {
  for (const family of families) {
    if (networks[family] === null || external.addresses[family] !== null) continue;
    const name = family === "ipv4" ? "IPv4" : "IPv6";
    return `interface ${external.name} has no ${name} address, which the tunnel requires; assign one or remove ${name} from the network configuration`;
  }
  return null;
}
