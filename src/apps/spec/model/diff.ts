/** Compares specs: whether two are the same, and their difference as lines for people. */
import { shortDurationText } from "../../../base/duration.ts";
import { unlessInvalid } from "../../../cluster/records/core/service-error.ts";
import { isBlock, withoutLabelPasswords } from "./proxy-labels.ts";
import { defaultDrainForMs, defaultSpec, readSpec, type ServiceSpec, standbyBytes } from "./spec.ts";
import { isLeased, type StandbySetting } from "./standby.ts";
import { withoutSeeds } from "./stored-files.ts";

interface SpecWithSecrets {
  readonly spec: ServiceSpec;
  readonly secretVersions: Readonly<Record<string, number>>;
}

/** Equal for two versions with the same settings and secrets, whichever release stored them. */
export function identityOf({ spec, secretVersions }: SpecWithSecrets): string {
  const secrets = Object.entries(secretVersions).sort(([a], [b]) => (a < b ? -1 : 1));
  return JSON.stringify([{ ...normalized(spec), replicas: spec.replicas === "all" }, secrets]);
}

/** True if two versions differ at most in their routes and the secrets of these, the size and replication of their standby, and label passwords that `other` hides. */
export function haveSameReplicas(one: SpecWithSecrets, other: SpecWithSecrets): boolean {
  const withoutRoutes = ({ spec: { routes: _routes, ...spec }, secretVersions }: SpecWithSecrets): string =>
    identityOf({
      spec: spec.standby ? { ...spec, standby: asReplicasSeeIt(spec.standby) } : spec,
      secretVersions: Object.fromEntries(spec.secrets.map(({ name }) => [name, secretVersions[name]!])),
    });
  return [one, { ...one, spec: withoutLabelPasswords(one.spec) }]
    .map(withoutRoutes)
    .includes(withoutRoutes(other));
}

function asReplicasSeeIt(setting: StandbySetting): StandbySetting {
  const { failover } = setting;
  return { sizeBytes: standbyBytes.min, failover, ...(isLeased(setting) && { replication: "sync" }) };
}

/** Reading a spec again gives it this release's key order and defaults. */
function normalized(stored: ServiceSpec): ServiceSpec {
  const current = unlessInvalid(() => readSpec(stored, stored.name));
  // A later release stored the spec, so it differs from every spec that this one accepts.
  if (!current) return stored;
  const { limitsOnly: _limitsOnly, mayComplete: _mayComplete, ...read } = withoutSeeds(current);
  // These two, seeds, and whether a missing directory is created, make no difference to a replica that runs.
  const spec = { ...read, volumes: read.volumes.map(({ create: _create, ...volume }) => volume) };
  // Stored specs have an explicit DrainFor=5s, which means the same as none.
  const { drainForMs, ...rollout } = spec.rollout;
  return drainForMs === defaultDrainForMs ? { ...spec, rollout } : spec;
}

/** Without `before`, the settings that differ from the defaults. Empty only if the specs are the same. */
export function diffOf(before: ServiceSpec | undefined, after: ServiceSpec): string[] {
  const [old, next] = [before ? normalized(before) : defaultSpec(after.name), normalized(after)];
  const [oldLines, nextLines] = [linesOf(old), linesOf(next)];
  const [oldLists, nextLists] = [listsOf(old), listsOf(next)];
  const reordered = Object.entries(nextLists).filter(([list, lines]) => isReordered(oldLists[list]!, lines));
  return [
    ...(before ? without(oldLines, nextLines) : []).map((line) => `- ${line}`),
    ...without(nextLines, oldLines).map((line) => `+ ${line}`),
    ...(next.files ?? [])
      .filter(({ target, content }) =>
        old.files?.some((file) => file.target === target && file.content !== content),
      )
      .map(({ target }) => `+ file: ${target} has changed`),
    ...reordered.map(([list]) => `+ ${list}: the order has changed`),
  ];
}

/** A line for each secret that both versions use with different values. */
export function secretChanges(before: SpecWithSecrets, after: SpecWithSecrets): string[] {
  return Object.entries(after.secretVersions)
    .filter(
      ([name, value]) => Object.hasOwn(before.secretVersions, name) && before.secretVersions[name] !== value,
    )
    .map(([name]) => `+ secret: ${name} has a new value`);
}

