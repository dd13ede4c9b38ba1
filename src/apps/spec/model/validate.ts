/** Validates the services of a deploy: each field (spec.ts), then each service, then the deploy as a whole. */

import { invalid, ServiceError } from "../../../cluster/records/core/service-error.ts";
import { defaultProject, isProjectName } from "../../../cluster/trust/core/project-patterns.ts";
import { addressBytes } from "../../../network/core/address.ts";
import { fleetOptions, requirementsOf, requirementsProblem } from "../../../units/core/requirements.ts";
import type { UnitOption } from "../../../units/core/unit-file.ts";
import { parseCalendar } from "../../../units/supervisor/core/directives/calendar.ts";
import { sharingProblem } from "./mounts.ts";
import { ingressPorts, routeId, routeProblem } from "./route.ts";
import { isNamedVolume, readSpec, type ServiceSpec, serviceLimits } from "./spec.ts";
import { standbyProblem } from "./standby.ts";

/** The field, as a path such as `volumes.0`, and what is wrong with it. */
type Problem = readonly [field: string, message: string];

const lineBytesLimit = 2048;

/**
 * Returns normalized specs, in which absent fields have their defaults. Throws `services.invalid`.
 */
export function checkedSpecs(json: unknown): ServiceSpec[] {
  const max = serviceLimits.servicesPerDeploy;
  if (!Array.isArray(json) || json.length === 0 || json.length > max)
    throw new ServiceError("services.invalid", `a deploy must have a list of 1 to ${max} services`);
  const specs = json.map((item, index) => {
    const name = typeof item?.name === "string" ? item.name.slice(0, 128) : `#${index + 1}`;
    return readSpec(item, name);
  });
  for (const spec of specs) {
    for (const problems of [
      unitProblems,
      jobProblems,
      settingProblems,
      primaryProblems,
      projectProblems,
      routeProblems,
      deployProblems,
    ])
      for (const [field, message] of problems(spec, specs)) throw invalid(spec.name, field, message);
  }
  return specs;
}

function* unitProblems(spec: ServiceSpec): Generator<Problem> {
  for (const [index, option] of spec.unit.entries()) {
    const problem = optionProblem(option, spec);
    if (problem) yield [`unit.${index}`, problem];
  }
  const problem = requirementsProblem(spec.unit);
  if (problem) yield [`unit.${spec.unit.findLastIndex(({ section }) => section === "X-Fleet")}`, problem];
  const start = spec.unit.findLast(({ section, name }) => section === "Service" && name === "ExecStart");
  if (!spec.container && !start?.value) yield ["unit", "ExecStart= is missing from [Service]"];
}

function optionProblem(option: UnitOption, spec: ServiceSpec): string | undefined {
  const { section, name, value } = option;
  if (Buffer.byteLength(`${name}=${value}`) >= lineBytesLimit)
    return `${name}= is too long; a line must be under ${lineBytesLimit} bytes`;
  if (section === "X-Replica" || section === "X-Deploy")
    return `[${section}] is reserved and cannot be among the options of a replica`;
  if (section === "X-Fleet") return fleetProblem(option, spec);
  if (section !== "Service") return undefined;
  if (name === "ExecStart" && spec.container)
    return "ExecStart= cannot be used with a container; set the container's command instead";
  if (name === "Type" && spec.health?.probe.type === "notify" && !value.startsWith("notify"))
    return `Health=notify cannot be used with Type=${value}; remove Type=`;
  if (name === "Type" && value === "oneshot" && spec.mode === "service")
    return "a service cannot have Type=oneshot; to run it to completion, set Mode=job in [X-Deploy]";
  if (name === "Restart" && spec.mode === "job" && value !== "no")
    return `a job cannot have Restart=${value}; use Retries=`;
  return undefined;
}

function fleetProblem(option: UnitOption, spec: ServiceSpec): string | undefined {
  const { name } = option;
  if (name === "Global") return "Global= cannot be used in a service; use Replicas=all";
  if (name === "Replaces") return "Replaces= cannot be used in a service; a rollout replaces its replicas";
  if (!fleetOptions.has(name)) return `${name}= is not an option of [X-Fleet]`;
  const { lost } = requirementsOf(`${spec.name}.service`, [option]);
  if (lost !== null && lost !== "wait") {
    if (spec.mode === "job") return `a job cannot have Lost=${lost}, which could run it twice`;
    if (spec.volumes.some(isNamedVolume))
      return `Lost=${lost} cannot be used with a named volume, because the replica stays with its data`;
  }
  return requirementsProblem([option]);
}

