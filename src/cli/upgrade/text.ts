/** An upgrade in words. */

import type { Upgrade } from "../../agent/upgrade/core/records.ts";
import { printable } from "../../base/printable.ts";
import { timeText } from "../output.ts";
import { columns } from "../table.ts";

export function hostTable({ hosts, current }: Upgrade): string {
  return columns(hosts, {
    HOST: ({ name }) => name,
    ROLE: ({ role }) => role,
    STATE: ({ name, state }) => (name === current?.host ? "restarting" : state),
  });
}

export function statusText(upgrade: Upgrade | null): string {
  if (!upgrade) return "This cluster has had no upgrade\n";
  const { id, version, startedBy, startedAt, snapshot } = upgrade;
  const lines = [
    `Upgrade ${id}${version ? ` to ${version}` : ""}, started by ${startedBy} at ${timeText(startedAt)}`,
    ...(snapshot ? [`Snapshot: ${snapshot.path} on ${snapshot.host}`] : []),
  ];
  const state = upgrade.state === "running" ? activityOf(upgrade) : outcomeOf(upgrade);
  return `${lines.map(printable).join("\n")}\n\n${hostTable(upgrade)}\n${state}\n`;
}

export function activityOf({ hosts, current, problem, isCancelling }: Upgrade): string {
  if (problem) return `Waiting: ${printable(problem)}`;
  if (current) return `Restarting ${current.host}`;
  if (isCancelling) return "Cancelling";
  return hosts.some(({ state }) => state === "waiting")
    ? "Distributing the executable"
    : "Checking the cluster";
}

export function changesOf(before: Upgrade, after: Upgrade): string[] {
  const states = new Map(before.hosts.map(({ name, state }) => [name, state]));
  const changed = after.hosts.filter(({ name, state }) => state !== states.get(name) && state !== "waiting");
  const { snapshot, problem, current } = after;
  return [
    ...changed.map(({ name, state }) => `${name}: ${state}`),
    ...(snapshot && !before.snapshot ? [`Saved a snapshot as ${snapshot.path} on ${snapshot.host}`] : []),
    ...(current && after.switches !== before.switches ? [`${current.host}: restarting`] : []),
    ...(after.state === "running" && problem && problem !== before.problem ? [activityOf(after)] : []),
  ];
}

export function outcomeOf({ state, hosts, version, problem, isCancelling }: Upgrade): string {
  const skipped = hosts.filter((host) => host.state === "skipped").map(({ name }) => name);
  const except = skipped.length > 0 ? `, except ${skipped.join(", ")}` : "";
  if (state === "succeeded") return `All hosts run ${printable(version ?? "the new executable")}${except}`;
  if (state === "cancelled")
    return `The upgrade was cancelled, and all hosts run their original executables${except}`;
  const changed = hosts.filter(({ isChanged }) => isChanged).length;
  const choices = isCancelling ? "--continue" : "--continue, with --cancel, or with another file";
  return `The upgrade stopped: ${printable(problem ?? "")}
${changed} of ${hosts.length} hosts run a new executable. Fix the cause, then run agent upgrade with ${choices}.`;
}
