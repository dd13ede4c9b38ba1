/** Prints a spec with the keys of the file that it came from. It imports nothing of Node, because the dashboard runs it. */
import { shortDurationText } from "../../../base/duration.ts";
import { localName } from "../model/names.ts";
import type { Route } from "../model/route.ts";
import {
  type ContainerSpec,
  defaultSpec,
  defaultStartPeriodMs,
  type HealthProbe,
  type ServiceSpec,
} from "../model/spec.ts";

export type FileFormat = "compose" | "unit";

type Value = string | number | boolean | readonly string[];

/** One setting in both formats. A list is a repeated key in a unit file. */
interface Setting {
  /** A path such as `deploy.replicas`. Without it, the key of [X-Deploy] goes below `x-argosy`. */
  readonly compose?: readonly [path: string, value: Value | undefined];
  readonly unit?: readonly [section: string, key: string, value: Value | undefined];
  /** For a setting that one of the formats cannot state. */
  readonly remark?: string;
}

/** Lines of YAML or of a unit file, without the settings that have their default. It has the same number of lines whatever the values. */
export function printSpec(spec: ServiceSpec, format: FileFormat): string[] {
  const settings = [...containerSettings(spec), ...resourceSettings(spec), ...deploySettings(spec)];
  return format === "compose" ? composeLines(localName(spec.name), settings) : unitLines(settings);
}

type Keys = readonly [compose: string | null, quadlet: string];

/** A Quadlet key that starts with `--` is a flag of PodmanArgs=. */
const containerKeys: { readonly [Field in keyof ContainerSpec]?: Keys } = {
  user: ["user", "User"],
  workingDirectory: ["working_dir", "WorkingDir"],
  readOnly: ["read_only", "ReadOnly"],
  init: ["init", "RunInit"],
  hostName: ["hostname", "HostName"],
  capAdd: ["cap_add", "AddCapability"],
  capDrop: ["cap_drop", "DropCapability"],
  privileged: ["privileged", "--privileged"],
  securityOptions: ["security_opt", "--security-opt"],
  devices: ["devices", "AddDevice"],
  deviceRules: ["device_cgroup_rules", "--device-cgroup-rule"],
  tmpfs: ["tmpfs", "Tmpfs"],
  sysctls: ["sysctls", "Sysctl"],
  stopSignal: ["stop_signal", "StopSignal"],
  extraHosts: ["extra_hosts", "AddHost"],
  userNamespace: ["userns_mode", "UserNS"],
  uidMaps: [null, "UIDMap"],
  gidMaps: [null, "GIDMap"],
  groups: ["group_add", "GroupAdd"],
  labels: ["labels", "Label"],
  annotations: ["annotations", "Annotation"],
  dnsServers: ["dns", "DNS"],
  dnsSearch: ["dns_search", "DNSSearch"],
  dnsOptions: ["dns_opt", "DNSOption"],
  pidsLimit: ["pids_limit", "PidsLimit"],
  cpuShares: ["cpu_shares", "--cpu-shares"],
  cpuSet: ["cpuset", "--cpuset-cpus"],
  oomScore: ["oom_score_adj", "--oom-score-adj"],
  timeZone: [null, "Timezone"],
  tty: ["tty", "--tty"],
  stdinOpen: ["stdin_open", "--interactive"],
};

function containerSetting([compose, quadlet]: Keys, value: Value | null | undefined): Setting {
  if (value === undefined || value === null || value === false) return {};
  const isFlag = quadlet.startsWith("--");
  const texts = [value].flat().map((each) => (isFlag ? `${quadlet}=${each}` : String(each)));
  return {
    ...(compose && { compose: [compose, value] }),
    unit: [
      "Container",
      isFlag ? "PodmanArgs" : quadlet,
      isFlag || Array.isArray(value) ? texts.map(word) : texts,
    ],
  };
}

