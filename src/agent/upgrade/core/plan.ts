/**
 * The leader's next step in an upgrade. It depends only on the record and on what the hosts report, so any leader can continue.
 *
 *     stage on all hosts ─► snapshot ─► for each host: switch ─► healthy? ─► accept ─► succeeded
 *                                                                   └─ no: the host reverts ─► stopped
 */
import {
  type Cluster,
  healthProblem,
  hostProblem,
  quorumProblem,
  reportOf,
  runsOneOf,
  workingParts,
} from "./cluster.ts";
import { type Action, stagingId, trialId, type Upgrade, type UpgradeHost } from "./records.ts";

export interface Facts extends Cluster {
  /** The host that decides. */
  readonly leader: string;
  /** Since the upgrade last made progress, or this host became the leader. */
  readonly waitedMs: number;
}

export type Step =
  | { readonly type: "write"; readonly upgrade: Upgrade; readonly reason: string }
  | { readonly type: "order"; readonly action: Action; readonly hosts: readonly string[] }
  | { readonly type: "snapshot" }
  | { readonly type: "hand-over"; readonly to: string }
  | { readonly type: "wait" };

/** A new agent must have run this long, so that one that exits soon after its start is not accepted. */
export const settleMs = 5000;
/** Added to a host's own time limit. systemd gives the old agent 90 s to stop. */
const graceMs = 120_000;
/** A shorter wait is normal, and not worth a write. */
const quietMs = 20_000;
const downloadsMax = 4;
const wait: Step = { type: "wait" };

/** The hosts whose responses `nextStep` needs. */
export function hostsToAsk(upgrade: Upgrade, leader: string): string[] {
  const servers = upgrade.hosts.filter(({ role }) => role === "server");
  const others = [...toStage(upgrade), ...toSwitch(upgrade, leader).slice(0, 1)];
  const names = [...servers, ...others].map(({ name }) => name);
  return [...new Set([...names, ...(upgrade.current ? [upgrade.current.host] : [])])];
}

/** Changes whenever the upgrade makes progress. */
export function progressOf(upgrade: Upgrade): string {
  return JSON.stringify({ ...upgrade, problem: null });
}

export function nextStep(upgrade: Upgrade, facts: Facts): Step {
  const updated = withCurrentHosts(upgrade, facts);
  if (updated) return write(updated, "the cluster's hosts changed");
  if (upgrade.current) return watchCurrent(upgrade, upgrade.current, facts);
  if (upgrade.state !== "running") return wait;
  if (toStage(upgrade).length > 0) return stage(upgrade, facts);
  const [next] = toSwitch(upgrade, facts.leader);
  if (next) return beginSwitch(upgrade, next, facts);
  const state = upgrade.isCancelling ? "cancelled" : "succeeded";
  return write({ ...upgrade, state }, state);
}

export function stop(upgrade: Upgrade, problem: string): Extract<Step, { type: "write" }> {
  return { type: "write", upgrade: { ...upgrade, state: "stopped", problem }, reason: problem };
}

function toStage({ hosts, isCancelling }: Upgrade): UpgradeHost[] {
  return isCancelling ? [] : hosts.filter(({ state }) => state === "waiting").slice(0, downloadsMax);
}

/** Workers come first, because a bad executable costs least there. */
function toSwitch({ hosts, isCancelling }: Upgrade, leader: string): UpgradeHost[] {
  const rank = ({ name, role }: UpgradeHost): number => (name === leader ? 2 : role === "server" ? 1 : 0);
  return hosts
    .filter(({ state, isChanged }) => (isCancelling ? isChanged && state !== "skipped" : state === "ready"))
    .toSorted((a, b) => rank(a) - rank(b));
}

/** Null if the record lists the cluster's hosts. */
function withCurrentHosts(upgrade: Upgrade, facts: Facts): Upgrade | null {
  const joined = new Map(
    facts.hosts.filter(({ state }) => state !== "joining").map((host) => [host.name, host]),
  );
  const kept = upgrade.hosts.filter(({ name, role }) => joined.get(name)?.role === role);
  const known = new Set(kept.map(({ name }) => name));
  const added = [...joined.values()]
    .filter(({ name }) => !known.has(name))
    .map(({ name, role }): UpgradeHost => ({ name, role, state: "waiting", isChanged: false }));
  if (kept.length === upgrade.hosts.length && added.length === 0) return null;
  const current = upgrade.current && known.has(upgrade.current.host) ? upgrade.current : null;
  return { ...upgrade, hosts: [...kept, ...added], current };
}

function stage(upgrade: Upgrade, facts: Facts): Step {
  const idle: string[] = [];
  let obstacle: string | undefined;
  for (const { name } of toStage(upgrade)) {
    const problem = hostProblem(name, facts.responses.get(name) ?? "unreachable", upgrade.executables);
    if (problem) return stop(upgrade, problem);
    const report = reportOf(facts, name);
    if (!report) {
      obstacle = `${name} does not respond`;
      continue;
    }
    if (runsOneOf(report, upgrade.executables))
      return write(withHost(upgrade, name, { state: "upgraded" }), `${name} already runs the executable`);
    const staging = report.staging?.id === stagingId(upgrade) ? report.staging : null;
    if (staging?.state === "failed") return stop(upgrade, `${name}: ${staging.detail}`);
    if (staging?.state === "ready") {
      const version = upgrade.version ?? staging.detail;
      if (version !== staging.detail)
        return stop(upgrade, `the files are of different releases, ${version} and ${staging.detail}`);
      return write({ ...withHost(upgrade, name, { state: "ready" }), version }, `${name} is ready`);
    }
    if (staging?.state === "working") continue;
    idle.push(name);
    obstacle = `${name}: ${staging?.detail ?? "the download has not started"}`;
  }
  if (obstacle === undefined) return wait;
  return blocked(
    upgrade,
    facts,
    obstacle,
    idle.length > 0 ? { type: "order", action: "stage", hosts: idle } : wait,
  );
}

