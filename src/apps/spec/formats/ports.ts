/** Published ports, as Compose and podman write them: `[[ADDRESS:][HOSTPORTS]:]PORTS[/PROTOCOL]`. */
import { type PublishedPort, portsMax } from "../model/spec.ts";
import type { SpecWriter } from "./draft.ts";
import { reject } from "./problems.ts";
import { expected } from "./values.ts";

const syntax = /^(?:(?:(\[[\da-f:]+\]|[\d.]*|::1?):)?(\d+(?:-\d+)?)?:)?(\d+(?:-\d+)?)(?:\/(tcp|udp)?)?$/;

export function readPorts(text: string, spec: SpecWriter, localOnly = false): void {
  const [, given = "", hostRange = "0", range, protocol = "tcp"] = syntax.exec(text.toLowerCase()) ?? [];
  if (range === undefined) expected("[ADDRESS:]HOSTPORT:PORT, with /tcp or /udp if needed", text);
  const address = given.replace(/^\[?::1\]?$/, "127.0.0.1").replace(/^(0\.0\.0\.0|\[?::\]?)$/, "");
  if (address.includes(":") || /^127\.(?!0\.0\.1$)/.test(address))
    reject(`a port cannot be published on ${given}; use 127.0.0.1, or an IPv4 address of a host`);
  if (given.includes(":"))
    spec.warn(`ports are published over IPv4, so ${given} means ${address || "0.0.0.0"}`);
  const [ports, hostPorts] = [portsOf(range), portsOf(hostRange)];
  const assigned = hostRange === "0";
  if (!assigned && ports.length > 1 && ports.length !== hostPorts.length)
    reject(`the ranges in "${text}" differ in length`);
  for (const [index, port] of ports.entries()) {
    const published: PublishedPort = {
      hostPort: assigned ? port : hostPorts[index]!,
      port,
      protocol: protocol === "udp" ? "udp" : "tcp",
    };
    spec.addOnce("publish", {
      ...published,
      ...(localOnly && { localOnly }),
      ...(address && { address }),
      ...(assigned && { assigned }),
    });
  }
}

function portsOf(range: string): number[] {
  const [first = 0, last = first] = range.split("-").map(Number);
  if (last < first || last - first >= portsMax)
    reject(`the range ${range} must have 1 to ${portsMax} ports; for more, use the host's network`);
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}
