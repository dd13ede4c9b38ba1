/** The flags of the JSON gateway and of browser access (etcd.md 12.7, 12.8). */

import { ConfigError } from "../../base/config-error.ts";
import type { AccessOptions } from "../../store/api/gateway/access.ts";
import { type RunFlags, read } from "./flags.ts";

export interface GatewayConfig extends AccessOptions {
  /** Whether /v3 is served at all. */
  readonly enabled: boolean;
}

/** Throws ConfigError. */
export function parseGateway(flags: RunFlags): GatewayConfig {
  return {
    enabled: read(flags, "enable-grpc-gateway"),
    cors: origins(flags.cors),
    hostWhitelist: list("host-whitelist", flags["host-whitelist"]),
  };
}

/** What a browser calls the place a page is from; anything else would never match. */
function origins(text: string | undefined): string[] {
  const given = list("cors", text);
  const wrong = given.find((origin) => origin !== "*" && !/^[a-z][a-z0-9+.-]*:\/\/[^/]+$/i.test(origin));
  if (wrong === undefined) return given;
  throw new ConfigError("cors", `"${wrong}" is not an origin such as https://example.com, or * for all`);
}

/** A comma list; absent is empty, which allows all. */
function list(flag: string, text: string | undefined): string[] {
  if (text === undefined) return [];
  const names = text.split(",").map((name) => name.trim());
  if (names.includes("")) throw new ConfigError(flag, `"${text}" has an empty name; remove the extra comma`);
  return names;
}
