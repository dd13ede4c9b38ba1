/**
 * The ports through which other machines can write the store without credentials. Units run as root, and their files come from the store,
 * so one such port on any host gives root on all of them. Loopback addresses and unix sockets count as closed.
 */
import type { Problem } from "../../../base/problem.ts";

export interface OpenPort {
  /** The name of the agent or member that listens. */
  readonly host: string;
  readonly address: string;
  /** `was-client`: authentication was enabled while the port was open, which any client could have done. */
  readonly kind: "client" | "was-client" | "peer";
}

const kinds: readonly unknown[] = ["client", "was-client", "peer"] satisfies OpenPort["kind"][];
const portsMax = 16;
const listedMax = 3;

/** Reads what another agent has sent. Null if it is malformed. */
export function readOpenPorts(body: unknown): OpenPort[] | null {
  const ports = (body as { ports?: unknown } | null)?.ports;
  if (!Array.isArray(ports)) return null;
  const isText = (value: unknown): boolean => typeof value === "string" && /^\P{Cc}{0,300}$/u.test(value);
  if (!ports.every((port) => isText(port?.host) && isText(port.address) && kinds.includes(port.kind)))
    return null;
  return ports.slice(0, portsMax).map(({ host, address, kind }) => ({ host, address, kind }));
}

/** Why no unit may start. Null without an open port. */
export function openStoreProblem(ports: readonly OpenPort[]): Problem | null {
  if (ports.length === 0) return null;
  const places = [...new Set(ports.map(placeText))];
  const more = places.length > listedMax ? ` and ${places.length - listedMax} more` : "";
  const has = (kind: OpenPort["kind"]): boolean => ports.some((port) => port.kind === kind);
  const steps = [
    ...(has("client") ? ["require client certificates or enable authentication"] : []),
    ...(has("peer") ? ["require peer certificates"] : []),
  ];
  const listed = `${places.slice(0, listedMax).join(", ")}${more}`;
  const accept = "or accept the risk with agent run --allow-unauthenticated-units on every host";
  if (steps.length === 0)
    return {
      problem: `no unit is started, because any client of ${listed} could have been the one that enabled authentication`,
      advice: `check the users and units and restart that agent, ${accept}`,
    };
  return {
    problem: `no unit is started, because anyone who reaches ${listed} can write the store, and could run commands as root`,
    advice: `${steps.join(", and ")} (docs/guide/compat/security.md), ${accept}`,
  };
}

function placeText({ host, address, kind }: OpenPort): string {
  return `${address} (${host === "" ? "" : `${host}, `}${kind === "peer" ? "peer" : "client"} port)`;
}