function containerSettings({ container }: ServiceSpec): Setting[] {
  if (!container) return [];
  const { image, entrypoint, command, environment, stopGraceMs, shmBytes, ulimits = [], ...rest } = container;
  const {
    hostNamespaces = [],
    scratchPaths = [],
    remoteVolumes = [],
    autoUpdate,
    autoUpdateIntervalMs,
    dockerResolver: _implied,
    expandsSlot: _impliedToo,
    ...plain
  } = rest;
  return [
    containerSetting(["image", "Image"], image),
    entrypoint
      ? { compose: ["entrypoint", entrypoint], unit: ["Container", "Entrypoint", JSON.stringify(entrypoint)] }
      : {},
    command ? { compose: ["command", command], unit: ["Container", "Exec", words(command)] } : {},
    ...environment.map(({ name, value }) =>
      containerSetting(["environment", "Environment"], [`${name}=${value}`]),
    ),
    ...Object.entries(plain).map(([field, value]): Setting => {
      const keys = containerKeys[field as keyof ContainerSpec];
      return keys ? containerSetting(keys, value) : { remark: `${field}: ${JSON.stringify(value)}` };
    }),
    containerSetting(["stop_grace_period", "StopTimeout"], stopGraceMs === 10_000 ? null : time(stopGraceMs)),
    containerSetting(["shm_size", "ShmSize"], size(shmBytes)),
    ...ulimits.flatMap((limit): Setting[] => {
      const [name, soft, hard] = limit.split(/[=:]/);
      return [
        { compose: [`ulimits.${name}.soft`, Number(soft)], unit: ["Container", "Ulimit", limit] },
        { compose: [`ulimits.${name}.hard`, Number(hard)] },
      ];
    }),
    ...hostNamespaces.map((kind) => containerSetting([kind.replace(/ns$/, ""), `--${kind}`], "host")),
    ...scratchPaths.map((path) => containerSetting(["volumes", "Volume"], [path])),
    ...remoteVolumes.map(({ type, device, target }) => ({
      remark: `${target} is the ${type} share ${device}`,
    })),
    deployKey("AutoUpdate", autoUpdate),
    deployKey("AutoUpdateInterval", time(autoUpdateIntervalMs)),
  ];
}

/** Ports, storage, secrets, networks and dependencies. */
function resourceSettings(spec: ServiceSpec): Setting[] {
  const {
    container,
    publish,
    volumes,
    secrets,
    files = [],
    networks = [],
    aliases = [],
    pod,
    dependsOn,
  } = spec;
  const section = container ? "Container" : "X-Deploy";
  return [
    ...publish.map(({ address, hostPort, port, protocol, localOnly }): Setting => {
      const text = `${address ? `${address}:` : ""}${hostPort}:${port}${protocol === "udp" ? "/udp" : ""}`;
      if (localOnly) return deployKey("Publish", [`${text} local`]);
      return { compose: ["ports", [text]], unit: [section, container ? "PublishPort" : "Publish", text] };
    }),
    ...volumes.map(
      ({ source, target, readOnly, relabel, sharing, options = [], owner = spec.name }): Setting => {
        const flags = [
          ...(readOnly ? ["ro"] : []),
          ...(relabel ? [relabel === "shared" ? "z" : "Z"] : []),
          ...options,
          ...(sharing ? [`sharing=${sharing}`] : []),
        ];
        const text = (all: readonly string[]): string =>
          [source, target, all.join()].filter(Boolean).join(":");
        return {
          compose: ["volumes", [text(flags)]],
          unit:
            owner === spec.name || source.startsWith("/")
              ? [section, "Volume", text(flags)]
              : [section, "Volume", text([...flags, `from=${localName(owner)}`])],
        };
      },
    ),
    ...files.map(({ target, content, kind }) => ({
      remark: `${kind === "seed" ? "the seed of " : ""}${target} is stored with the service, as upload ${content}`,
    })),
    ...secrets.map(({ name, target, path, variable }): Setting => {
      const place = path ?? (variable && `$${variable}`);
      return {
        compose: ["secrets", [target]],
        unit: ["X-Deploy", "Secret", target === name ? name : `${name}:${target}`],
        ...(place && { remark: `the secret ${target} is at ${place} too` }),
      };
    }),
    ...networks.map(({ name }): Setting => {
      const own = name.startsWith(`${spec.project}_`) ? name.slice(spec.project!.length + 1) : name;
      return own === "default" && networks.length === 1
        ? {}
        : { compose: ["networks", [own]], unit: ["Container", "Network", `${own}.network`] };
    }),
    ...[...aliases, ...networks.flatMap((each) => each.aliases ?? [])].map((name) => ({
      remark: `the name ${name} resolves to this service too`,
    })),
    pod ? { remark: `it shares the network namespace of ${localName(pod)}` } : {},
    ...dependsOn
      .map(localName)
      .map(
        (name): Setting => ({ compose: ["depends_on", [name]], unit: ["Unit", "After", `${name}.service`] }),
      ),
    ...spec.unit.map(
      ({ section, name, value }): Setting => ({
        unit: [section, name, value],
        ...(name === "Restart" && { compose: ["restart", value] }),
        ...(name === "MachineID" && { compose: [constraintsPath, [`node.id == ${value}`]] }),
        ...(name === "MachineMetadata" && {
          compose: [constraintsPath, [`node.labels.${value.replace(/!?=/, operator)}`]],
        }),
      }),
    ),
  ];
}