function beginSwitch(upgrade: Upgrade, { name }: UpgradeHost, facts: Facts): Step {
  const problem = restartProblem(upgrade, name, facts);
  const report = reportOf(facts, name);
  if (problem || !report) return blocked(upgrade, facts, problem ?? `${name} does not respond`);
  if (upgrade.isCancelling && !report.isChanged)
    return write(withHost(upgrade, name, { state: "restored", isChanged: false }), `${name} is unchanged`);
  if (!upgrade.isCancelling && upgrade.snapshot === null) return { type: "snapshot" };
  const successor = facts.hosts.find(
    (host) =>
      host.isVoter && !host.isWitness && host.name !== name && stateOf(upgrade, host.name) !== "skipped",
  );
  if (name === facts.leader && successor)
    return blocked(upgrade, facts, `${successor.name} has not become the leader`, {
      type: "hand-over",
      to: successor.name,
    });
  // After the handover, because only a leader that stays knows enough links while some servers run the previous release.
  const missingQuorum = quorumProblem(facts, name);
  if (missingQuorum) return blocked(upgrade, facts, missingQuorum);
  const current = { host: name, working: workingParts(hostOf(facts, name), report) };
  return write({ ...upgrade, current, switches: upgrade.switches + 1 }, `restarting ${name}`);
}

function watchCurrent(
  upgrade: Upgrade,
  { host: name, working }: NonNullable<Upgrade["current"]>,
  facts: Facts,
): Step {
  const report = reportOf(facts, name);
  if (!report) return blocked(upgrade, facts, `${name} does not respond`);
  const trial = report.trial?.id === trialId(upgrade) ? report.trial : null;
  const idle = { ...upgrade, current: null };
  if (trial?.state === "accepted") {
    const state = report.isChanged ? "upgraded" : "restored";
    const done = withHost(idle, name, { state, isChanged: report.isChanged });
    return write(done, `${name} is ${state}`);
  }
  if (trial?.state === "reverted") {
    const problem = `${name} returned to its previous executable: ${trial.detail}`;
    // The admin has already chosen to go back, which is what this host did.
    if (upgrade.isCancelling && !report.isChanged) return write(idle, problem);
    const lastSeen = upgrade.state === "running" && upgrade.problem ? ` (${upgrade.problem})` : "";
    return stop(idle, problem + lastSeen);
  }
  if (upgrade.state !== "running") return trial ? wait : write(idle, `${name} did not restart`);
  if (!trial) {
    // Another server may have failed since this host was chosen.
    const problem = restartProblem(upgrade, name, facts) ?? quorumProblem(facts, name);
    const order: Step = { type: "order", action: "switch", hosts: [name] };
    return blocked(upgrade, facts, problem ?? `${name} has not restarted`, problem ? wait : order);
  }
  const parts = workingParts(hostOf(facts, name), report);
  const missing = [...new Set(["store", "check-ins", ...working])].filter((part) => !parts.includes(part));
  if (missing.length > 0) return blocked(upgrade, facts, `not working on ${name}: ${missing.join(", ")}`);
  if (trial.state === "reverting" || report.uptimeMs < settleMs)
    return blocked(upgrade, facts, `${name} is starting`);
  return blocked(upgrade, facts, `${name} is restarting`, { type: "order", action: "accept", hosts: [name] });
}

/** A worker that is down does not hold up a return to the original executables, unless it is its turn. */
function restartProblem(upgrade: Upgrade, host: string, facts: Facts): string | null {
  const skipped = new Set(upgrade.hosts.filter(({ state }) => state === "skipped").map(({ name }) => name));
  return healthProblem(facts, (name) => name === host || !(upgrade.isCancelling || skipped.has(name)));
}

/** Does `meanwhile`, but records the problem once it lasts, and stops the upgrade in the end. */
function blocked(upgrade: Upgrade, { waitedMs }: Facts, problem: string, meanwhile: Step = wait): Step {
  if (upgrade.state !== "running") return wait;
  if (waitedMs > upgrade.timeoutMs + graceMs) return stop(upgrade, problem);
  const isNews = waitedMs > quietMs && upgrade.problem !== problem && meanwhile.type === "wait";
  return isNews
    ? { type: "write", upgrade: { ...upgrade, problem }, reason: `waiting: ${problem}` }
    : meanwhile;
}

function write(upgrade: Upgrade, reason: string): Step {
  const problem = upgrade.state === "stopped" ? upgrade.problem : null;
  return { type: "write", upgrade: { ...upgrade, problem }, reason };
}

function withHost(upgrade: Upgrade, name: string, change: Partial<UpgradeHost>): Upgrade {
  return {
    ...upgrade,
    hosts: upgrade.hosts.map((host) => (host.name === name ? { ...host, ...change } : host)),
  };
}

const stateOf = ({ hosts }: Upgrade, name: string) => hosts.find((host) => host.name === name)?.state;
const hostOf = ({ hosts }: Facts, name: string) => hosts.find((host) => host.name === name)!;
