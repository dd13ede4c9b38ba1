/** How an admin's commands change the record. They throw UpgradeError. */
import { isTooOld, tooOldProblem } from "../../../base/previous-release/hosts.ts";
import { type Cluster, healthProblem, hostProblem, reportOf, runsOneOf } from "./cluster.ts";
import { UpgradeError } from "./errors.ts";
import type { Executable } from "./executable.ts";
import { isUnfinished, type Upgrade, type UpgradeHost } from "./records.ts";

export interface StartRequest
  extends Pick<Upgrade, "id" | "storeId" | "startedBy" | "startedAt" | "timeoutMs"> {
  readonly executables: readonly Executable[];
  readonly skip: readonly string[];
}

const problemsShownMax = 10;
const conflict = (message: string): UpgradeError => new UpgradeError("upgrade.conflict", message);

/** `cluster` has the responses of all hosts. A stopped upgrade goes on with the new executables. */
export function start(
  previous: Upgrade | null,
  { skip, ...request }: StartRequest,
  cluster: Cluster,
): Upgrade {
  const { executables } = request;
  const stopped = isUnfinished(previous) ? previous : null;
  if (stopped?.state === "running")
    throw conflict("an upgrade is running; see agent upgrade --follow, or agent upgrade --cancel");
  if (stopped?.current && !skip.includes(stopped.current.host))
    throw conflict(
      `${stopped.current.host} has not returned from its restart; start it, remove it, or pass --skip`,
    );
  if (new Set(executables.map(({ architecture }) => architecture)).size < executables.length)
    throw new UpgradeError("upgrade.invalid", "pass one executable per architecture");
  assertKnown(skip, cluster.hosts);
  const joined = cluster.hosts.filter(({ state }) => state !== "joining");
  const problems = [
    ...joined.filter(isTooOld).map((host) => tooOldProblem(host.name, host)),
    healthProblem(cluster, (name) => !skip.includes(name)),
    ...joined.map(({ name }) =>
      skip.includes(name)
        ? null
        : hostProblem(name, cluster.responses.get(name) ?? "unreachable", executables),
    ),
  ].filter((problem) => problem !== null);
  if (problems.length > 0) {
    const more = problems.length - problemsShownMax;
    const shown = [
      ...problems.slice(0, problemsShownMax),
      ...(more > 0 ? [`${more} more hosts have problems`] : []),
    ];
    throw conflict(`cannot upgrade, and nothing was changed: ${shown.join(". ")}`);
  }
  const hosts = joined.map(({ name, role }): UpgradeHost => {
    const report = reportOf(cluster, name);
    const state = report && runsOneOf(report, executables) ? "upgraded" : "waiting";
    const isChanged = stopped !== null && report?.isChanged === true;
    return { name, role, state: skip.includes(name) ? "skipped" : state, isChanged };
  });
  return {
    format: 1,
    ...request,
    id: stopped?.id ?? request.id,
    state: "running",
    isCancelling: false,
    version: null,
    attempt: (stopped?.attempt ?? 0) + 1,
    switches: stopped?.switches ?? 0,
    snapshot: null,
    hosts,
    current: null,
    problem: null,
  };
}

export interface ResumeRequest {
  readonly skip: readonly string[];
  readonly timeoutMs?: number | undefined;
}

/** Hosts that were ready are prepared again, because their files may have changed meanwhile. */
export function resume(upgrade: Upgrade | null, { skip, timeoutMs }: ResumeRequest): Upgrade {
  if (!isUnfinished(upgrade)) throw conflict("no upgrade is running or stopped; see agent upgrade --status");
  assertKnown(skip, upgrade.hosts);
  const { current } = upgrade;
  const skipsCurrent = current !== null && skip.includes(current.host);
  if (skipsCurrent && upgrade.state === "running")
    throw conflict(`${current.host} is restarting; wait until it is done, or the upgrade has stopped`);
  const hosts = upgrade.hosts.map((host): UpgradeHost => {
    if (skip.includes(host.name)) return { ...host, state: "skipped" };
    return host.state === "ready" ? { ...host, state: "waiting" } : host;
  });
  return {
    ...upgrade,
    state: "running",
    timeoutMs: timeoutMs ?? upgrade.timeoutMs,
    attempt: upgrade.attempt + 1,
    hosts,
    current: skipsCurrent ? null : current,
    problem: null,
  };
}

/** A host that is restarting finishes that first. */
export function cancel(upgrade: Upgrade | null, request: ResumeRequest): Upgrade {
  return { ...resume(upgrade, request), isCancelling: true };
}

function assertKnown(names: readonly string[], hosts: readonly { readonly name: string }[]): void {
  const unknown = names.find((name) => !hosts.some((host) => host.name === name));
  if (unknown !== undefined)
    throw new UpgradeError("upgrade.invalid", `--skip: there is no host named ${unknown}; see agent status`);
}