const constraintsPath = "deploy.placement.constraints";
const nodeFields: Readonly<Record<string, string>> = {
  host: "hostname",
  role: "role",
  arch: "platform.arch",
  machine: "id",
};
const operator = (text: string): string => (text === "=" ? " == " : " != ");

function deployKey(key: string, value: Value | null | undefined, composePath?: string): Setting {
  if (value === null || value === undefined) return {};
  return { unit: ["X-Deploy", key, value], ...(composePath && { compose: [composePath, value] }) };
}

function deploySettings(spec: ServiceSpec): Setting[] {
  const {
    mode,
    replicas,
    rollout,
    cpuMillis,
    limitsOnly,
    constraints = [],
    routes = [],
    backupCommand,
  } = spec;
  const usual = defaultSpec(spec.name).rollout;
  const changed = <Field extends keyof typeof rollout>(field: Field): (typeof rollout)[Field] | undefined =>
    rollout[field] === usual[field] ? undefined : rollout[field];
  const cpus = cpuMillis && cpuMillis / 1000;
  return [
    deployKey("Mode", mode === "job" ? mode : null),
    deployKey("Schedule", spec.schedule),
    deployKey("Retries", spec.retries || null),
    replicas === "all"
      ? { ...deployKey("Replicas", replicas), compose: ["deploy.mode", "global"] }
      : deployKey("Replicas", replicas === 1 ? null : replicas, "deploy.replicas"),
    deployKey("Network", spec.network, spec.network === "host" ? "network_mode" : undefined),
    ...healthSettings(spec),
    deployKey("Primary", spec.primary && probeText(spec.primary)),
    deployKey("ReplicaSet", spec.replicaSet),
    deployKey("StoreAccess", spec.storeAccess ? "yes" : null),
    ...(limitsOnly
      ? [
          containerSetting(["deploy.resources.limits.cpus", "--cpus"], cpus),
          containerSetting(["deploy.resources.limits.memory", "Memory"], size(spec.memoryBytes)),
        ]
      : [deployKey("CPU", cpus), deployKey("Memory", size(spec.memoryBytes))]),
    {
      compose: [
        "deploy.resources.reservations.cpus",
        spec.reservedCpuMillis && spec.reservedCpuMillis / 1000,
      ],
    },
    containerSetting(
      ["deploy.resources.reservations.memory", "--memory-reservation"],
      size(spec.reservedMemoryBytes),
    ),
    ...constraints.map((text): Setting => {
      const [field, is, value] = text.replace(/^(role!?=)server$/, "$1manager").split(/(!?=)/);
      return {
        compose: [constraintsPath, [`node.${nodeFields[field!]}${operator(is!)}${value}`]],
        ...(field === "arch" && { unit: ["Container", "PodmanArgs", `--platform=linux/${value}`] }),
      };
    }),
    { compose: ["deploy.placement.max_replicas_per_node", spec.replicasPerHost] },
    { compose: ["deploy.endpoint_mode", spec.resolvesToReplicas ? "dnsrr" : undefined] },
    deployKey("Spread", spec.spread),
    deployKey("Rebalance", spec.rebalance),
    deployKey("Parallelism", changed("parallelism"), "deploy.update_config.parallelism"),
    deployKey("Order", changed("order"), "deploy.update_config.order"),
    deployKey("HealthyFor", time(changed("healthyForMs")), "deploy.update_config.monitor"),
    deployKey("OnFailure", changed("onFailure"), "deploy.update_config.failure_action"),
    deployKey("TrafficCheck", rollout.trafficCheck),
    deployKey("Deadline", time(changed("deadlineMs"))),
    deployKey("DrainFor", time(rollout.drainForMs)),
    deployKey("SharedPaths", spec.sharedPaths && words(spec.sharedPaths)),
    deployKey("CachePaths", spec.cachePaths && words(spec.cachePaths)),
    deployKey("Backup", spec.backup),
    deployKey("BackupExclude", spec.backupExclude && words(spec.backupExclude)),
    deployKey("BackupCommand", backupCommand && words(backupCommand)),
    ...routes.map((route) => deployKey("Route", [routeText(route)])),
  ];
}

