/** The keys of [X-Deploy]. docs/reference/service-files.md lists each of them. */
import { distance } from "../../../base/nearest.ts";
import { calendarOf } from "../model/cron.ts";
import type { HealthProbe, SecretUse } from "../model/spec.ts";
import type { SpecWriter } from "./draft.ts";
import { readPorts } from "./ports.ts";
import { reject } from "./problems.ts";
import { readRoute } from "./routes.ts";
import {
  adds,
  boolean,
  bytes,
  choice,
  cpuMillis,
  duration,
  expected,
  type KeyReader,
  secretTarget,
  sets,
  verbatim,
  volume,
  wholeNumber,
  words,
} from "./values.ts";

export const deployKeys: Readonly<Record<string, KeyReader>> = {
  Replicas: sets("replicas", replicaCount),
  Mode: sets("mode", choice("service", "job")),
  Schedule: sets("schedule", schedule),
  Retries: sets("retries", wholeNumber),
  Network: sets("network", choice("overlay", "host")),
  Health: sets("health.probe", probe),
  HealthInterval: sets("health.intervalMs", duration),
  HealthTimeout: sets("health.timeoutMs", duration),
  HealthRetries: sets("health.retries", wholeNumber),
  HealthStartPeriod: sets("health.startPeriodMs", duration),
  Primary: sets("primary", (text) => polledProbe(text, "http PORT PATH, tcp PORT or exec COMMAND")),
  ReplicaSet: sets("replicaSet", verbatim),
  StoreAccess(text, spec) {
    if (boolean(text)) spec.set("storeAccess", true);
  },
  Parallelism: sets("rollout.parallelism", wholeNumber),
  Order: sets("rollout.order", choice("start-first", "stop-first")),
  HealthyFor: sets("rollout.healthyForMs", duration),
  Deadline: sets("rollout.deadlineMs", duration),
  DrainFor: sets("rollout.drainForMs", duration),
  OnFailure: sets("rollout.onFailure", choice("rollback", "pause")),
  TrafficCheck: optOut("rollout.trafficCheck"),
  AutoUpdate: sets("container.autoUpdate", autoUpdate),
  AutoUpdateInterval: sets("container.autoUpdateIntervalMs", duration),
  CPU: sets("cpuMillis", cpuMillis),
  Memory: sets("memoryBytes", bytes),
  Spread: sets("spread", verbatim),
  Rebalance: optOut("rebalance"),
  Volume: adds("volumes", volume),
  SharedPaths: sets("sharedPaths", words),
  CachePaths: sets("cachePaths", words),
  Backup: optOut("backup"),
  BackupExclude: sets("backupExclude", words),
  BackupCommand: sets("backupCommand", words),
  Publish: published,
  Route: readRoute,
  Secret: adds("secrets", secret),
};

/** True if one of our settings is in a section with a name like [X-Deploy], [X-Deployment] or [X-Argosy]. */
export function isMeantForDeploy({ section, name }: { section: string; name: string }): boolean {
  const word = section
    .slice(0, 64)
    .toLowerCase()
    .replace(/^x[-_ ]?/, "");
  return (
    (name === "Sharing" || Object.hasOwn(deployKeys, name)) &&
    ["deploy", "argosy"].some((ours) => word.startsWith(ours) || distance(word, ours) <= 2)
  );
}

/** `yes` sets nothing, so it gives the same spec as a file without the key. */
function optOut(field: "backup" | "rebalance" | "rollout.trafficCheck"): KeyReader {
  return (text, spec) => {
    if (!boolean(text)) spec.set(field, "off");
  };
}

/** `local` follows the name in the cluster, as `registry` does for a pushed image. */
function autoUpdate(text: string): "registry" {
  choice("registry", "local")(text);
  return "registry";
}

function schedule(text: string): string {
  const translation = calendarOf(text);
  return "problem" in translation ? reject(translation.problem) : translation.calendar;
}

function replicaCount(text: string): number | "all" {
  if (text === "all") return text;
  return /^\d+$/.test(text) ? Number(text) : expected("a number or all", text);
}

function probe(text: string): HealthProbe {
  if (words(text).join(" ") === "notify") return { type: "notify" };
  return polledProbe(text, "http PORT PATH, tcp PORT, exec COMMAND or notify");
}

function polledProbe(text: string, forms: string): Exclude<HealthProbe, { type: "notify" }> {
  const [type, ...rest] = words(text);
  const [port = "", path = "/"] = rest;
  if (type === "exec" && rest.length > 0) return { type, command: rest };
  if (/^\d+$/.test(port)) {
    if (type === "tcp" && rest.length === 1) return { type, port: Number(port) };
    if (type === "http" && rest.length <= 2) return { type, port: Number(port), path };
  }
  return expected(forms, text);
}

function published(text: string, spec: SpecWriter): void {
  const [, mapping, local] = /^(\S+)(\s+local)?$/.exec(text) ?? [];
  if (mapping === undefined) expected("[HOSTPORT:]PORT[/udp] [local], one port per line", text);
  readPorts(mapping.replace(/^(\d+)(?=\/|$)/, "$1:$1"), spec, local !== undefined);
}

function secret(text: string): SecretUse {
  const [, name, target] = /^([^\s:]+)(?::(\S+))?$/.exec(text) ?? [];
  if (name === undefined) expected("NAME or NAME:FILE, one secret per line", text);
  return { name, target: secretTarget(target ?? name) };
}
