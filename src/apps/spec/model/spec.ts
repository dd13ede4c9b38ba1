/**
 * The one model of a service. Unit, Quadlet and Compose files are translated to it, and the store holds it as JSON with the keys in the
 * order of this file. A new field must be `optional()`: stored specs lack it. A deploy may use it only from a new format on (base/format.ts).
 */

import { labelPattern } from "../../../cluster/trust/core/project-patterns.ts";
import {
  absolutePath,
  container,
  entriesMax,
  hostName,
  hourMs,
  variableName,
  words,
  wordsMax,
} from "./container.ts";
import {
  choice,
  duration,
  either,
  flag,
  integer,
  type JsonSchema,
  list,
  object,
  settingsOf,
  text,
  type ValueOf,
  variants,
} from "./field.ts";
import { secretName } from "./names.ts";
import { route, routeLimits } from "./route.ts";

export const serviceLimits = {
  replicas: 1000,
  servicesPerDeploy: 100,
  /** Of one spec as JSON. */
  specBytes: 64 * 1024,
  versions: 10,
  jobRuns: 20,
} as const;

export const defaultDrainForMs = 5000;
export const defaultStartPeriodMs = 60_000;
export const networksMax = 32;
export const portsMax = 512;

export const serviceName = text(
  new RegExp(`^(?!argosy-)${labelPattern}(?:\\.${labelPattern})?$`),
  'at most 63 lowercase letters, digits, "-" and "_", with a letter or digit at both ends and without the prefix argosy-',
  "web",
);
const fileName = text(
  /^\w[\w.-]{0,62}$/,
  'at most 63 letters, digits, ".", "-" and "_", not starting with "." or "-"',
  "data",
);
export const networkName = text(/^\w[\w.-]{0,191}$/, 'letters, digits, ".", "-" and "_"', "backend");
const oneLine = text(
  /^(?!.*\\\s*$)[\t -~\u00a0-\u2027\u202a-\u{10ffff}]*$/u,
  "one line without control characters that does not end in a backslash",
  "/usr/bin/sleep 1000",
);
const identifier = text(/^[A-Za-z][\w.-]{0,127}$/, 'letters, digits, ".", "-" and "_"', "Service");
const port = integer(1, 65_535).example(8080);

const polledProbes = {
  http: { port, path: text(/^\/[!-~]{0,1023}$/, "a URL path such as /healthz", "/healthz").default("/") },
  tcp: { port },
  exec: {
    command: words
      .refine((command, parent) => (command[0] ? command : parent.fail("needs a command")))
      .describe("Runs without a shell, inside the container if there is one"),
  },
};

const probe = variants({ ...polledProbes, notify: {} });

const health = object(
  {
    probe,
    intervalMs: duration(100, hourMs).default(5000),
    timeoutMs: duration(100, hourMs).default(3000),
    retries: integer(1, 100).default(3).describe("Consecutive failures that make a replica unhealthy"),
    startPeriodMs: duration(0, hourMs)
      .default(defaultStartPeriodMs)
      .describe("Until the first success, failures within this time after a start do not count"),
  },
  "HealthCheck",
);

const imageHealth = object({
  disabled: flag.optional(),
  intervalMs: duration(100, hourMs).optional(),
  timeoutMs: duration(100, hourMs).optional(),
  retries: integer(1, 100).optional(),
  startPeriodMs: duration(0, hourMs).optional(),
});

const rollout = object(
  {
    parallelism: integer(1, serviceLimits.replicas).default(1),
    order: choice("start-first", "stop-first")
      .nullable()
      .describe("Null starts the new replica first where possible"),
    healthyForMs: duration(0, hourMs).default(10_000),
    deadlineMs: duration(1000, 24 * hourMs).default(300_000),
    drainForMs: duration(0, hourMs)
      .example(defaultDrainForMs)
      .optional()
      .describe(
        `Time between a replica's removal from all balancers and its stop. Default: ${defaultDrainForMs}`,
      ),
    onFailure: choice("rollback", "pause").default("rollback"),
    limitsRuns: flag
      .optional()
      .describe("Applies the deadline to scheduled runs even if it has the default value"),
    keepsStartPeriod: flag
      .optional()
      .describe("In requests only: the file sets the start period, although to the default value"),
    trafficCheck: choice("off").optional().describe("Failed requests to the routes do not fail a rollout"),
  },
  "RolloutPolicy",
);

const unitOption = object({
  section: identifier,
  name: identifier.example("ExecStart"),
  value: oneLine.refine((value) => value.trim()),
});