function healthSettings({ health, imageHealth, rollout }: ServiceSpec): Setting[] {
  const { intervalMs, timeoutMs, retries, startPeriodMs } = health ?? imageHealth ?? {};
  const probe = health?.probe;
  const hasDefaultStart = health?.startPeriodMs === defaultStartPeriodMs && !rollout.keepsStartPeriod;
  const isDockers = !probe || probe.type === "exec";
  const path = (key: string): string | undefined => (isDockers ? `healthcheck.${key}` : undefined);
  // Compose has other defaults than [X-Deploy], so its checks state every value.
  const unless = (usual: number, value: number | undefined): number | undefined =>
    isDockers || value !== usual ? value : undefined;
  return [
    imageHealth?.disabled
      ? { compose: ["healthcheck.disable", true], unit: ["Container", "HealthCmd", "none"] }
      : {},
    probe
      ? {
          ...deployKey("Health", probeText(probe)),
          ...(probe.type === "exec" && { compose: ["healthcheck.test", ["CMD", ...probe.command]] }),
        }
      : {},
    deployKey("HealthInterval", time(unless(5000, intervalMs)), path("interval")),
    deployKey("HealthTimeout", time(unless(3000, timeoutMs)), path("timeout")),
    deployKey("HealthRetries", unless(3, retries), path("retries")),
    deployKey("HealthStartPeriod", hasDefaultStart ? null : time(startPeriodMs), path("start_period")),
  ];
}

function probeText(probe: HealthProbe): string {
  if (probe.type === "exec") return `exec ${words(probe.command)}`;
  return probe.type === "notify"
    ? probe.type
    : `${probe.type} ${probe.port}${probe.type === "http" ? ` ${probe.path}` : ""}`;
}

/** In one unit, such as `m` or `90s`. */
function periodText(ms: number): string {
  const units = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000 };
  const [unit, size] = Object.entries(units).find(([, each]) => ms % each === 0) ?? ["s", 1000];
  return ms === size ? unit : `${Math.round(ms / size)}${unit}`;
}

export function routeText({ host, path, port, headers = [], ...route }: Route): string {
  const { rateLimit: rate, forwardAuth: login } = route;
  const options = {
    exact: route.exact,
    partial: route.partial,
    "strip-prefix": route.stripPrefix,
    h2c: route.h2c,
    sticky: route.sticky,
    http: route.http,
    certificate: route.privateCertificate && "private",
    timeout: time(route.timeoutMs),
    "idle-timeout": time(route.idleTimeoutMs),
    hold: time(route.holdMs),
    replication: route.replication,
    "max-body": size(route.maxBodyBytes),
    "stream-body": route.streamBody,
    allow: route.allow?.join(),
    "basic-auth": route.basicAuth,
    "strip-auth": route.stripAuth,
    redirect: route.redirect,
    temporary: route.temporary,
    compress: route.compress,
    "rate-limit": rate && `${rate.requests}/${periodText(rate.periodMs)}`,
    burst: rate?.burst,
    "forward-auth": login && `${login.service}:${login.port}${login.path}`,
    "auth-headers": login?.headers?.join(),
  };
  return [
    `${host}${path === "/" ? "" : path}${port ? `:${port}` : ""}`,
    ...Object.entries(options).flatMap(([name, value]) =>
      !value ? [] : value === true ? name : `${name}=${value}`,
    ),
    ...headers.map(({ name, value }) => `header=${JSON.stringify(`${name}: ${value}`)}`),
  ].join(" ");
}

