/** Where fleet's API is served besides the client port (fleet.md 1.1). */
import { isAbsolute } from "node:path";
import { ConfigError, type RunFlags } from "./config.ts";
import { type ListenAddress, listenAddresses, urls } from "./urls.ts";

export interface FleetPortConfig {
  readonly listen: readonly ListenAddress[];
  /** The file of the socket that fleetctl looks for; null: none. `isAsked`: the user named it, and so wants to hear if it fails. */
  readonly socket: { readonly path: string; readonly isAsked: boolean } | null;
}

/** Where fleetctl looks unless it is told otherwise. */
const usualSocket = "/var/run/fleet.sock";

/** `--fleet-listen` and `--fleet-socket`. Throws ConfigError. */
export function parseFleetPort(flags: RunFlags, { units }: { units: "auto" | "off" }): FleetPortConfig {
  const listen = flags["fleet-listen"];
  const path = flags["fleet-socket"];
  if (path !== undefined && path !== "off" && !isAbsolute(path))
    throw new ConfigError("fleet-socket", `"${path}" is not an absolute path, nor off`);
  const usual = units === "off" ? null : { path: usualSocket, isAsked: false };
  return {
    listen: listen ? listenAddresses("fleet-listen", urls("fleet-listen", listen)) : [],
    socket: path === undefined ? usual : path === "off" ? null : { path, isAsked: true },
  };
}