const volume = object({
  source: either(
    (value) => typeof value === "string" && /^[.~]|\//.test(value),
    absolutePath,
    fileName,
  ).describe(
    "An absolute host path, or the name of a directory that the agent creates and that ties the replica to its host",
  ),
  target: absolutePath.example("/data"),
  readOnly: flag.default(false),
  owner: serviceName
    .example("db")
    .optional()
    .describe("Shares the named volume of this service. All replicas then run on the volume's host."),
  sharing: choice("shared", "per-replica")
    .optional()
    .describe("Whether all replicas use one directory. Default: what the volume was created with."),
  create: flag.optional().describe("Creates a missing host directory"),
  importFrom: absolutePath.optional().describe("The host path that the named volume starts as a copy of"),
  relabel: choice("shared", "private")
    .optional()
    .describe("Relabels a host path for SELinux, as `:z` and `:Z` do"),
  options: list(
    choice("U", "nocopy", "noexec", "nosuid", "nodev", "shared", "rshared", "slave", "rslave"),
    9,
  ).optional(),
});

const publishedPort = object({
  hostPort: port.example(80),
  port,
  protocol: choice("tcp", "udp").default("tcp"),
  localOnly: flag
    .optional()
    .describe("Publish only on hosts with a healthy replica, and use only their own replicas"),
  address: text(/^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/, "an IPv4 address", "127.0.0.1")
    .optional()
    .describe("Publish only on this address"),
  assigned: flag.optional().describe("The cluster chooses `hostPort` when it deploys an `application`"),
});

const secretUse = object({
  name: secretName,
  target: secretName
    .default(({ name }) => name)
    .describe("The credential's name, or the file name under /run/secrets"),
  path: absolutePath.optional().describe("Mounts the file at this path too"),
  variable: variableName.optional().describe("Sets this environment variable too"),
  uid: integer(0, 2 ** 31).optional(),
  gid: integer(0, 2 ** 31).optional(),
  fileMode: integer(0, 0o777).optional(),
});

const network = object({
  name: networkName,
  aliases: list(hostName, entriesMax).optional(),
  internal: flag.optional().describe("A replica with only such networks cannot connect to anything else"),
});

const storedFile = object({
  target: absolutePath.example("/etc/nginx/nginx.conf"),
  content: integer(1, Number.MAX_SAFE_INTEGER).describe("The number of the stored archive"),
  kind: choice("read-only", "writable", "seed")
    .optional()
    .describe(
      "With `writable`, each replica can change its own copy. A `seed` is not mounted, and fills the empty volume at `target`. Default: read-only",
    ),
});

const replicaCount = integer(
  0,
  serviceLimits.replicas,
  `a number from 0 to ${serviceLimits.replicas}, or all`,
);

export const standbyBytes = { min: 2 ** 30, max: 2 ** 44 } as const;
const standbySize = integer(standbyBytes.min, standbyBytes.max, "from 1G to 16T").example(20 * 2 ** 30);

export const standbySetting = object({
  sizeBytes: standbySize,
  failover: choice("automatic", "manual").default("automatic"),
  /** Absent in a version from before format 9, which is asynchronous and has no lease. */
  replication: choice("sync", "async").optional(),
});