function* jobProblems(spec: ServiceSpec): Generator<Problem> {
  if (spec.mode === "service") {
    if (spec.schedule !== null) yield ["schedule", "Schedule= needs Mode=job"];
    if (spec.retries !== 0) yield ["retries", "Retries= needs Mode=job"];
    return;
  }
  if (spec.replicas !== 1) yield ["replicas", "a job has exactly one replica"];
  if (spec.health) yield ["health", "a job cannot have a health check; its exit status is its result"];
  if (spec.publish.length > 0) yield ["publish.0", "a job cannot publish ports"];
  if (spec.schedule !== null && !parseCalendar(spec.schedule))
    yield [
      "schedule",
      `"${spec.schedule}" is not a systemd calendar expression such as daily or "Mon *-*-* 03:00", nor a cron schedule such as "0 3 * * 1"`,
    ];
}

function* settingProblems(spec: ServiceSpec, specs: readonly ServiceSpec[]): Generator<Problem> {
  const { rollout, publish, volumes, secrets } = spec;
  const bytes = Buffer.byteLength(JSON.stringify(spec));
  if (bytes > serviceLimits.specBytes)
    yield ["", `the definition has ${bytes} bytes; the limit is ${serviceLimits.specBytes}`];
  if (rollout.deadlineMs <= rollout.healthyForMs)
    yield ["rollout.deadlineMs", "Deadline= must be longer than HealthyFor="];
  const obstacle = rollout.order === "start-first" && overlapObstacle(spec);
  if (obstacle) yield ["rollout.order", `start-first cannot be used with ${obstacle}; use stop-first`];
  for (const [index, { hostPort, port }] of publish.entries()) {
    if (spec.network === "host" && hostPort !== port)
      yield [`publish.${index}`, `port ${port} cannot be published as ${hostPort} on the host's network`];
  }
  const sharing = sharingProblem(spec, spec.replicas);
  if (sharing) yield ["replicas", sharing];
  const standby = standbyProblem(spec, specs);
  if (standby) yield [...standby];
  if (spec.backupCommand && (spec.backup || spec.mode === "job"))
    yield ["backupCommand", "BackupCommand= cannot be used with Backup=no or in a job"];
  if (spec.replicaSet && (spec.primary || spec.mode === "job" || spec.replicas === "all"))
    yield [
      "replicaSet",
      "ReplicaSet= cannot be used with Primary=, with Replicas=all or in a job; remove it",
    ];
  yield* repeats("publish", hostPorts(spec), "host port");
  yield* repeats("volumes", volumes.map(targetOf), "mount point");
  yield* repeats("secrets", secrets.map(targetOf), "secret file");
  yield* repeats("dependsOn", spec.dependsOn, "dependency");
  if (spec.container?.autoUpdateIntervalMs && !spec.container.autoUpdate)
    yield ["container.autoUpdateIntervalMs", "AutoUpdateInterval= needs AutoUpdate=registry"];
  if (spec.container?.autoUpdate && spec.mode === "job" && spec.schedule === null)
    yield [
      "container.autoUpdate",
      "AutoUpdate= would run this job again at each update; add Schedule=, or remove it",
    ];
  const variables = spec.container?.environment.map(({ name }) => name) ?? [];
  yield* repeats("container.environment", variables, "variable");
}

function* primaryProblems({
  primary,
  mode,
  replicas,
  rollout,
  resolvesToReplicas,
}: ServiceSpec): Generator<Problem> {
  if (!primary) return;
  if (mode === "job") yield ["primary", "a job cannot have Primary=, because it receives no traffic"];
  if (replicas === "all") yield ["primary", "Primary= needs a fixed number of replicas, such as 3"];
  if (rollout.order === "start-first")
    yield ["rollout.order", "start-first cannot be used with Primary=; use stop-first"];
  if (resolvesToReplicas)
    yield [
      "primary",
      "Primary= needs the virtual IP, to close connections to a former primary; remove endpoint_mode",
    ];
}