function time(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : shortDurationText(ms);
}

function size(bytes: number | null | undefined): string | undefined {
  if (!bytes) return undefined;
  const power = [3, 2, 1].find((each) => bytes % 1024 ** each === 0) ?? 0;
  return `${bytes / 1024 ** power}${["", "K", "M", "G"][power]}`;
}

function word(text: string): string {
  return /^[^\s"'\\]+$/.test(text) ? text : JSON.stringify(text);
}

function words(texts: readonly string[]): string {
  return texts.map(word).join(" ");
}

function remarksOf(settings: readonly Setting[]): string[] {
  return settings.flatMap(({ remark }) => (remark ? `# ${remark}` : []));
}

function unitLines(settings: readonly Setting[]): string[] {
  const sections = Map.groupBy(
    settings.flatMap(({ unit }) => (unit ? [unit] : [])),
    ([section]) => section,
  );
  const order = new Set(["Unit", "Container", "Service", ...[...sections.keys()].sort()]);
  const blocks = [...order].flatMap((section) => {
    const lines = (sections.get(section) ?? []).flatMap(([, key, value]) =>
      [value].flat().map((each) => `${key}=${each}`),
    );
    return lines.length > 0 ? ["", `[${section}]`, ...lines] : [];
  });
  return [...blocks.slice(1), ...remarksOf(settings)];
}

type Tree = Map<string, Tree | Value>;

function composeLines(name: string, settings: readonly Setting[]): string[] {
  const root: Tree = new Map();
  const foreign: Setting[] = [];
  for (const { compose, unit } of settings) {
    if (!compose && unit && unit[0] !== "X-Deploy") foreign.push({ remark: `${unit[1]}=${unit[2]}` });
    const [path, value] = compose ?? (unit?.[0] === "X-Deploy" ? [`x-argosy.${unit[1]}`, unit[2]] : []);
    if (path === undefined || value === undefined) continue;
    const keys = path.split(".");
    const last = keys.pop()!;
    let tree = root;
    for (const key of keys) tree = (tree.get(key) ?? tree.set(key, new Map()).get(key)) as Tree;
    const earlier = tree.get(last);
    tree.set(last, Array.isArray(earlier) ? earlier.concat(value) : value);
  }
  return [`${name}:`, ...indented([...yamlLines(root), ...remarksOf([...settings, ...foreign])])];
}

function yamlLines(tree: Tree): string[] {
  return [...tree].flatMap(([key, value]) => {
    if (value instanceof Map) return [`${key}:`, ...indented(yamlLines(value))];
    if (typeof value !== "object") return `${key}: ${scalar(value)}`;
    if (/^(command|entrypoint|test)$/.test(key)) return `${key}: [${value.map(quoted).join(", ")}]`;
    return [`${key}:`, ...indented(value.map((each) => `- ${scalar(each)}`))];
  });
}

function indented(lines: readonly string[]): string[] {
  return lines.map((line) => `  ${line}`);
}

function scalar(value: string | number | boolean): string {
  if (typeof value !== "string") return String(value);
  const isPlain =
    /^(?:[A-Za-z/]|\d+[a-zA-Z])[\w ./@=:,!+-]*$/.test(value) &&
    !/: |[: ]$|^(true|false|null|yes|no|on|off|0[xo].*|\d+e\d+)$/i.test(value);
  return isPlain ? value : quoted(value);
}

/** Compose would substitute a variable for a single `$`. */
function quoted(text: string): string {
  return JSON.stringify(text).replaceAll("$", "$$$$");
}
