/** The names of routes and targets inside HAProxy, and the paths of its files. */
import { sha1 } from "@noble/hashes/legacy.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { utf8 } from "../../../../base/bytes.ts";
import { isProtected, type Route, routeId } from "../../../spec/model/route.ts";
import type { SecretRef, Target } from "./state.ts";

/** Relative to the run directory. HAProxy can write only to `sockets`. */
export const proxyFiles = {
  config: "haproxy.cfg",
  certificateList: "certificates.list",
  certificates: "certificates",
  maps: "maps",
  secrets: "secrets",
  check: "check",
  gateSocket: "gate.socket",
  gateState: "gate.json",
  sockets: "sockets",
  masterSocket: "sockets/master",
  probeSocket: "sockets/Probe",
  workerSocket: "sockets/worker",
} as const;

/** One word that HAProxy reads unchanged: single quotes prevent the expansion of variables. */
export function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

export function digest(text: string): string {
  return bytesToHex(sha1(utf8.encode(text))).slice(0, 20);
}

/** The route's ID in the characters that HAProxy allows. The proxy's own backends start with a capital letter, and a host never does. */
export function backendName(route: Pick<Route, "host" | "path" | "exact">): string {
  return routeId(route).replace(/[^A-Za-z0-9.-]/g, (char) =>
    char === "/" ? ":" : `_${char.charCodeAt(0).toString(16)}`,
  );
}

/** HAProxy's variable with a backend's failures. backend.ts describes its fields. */
export function failureVariable(backend: string): string {
  return `proc.failed_${digest(backend)}`;
}

/** A comment in the route's backend that identifies its protection. A running proxy may have it from an earlier release. */
export function protectionComment(route: Route): string | null {
  const { allow, basicAuth, forwardAuth } = route;
  const parts = [routeId(route), allow, basicAuth, ...(forwardAuth ? [forwardAuth] : [])];
  return isProtected(route) ? `# protection ${digest(JSON.stringify(parts))}` : null;
}

/** It contains all settings of the server, so a changed server is a new one. */
export function serverName({ address, port }: Target, { h2c }: Route): string {
  return `${address}:${port}${h2c ? ":h2c" : ""}`;
}

export function addressOfServer(name: string): string {
  return name.split(":")[0]!;
}

export function secretKey({ name, version }: SecretRef): string {
  return `${name}@${version}`;
}
