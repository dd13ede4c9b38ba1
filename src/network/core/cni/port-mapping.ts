/** Published ports: what the runtime passes to a plugin with the capability portMappings. */
import { type AddressText, addressBytes } from "../address.ts";
import { fieldOf } from "../json.ts";
import { cniError } from "./errors.ts";
import { fieldsOf, listOf, numberOf, textOf } from "./fields.ts";

export const protocols = ["tcp", "udp", "sctp"] as const;
export type Protocol = (typeof protocols)[number];

export interface PortMapping {
  readonly protocol: Protocol;
  readonly hostPort: number;
  readonly containerPort: number;
  /** The only address of the host that the port is published on; null: all of them. */
  readonly hostIp: AddressText | null;
}

/** Reads `[{hostPort, containerPort, protocol, hostIP}]`. Kubernetes passes ports that are not published as host port 0. Throws CniError. */
export function parsePortMappings(value: unknown): PortMapping[] {
  const mappings = listOf(value, "runtimeConfig.portMappings").map((entry) =>
    fieldsOf(entry, "runtimeConfig.portMappings"),
  );
  return mappings
    .filter((mapping) => fieldOf(mapping, "hostPort") !== 0)
    .map((mapping) => ({
      protocol: protocolOf(textOf(fieldOf(mapping, "protocol"), "protocol", "tcp").toLowerCase()),
      hostPort: numberOf(fieldOf(mapping, "hostPort"), "hostPort", [1, 65535]),
      containerPort: numberOf(fieldOf(mapping, "containerPort"), "containerPort", [1, 65535]),
      hostIp: hostIpOf(textOf(fieldOf(mapping, "hostIP"), "hostIP", null)),
    }));
}

function protocolOf(text: string): Protocol {
  const protocol = protocols.find((known) => known === text);
  if (protocol) return protocol;
  throw cniError(
    "configuration",
    `unknown protocol ${text} in port mapping`,
    `supported: ${protocols.join(", ")}`,
  );
}

/** The address of everything is every address. */
function hostIpOf(text: string | null): AddressText | null {
  if (text === null || text === "0.0.0.0" || text === "::") return null;
  if (addressBytes(text)) return text;
  throw cniError("configuration", `invalid hostIP ${text} in port mapping`);
}
