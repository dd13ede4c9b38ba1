/** Where fleet's API is served besides the client port (fleet.md 1.1). */

import { isAbsolute } from "node:path";
import { ConfigError } from "../../base/config-error.ts";
import { type ListenAddress, listenAddresses, urls } from "../../host/urls.ts";
import { type RunFlags, read } from "./flags.ts";

export interface FleetPortConfig {
  readonly listen: readonly ListenAddress[];
  /** The file of the socket that fleetctl looks for; null: none. `isAsked`: the user named it, and so wants to hear if it fails. */
  readonly socket: { readonly path: string; readonly isAsked: boolean } | null;
}

/** `--fleet-listen` and `--fleet-socket`. Throws ConfigError. */
export function parseFleetPort(flags: RunFlags, { units }: { units: "auto" | "off" }): FleetPortConfig {
  const listen = flags["fleet-listen"];
  const path = flags["fleet-socket"];
  if (path !== undefined && path !== "off" && !isAbsolute(path))
    throw new ConfigError("fleet-socket", `"${path}" must be an absolute path or off`);
  const usual = units === "off" ? null : { path: read({}, "fleet-socket"), isAsked: false };
  return {
    listen: listen ? listenAddresses("fleet-listen", urls("fleet-listen", listen)) : [],
    socket: path === undefined ? usual : path === "off" ? null : { path, isAsked: true },
  };
}