const service = object(
  {
    name: serviceName,
    mode: choice("service", "job").default("service"),
    replicas: either((value) => value !== "all", replicaCount, choice("all"))
      .default(1)
      .describe("`all` runs one replica on every eligible host. A job has 1."),
    unit: list(unitOption, wordsMax).describe(
      "The systemd options and [X-Fleet] constraints of each replica",
    ),
    container: container.nullable(),
    network: choice("overlay", "host").nullable().describe("Null means `overlay` if the cluster has one"),
    health: health
      .nullable()
      .describe("Without a check here or in the image, healthy means running and not restarting"),
    rollout: rollout.default({}),
    cpuMillis: integer(10, 1_024_000, "from 0.01 to 1024 CPUs")
      .example(500)
      .nullable()
      .describe("Reserved on the host and enforced as a limit. 1000 is one CPU."),
    memoryBytes: integer(4 * 2 ** 20, 2 ** 44, "from 4M to 16T")
      .example(2 ** 28)
      .nullable(),
    spread: text(/^[\w./-]{1,128}$/, "a machine metadata key", "zone")
      .nullable()
      .describe("A machine metadata key over whose values the replicas are spread"),
    volumes: list(volume, entriesMax),
    publish: list(publishedPort, portsMax),
    secrets: list(secretUse, entriesMax),
    dependsOn: list(serviceName.example("db"), serviceLimits.servicesPerDeploy).describe(
      "Services of the same deploy that must be rolled out and healthy first",
    ),
    schedule: text(/^[ -~]{1,256}$/, "a calendar expression", "daily")
      .nullable()
      .describe("Jobs only: a systemd calendar expression, in UTC unless it names a time zone"),
    retries: integer(0, 100).default(0).describe("Jobs only: further attempts after a failure"),
    sharedPaths: list(absolutePath.example("/mnt/nfs"), entriesMax)
      .optional()
      .describe(
        "Directories that are the same on every host, so that a host path below them does not tie a replica to its host",
      ),
    cachePaths: list(absolutePath.example("/var/cache"), entriesMax)
      .optional()
      .describe(
        "An image's VOLUME at or below these paths holds no data, and starts afresh with each replica",
      ),
    backup: choice("off").optional().describe("Leaves the service's volumes out of backups"),
    backupExclude: list(absolutePath.example("/cache"), entriesMax)
      .optional()
      .describe("Mount points in the container whose data is left out of backups"),
    backupCommand: words
      .optional()
      .describe("Runs in a replica without a shell. Its output is backed up instead of a single volume."),
    imageHealth: imageHealth
      .optional()
      .describe("Disables or adjusts the image's HEALTHCHECK, which is used if `health` is null"),
    project: text(new RegExp(`^${labelPattern}$`), "a project name", "shop")
      .optional()
      .describe("The part of `name` after the dot"),
    networks: list(network, networksMax)
      .optional()
      .describe("Isolates the replicas from all that share none of these"),
    aliases: list(hostName, entriesMax).optional().describe("Further DNS names"),
    pod: serviceName
      .optional()
      .describe("Replicas on one host with the same pod and networks share a network namespace"),
    files: list(storedFile, entriesMax)
      .optional()
      .describe("Files and directories that are stored with the version"),
    constraints: list(
      text(/^(host|role|arch|machine)!?=[\w.-]{1,100}$/, "a constraint such as role=server", "role=server"),
      entriesMax,
    ).optional(),
    replicasPerHost: integer(1, serviceLimits.replicas)
      .optional()
      .describe("The most replicas of one version on a host"),
    resolvesToReplicas: flag
      .optional()
      .describe("The DNS name has the replicas' addresses instead of the virtual IP"),
    limitsOnly: flag.optional().describe("`cpuMillis` and `memoryBytes` reserve nothing"),
    reservedCpuMillis: integer(1, 1_024_000, "up to 1024 CPUs").optional(),
    reservedMemoryBytes: integer(1, 2 ** 44, "up to 16T").optional(),
    mayComplete: flag
      .optional()
      .describe("A replica that exits with status 0 at its first start has done its work"),
    routes: list(route, routeLimits.perService).optional(),
    rebalance: choice("off")
      .optional()
      .describe("Replicas are not moved automatically to restore the spread"),
    primary: variants(polledProbes)
      .optional()
      .describe("Only the replica that passes this check receives the service's traffic"),
    storeAccess: flag
      .optional()
      .describe("Gives the replicas a prefix in the store, and certificates for it"),
    replicaSet: text(/^\w[\w.-]{0,62}$/, 'a name of at most 63 letters, digits, ".", "-" and "_"', "orders")
      .optional()
      .describe("The services of a project with the same name here are members of one database"),
    standby: standbySetting
      .optional()
      .describe(
        "Keeps a copy of the volumes on a second host, with those of the project's other such services",
      ),
  },
  "ServiceSpec",
);

export type ServiceSpec = ValueOf<typeof service>;
export type ContainerSpec = ValueOf<typeof container>;
export type HealthCheck = ValueOf<typeof health>;
export type HealthProbe = ValueOf<typeof probe>;
export type RolloutPolicy = ValueOf<typeof rollout>;
export type VolumeSpec = ValueOf<typeof volume>;
export type PublishedPort = ValueOf<typeof publishedPort>;
export type NetworkSpec = ValueOf<typeof network>;
export type StoredFile = ValueOf<typeof storedFile>;
export type SecretUse = ValueOf<typeof secretUse>;

/** A spec as the store holds it and the API returns it. */
export const storedSpecSchema: JsonSchema = service.definition.schema("stored");
/** A spec in a request, where absent fields take their defaults. */
export const requestSpecSchema: JsonSchema = {
  title: "ServiceSpecInput",
  ...service.definition.schema("request"),
};

/** Every setting that this release understands. */
export const declaredSettings: readonly string[] = settingsOf(service, "");

/** Checks each field and fills in the defaults. Throws `services.invalid`, which calls the service `name`. */
export function readSpec(json: unknown, name: string): ServiceSpec {
  return service.parse(json, name);
}

const defaults = readSpec({ name: "default" }, "default");

export const defaultRollout: RolloutPolicy = defaults.rollout;

/** A service with every optional setting at its default. */
export function defaultSpec(name: string): ServiceSpec {
  return { ...defaults, name };
}

/** Those of the replicas and those of the routes. A version pins them all. */
export function secretNamesOf({ secrets, routes = [] }: ServiceSpec): string[] {
  return [...secrets.map(({ name }) => name), ...routes.flatMap(({ basicAuth }) => basicAuth ?? [])];
}

export function isNamedVolume({ source }: VolumeSpec): boolean {
  return !source.startsWith("/");
}

/** As in Docker, a name without a registry is on Docker Hub. podman has no default registry. */
export function qualifiedImage(image: string): string {
  if (!/^[a-z0-9]/i.test(image) || /^(localhost|[^/]*[.:][^/]*)\//.test(image)) return image;
  return `docker.io/${image.includes("/") ? "" : "library/"}${image}`;
}