/** Each of `others` cancels one equal line, because a repeated line such as ExecStartPre= counts each time. */
function without(lines: readonly string[], others: readonly string[]): string[] {
  const rest = [...lines];
  for (const line of others) if (rest.includes(line)) rest.splice(rest.indexOf(line), 1);
  return rest;
}

function isReordered(old: readonly string[], next: readonly string[]): boolean {
  const [was, is] = [old.filter((line) => next.includes(line)), next.filter((line) => old.includes(line))];
  return was.length === is.length && was.some((line, index) => line !== is[index]);
}

function linesOf(spec: ServiceSpec): string[] {
  const {
    unit: _unit,
    container,
    publish: _publish,
    volumes: _volumes,
    secrets: _secrets,
    files: _files,
    networks: _networks,
    routes: _routes,
    ...rest
  } = spec;
  const { environment: _environment, ...settings } = container ?? {};
  const { "container.environment": environment = [], unit = [], ...lists } = listsOf(spec);
  return [
    ...fieldLines("container.", settings),
    ...environment,
    ...unit,
    ...fieldLines("", { ...rest, dependsOn: rest.dependsOn.length > 0 ? rest.dependsOn : null }),
    ...Object.values(lists).flat(),
  ];
}

/** One line per entry. Fields without a notation of their own follow by name, so a new field cannot be missed. */
function listsOf({
  unit,
  container,
  publish,
  volumes,
  secrets,
  files = [],
  networks = [],
  routes = [],
}: ServiceSpec): Record<string, string[]> {
  const line = (text: string, rest: object): string => [text, ...fieldLines("", rest)].join(", ");
  return {
    "container.environment": (container?.environment ?? []).map(({ name, value, ...rest }) =>
      line(`container.environment: ${name}=${value}`, rest),
    ),
    unit: unit.map(({ section, name, value }) => `[${section}] ${name}=${value}`),
    publish: publish.map(({ hostPort, port, protocol, localOnly, ...rest }) =>
      line(`publish: ${hostPort}:${port}/${protocol}${localOnly ? " local" : ""}`, rest),
    ),
    volumes: volumes.map(({ source, target, readOnly, ...rest }) =>
      line(`volume: ${source}:${target}${readOnly ? ":ro" : ""}`, rest),
    ),
    routes: routes.map((route) => {
      const { host, path, ...rest } = route;
      return line(
        `route: ${host}${path === "/" ? "" : path}`,
        isBlock(route) ? { exact: route.exact ?? false, blocked: true } : rest,
      );
    }),
    files: files.map(({ target, kind }) => `file: ${target}${kind === "writable" ? ", writable" : ""}`),
    networks: networks.map(({ name, ...rest }) => line(`network: ${name}`, rest)),
    secrets: secrets.map(({ name, target, ...rest }) =>
      line(`secret: ${name}${target === name ? "" : ` as ${target}`}`, rest),
    ),
  };
}

function fieldLines(prefix: string, fields: object): string[] {
  return Object.entries(fields).flatMap(([key, value]: [string, unknown]) => {
    if (value === null || value === false) return [];
    if (Array.isArray(value)) return `${prefix}${key}: ${JSON.stringify(value)}`;
    if (typeof value === "object") return fieldLines(`${prefix}${key}.`, value);
    if (key === "memoryBytes") return `memory: ${memoryText(value as number)}`;
    if (key === "sizeBytes") return `${prefix}size: ${memoryText(value as number)}`;
    if (key === "cpuMillis") return `cpu: ${(value as number) / 1000}`;
    if (key.endsWith("Ms")) return `${prefix}${key.slice(0, -2)}: ${shortDurationText(value as number)}`;
    return `${prefix}${key}: ${value}`;
  });
}

/** In bytes if three decimals would round. */
function memoryText(bytes: number): string {
  return bytes % 2 ** 17 === 0 ? `${bytes / 2 ** 20}M` : `${bytes}`;
}
