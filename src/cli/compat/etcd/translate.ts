/**
 * Flags of `etcd` -> flags of `agent run`. Most have the same name and mean the same; here are etcd's defaults, the combinations that it
 * refuses, and what is called otherwise.
 */

import type { FlagName, RunFlags } from "../../../agent/config/flags.ts";
import type { Remark } from "../../../agent/run-agent.ts";
import { primaryAddress } from "../../../host/primary-address.ts";
import { failure } from "../../errors.ts";
import { truthOf } from "../etcdctl/flags.ts";
import { adjust, type EtcdValues } from "./adjust.ts";
import { etcdFlags } from "./flag-table.ts";

/** Ways to say who is in a new cluster. */
const bootstraps = ["initial-cluster", "discovery", "discovery-srv", "discovery-endpoints"];

export interface Translation {
  readonly flags: RunFlags;
  readonly remarks: readonly Remark[];
}

/** Throws CliError `cli.failed` for flags that contradict each other. */
export function translate(values: ReadonlyMap<string, string>): Translation {
  const { flags: given, replaced } = adjust(withoutPlaceholders(values));
  const chosen = bootstraps.filter((flag) => given[flag] !== undefined);
  if (chosen.length > 1) {
    const list = chosen.map((flag) => `--${flag}`).join(" and ");
    throw failure(`multiple discovery or bootstrap flags are set: ${list}; choose one`);
  }
  if (given.proxy !== undefined && given.proxy !== "off")
    throw failure('--proxy: the v2 proxy is not supported; use "agent run --role worker --servers URLS"');
  const idle = idleFlags(given);
  const used = Object.entries(given).filter(([flag]) => etcdFlags.get(flag)!.idle === undefined);
  const flags = { ...defaults(given), ...Object.fromEntries(used), ...renamed(given) };
  const remarks = [
    { message: "ignoring flags that have no effect", fields: { flags: idle } },
    { message: "flag values were replaced by the nearest supported ones", fields: { flags: replaced } },
  ];
  return { flags, remarks: remarks.filter(({ fields }) => Object.keys(fields.flags).length > 0) };
}

export function usesDiscovery(values: ReadonlyMap<string, string>): boolean {
  return bootstraps.slice(1).some((flag) => values.get(flag));
}

/** Leaves out empty values, and the `--initial-cluster` of etcd's sample files, which etcd rewrites for the member's name. */
function withoutPlaceholders(values: ReadonlyMap<string, string>): EtcdValues {
  const isReplaced = (values.get("name") || "default") !== "default" && !usesDiscovery(values);
  const sample = isReplaced ? etcdFlags.get("initial-cluster")!.initial : "";
  const isPlaceholder = (name: string, value: string): boolean =>
    value === "" || (name === "initial-cluster" && value === sample);
  return Object.fromEntries([...values].filter(([name, value]) => !isPlaceholder(name, value)));
}

/** With the reason, those that ask for something else than their default. */
function idleFlags(given: EtcdValues): Record<string, string> {
  const reasons: Record<string, string> = {};
  for (const [name, value] of Object.entries(given)) {
    const { idle, initial } = etcdFlags.get(name)!;
    if (idle !== undefined && value !== initial) reasons[name] = idle;
  }
  return reasons;
}

function defaults(given: EtcdValues): RunFlags {
  const name = given.name ?? "default";
  const listenPeer = given["listen-peer-urls"] ?? "http://localhost:2380";
  const local = "http://localhost:2380";
  // An address for all interfaces is none that others could call.
  const everywhere = /^(https?):\/\/(?:0\.0\.0\.0)?:(\d+)/.exec(listenPeer);
  return {
    name,
    "data-dir": `${name}.etcd`,
    "listen-peer-urls": listenPeer,
    ...(given["initial-cluster"] === undefined
      ? {
          "initial-advertise-peer-urls": everywhere
            ? `${everywhere[1]}://${primaryAddress()}:${everywhere[2]}`
            : local,
        }
      : {}),
    "listen-client-urls": "http://localhost:2379",
    // Only a configuration file may leave it out beside the other; then it follows from where we listen.
    "advertise-client-urls": given["listen-client-urls"] === undefined ? "http://localhost:2379" : undefined,
    "discovery-fallback": "proxy",
    units: "off",
    // It runs no units, and has no such flag. The agents that run them decide for themselves.
    "allow-unauthenticated-units": "true",
    network: "off",
  };
}

/** What has another name, or other values. Absent ones must not hide a default. */
function renamed(given: EtcdValues): RunFlags {
  const http = given["listen-client-http-urls"];
  const client = given["listen-client-urls"] ?? "http://localhost:2379";
  return {
    "log-format": given["log-format"] === "console" ? "text" : "etcd",
    "log-level": logLevel(given),
    "log-outputs": logOutputs(given["log-outputs"] ?? "default"),
    ...(http === undefined ? {} : { "listen-client-urls": `${client},${http}` }),
    ...featureGates(given["feature-gates"] ?? ""),
  };
}

function logLevel(given: EtcdValues): string {
  if (given.debug === "true") return "debug";
  const level = given["log-level"]?.toLowerCase() ?? "info";
  if (level === "warning") return "warn";
  return ["dpanic", "panic", "fatal"].includes(level) ? "error" : level;
}

/** Under systemd the journal reads stderr. */
function logOutputs(text: string): string {
  const names = text.split(",").map((name) => name.trim().replace(/^file:\/\/(localhost)?(?=\/)/, ""));
  return names.map((name) => (["default", "systemd/journal"].includes(name) ? "stderr" : name)).join(",");
}

const gates: ReadonlyMap<string, FlagName> = new Map([
  ["InitialCorruptCheck", "initial-corrupt-check"],
  ["CompactHashCheck", "compact-hash-check-enabled"],
]);

/** The others change nothing here. */
function featureGates(text: string): RunFlags {
  const flags: Record<string, string> = {};
  for (const part of text.split(",").filter((piece) => piece.trim() !== "")) {
    const [name = "", value = ""] = part.split("=").map((piece) => piece.trim());
    const on = truthOf(value.toLowerCase());
    if (on === null) throw failure(`--feature-gates: "${part}" is not of the form Name=true`);
    const flag = gates.get(name);
    if (flag !== undefined) flags[flag] = String(on);
  }
  return flags;
}