function* projectProblems(spec: ServiceSpec): Generator<Problem> {
  const { name, project, networks, container, files = [] } = spec;
  if (name.split(".")[1] !== project || (project && (project === defaultProject || !isProjectName(project))))
    yield [
      "name",
      "name must have only lowercase letters, digits, - and _; a dot may only precede the name of its project",
    ];
  if (spec.network === "host" && (networks || spec.pod || spec.publish.some(({ address }) => address)))
    yield ["network", "networks, pods and ports with an address cannot be used on the host's network"];
  const needsContainer =
    files.length > 0 ||
    spec.volumes.some(({ options }) => options) ||
    spec.secrets.some((use) => Object.keys(use).length > 2);
  if (!container && needsContainer) yield ["", "files, and options of volumes and secrets, need a container"];
  for (const [index, server] of container?.dnsServers?.entries() ?? [])
    if (!addressBytes(server)) yield [`container.dnsServers.${index}`, `${server} is not an IP address`];
  for (const [index, { target, kind }] of files.entries()) {
    const volume = spec.volumes.find((mount) => mount.target === target);
    if (kind !== "seed" && volume) yield [`files.${index}`, `mount point ${target} is listed twice`];
    if (kind === "seed" && !(volume && isNamedVolume(volume)))
      yield [`files.${index}`, `the seed for ${target} needs a named volume there`];
  }
  yield* repeats("files", files.map(targetOf), "mount point");
  yield* repeats("networks", networks?.map((each) => each.name) ?? [], "network");
}

function* routeProblems({ mode, network, routes = [] }: ServiceSpec): Generator<Problem> {
  if (mode === "job" && routes.length > 0) yield ["routes.0", "a job cannot have routes"];
  for (const [index, route] of routes.entries()) {
    const problem = routeProblem(route);
    if (problem) yield [`routes.${index}`, problem];
    if (network === "host" && ingressPorts.includes(`${route.port}/tcp`))
      yield [
        `routes.${index}`,
        `the proxy uses port ${route.port} of the host's network; listen on another port`,
      ];
  }
  yield* repeats("routes", routes.map(routeId), "route");
}

/** What keeps an old and a new replica from running at the same time. */
function overlapObstacle({ name, unit, network, publish, volumes }: ServiceSpec): string | null {
  if (network === "host" && publish.length > 0) return "a published port on the host's network";
  if (volumes.some(isNamedVolume)) return "a named volume";
  return requirementsOf(`${name}.service`, unit).lost === "stop" ? "Lost=stop" : null;
}

function* deployProblems(spec: ServiceSpec, specs: readonly ServiceSpec[]): Generator<Problem> {
  for (const earlier of specs.slice(0, specs.indexOf(spec))) {
    if (earlier.name === spec.name) yield ["name", "it is defined twice in this deploy"];
    const taken = new Set(hostPorts(earlier));
    for (const [index, port] of hostPorts(spec).entries())
      if (taken.has(port)) yield [`publish.${index}`, `${earlier.name} also publishes host port ${port}`];
  }
  for (const [index, name] of spec.dependsOn.entries()) {
    if (!specs.some((other) => other.name === name))
      yield [`dependsOn.${index}`, `it depends on ${name}, which is not part of this deploy`];
    const cycle = dependencyPath(name, spec.name, specs, new Set());
    if (cycle) yield [`dependsOn.${index}`, `dependency cycle: ${[spec.name, ...cycle].join(" -> ")}`];
  }
}

function dependencyPath(
  from: string,
  to: string,
  specs: readonly ServiceSpec[],
  visited: Set<string>,
): string[] | null {
  if (from === to) return [to];
  if (visited.has(from)) return null;
  visited.add(from);
  for (const next of specs.find(({ name }) => name === from)?.dependsOn ?? []) {
    const rest = dependencyPath(next, to, specs, visited);
    if (rest) return [from, ...rest];
  }
  return null;
}

function* repeats(field: string, values: readonly string[], noun: string): Generator<Problem> {
  for (const [index, value] of values.entries())
    if (values.indexOf(value) < index) yield [`${field}.${index}`, `${noun} ${value} is listed twice`];
}

function hostPorts({ name, publish }: ServiceSpec): string[] {
  return publish.map(
    ({ hostPort, protocol, assigned }) => `${hostPort}/${protocol}${assigned ? ` of ${name}` : ""}`,
  );
}

function targetOf({ target }: { readonly target: string }): string {
  return target;
}
