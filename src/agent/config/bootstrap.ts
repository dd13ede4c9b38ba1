/** How a new member learns who else is in its cluster, where `--initial-cluster` does not say it (etcd.md 17.2, 17.3). */

import { withHost } from "../../base/address-text.ts";
import { ConfigError } from "../../base/config-error.ts";
import type { DialTls } from "../../host/tls/port-tls.ts";
import { endpointUrls } from "../../host/urls.ts";
import type { Bootstrap } from "../../store/server/options.ts";
import { type RunFlags, read } from "./flags.ts";

const flagsOf = ["initial-cluster", "discovery", "discovery-srv", "discovery-endpoints"] as const;

/** Undefined: `--initial-cluster` says it, or there is nobody else. Throws ConfigError. */
export function parseBootstrap(flags: RunFlags): Bootstrap | undefined {
  const given = flagsOf.filter((flag) => flags[flag]);
  if (given.length > 1) throw new ConfigError(given[1]!, `cannot be given together with --${given[0]}`);
  const { discovery, "discovery-srv": domain, "discovery-token": token } = flags;
  const whenFull = read(flags, "discovery-fallback");
  if (discovery) return { type: "service", url: serviceUrl(withHost(discovery)), whenFull };
  if (domain) return { type: "dns", domain, suffix: suffix(flags["discovery-srv-name"]) };
  if (!flags["discovery-endpoints"]) {
    if (!token) return undefined;
    throw new ConfigError(
      "discovery-token",
      "needs --discovery-endpoints, the client URLs of an etcd cluster",
    );
  }
  if (!token) throw new ConfigError("discovery-token", "is required with --discovery-endpoints");
  const secure = Boolean(flags["discovery-cacert"] || flags["discovery-cert"]);
  const endpoints = endpointUrls("discovery-endpoints", flags["discovery-endpoints"], secure);
  return { type: "cluster", token, endpoints, dial: dialOf(flags), user: userOf(flags) };
}

function dialOf(flags: RunFlags): DialTls {
  return {
    tls: {
      caFile: flags["discovery-cacert"],
      certFile: flags["discovery-cert"],
      keyFile: flags["discovery-key"],
      insecureSkipVerify: read(flags, "discovery-insecure-skip-tls-verify") === "true",
    },
    flags: { caFile: "discovery-cacert", certFile: "discovery-cert", keyFile: "discovery-key" },
  };
}

/** `NAME:PASSWORD`, or the password in a flag of its own. */
function userOf(flags: RunFlags): { name: string; password: string } | null {
  const { "discovery-user": user, "discovery-password": password } = flags;
  if (!user) return null;
  if (password) return { name: user, password };
  const colon = user.indexOf(":");
  if (colon > 0) return { name: user.slice(0, colon), password: user.slice(colon + 1) };
  throw new ConfigError("discovery-user", "needs a password: NAME:PASSWORD, or --discovery-password");
}

function serviceUrl(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url && ["http:", "https:"].includes(url.protocol) && url.pathname !== "/")
    return text.replace(/\/+$/, "");
  const example = "https://discovery.example.com/v2/keys/discovery/TOKEN";
  throw new ConfigError("discovery", `"${text}" is not a discovery token URL such as ${example}`);
}

function suffix(name: string | undefined): string {
  return name ? `-${name}` : "";
}
