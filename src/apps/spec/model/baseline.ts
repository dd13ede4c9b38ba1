/**
 * The settings and values that a deployer may use: those that reach neither the host nor another project. The capabilities and sysctls
 * follow the baseline of Kubernetes' Pod Security Standards. Any setting that is not listed as allowed is denied.
 */
import { projectOfSecret } from "./grant.ts";
import { projectOf } from "./names.ts";
import { isProxyImage } from "./proxy-labels.ts";
import { type Assignment, assignmentsIn } from "./settings.ts";
import type { ServiceSpec } from "./spec.ts";

/** The labels that podman acts on. */
export const podmanLabel: RegExp = /^(io\.(containers|podman)\.|PODMAN_)/;

type Rule = (value: string, project: string) => boolean;

function settings(prefix: string, names: string): string[] {
  return names.split(/\s+/).map((name) => prefix + name);
}

const withAnyValue: readonly string[] = [
  ...settings(
    "",
    `name project mode=service mode=job replicas network=overlay cpuMillis memoryBytes spread schedule retries backup=off
    backupExclude backupCommand replicaSet aliases constraints replicasPerHost resolvesToReplicas limitsOnly reservedCpuMillis reservedMemoryBytes
    mayComplete rebalance=off cachePaths files.target files.content files.kind=read-only files.kind=writable files.kind=seed
    networks.aliases networks.internal`,
  ),
  // rollout/controller/core/standby/standby.ts gives a deployer's specs the setting that the project has.
  ...settings("standby.", "sizeBytes failover=automatic failover=manual replication=sync replication=async"),
  ...settings(
    "container.",
    `entrypoint command environment.name environment.value user workingDirectory readOnly stopGraceMs init hostName capDrop
    shmBytes stopSignal extraHosts dnsSearch dnsOptions dockerResolver pidsLimit cpuShares cpuSet timeZone tty stdinOpen
    scratchPaths expandsSlot`,
  ),
  ...settings("container.remoteVolumes.", "type=tmpfs device target readOnly"),
  ...settings("health.probe.", "type=http type=tcp type=exec port path command"),
  ...settings("primary.", "type=http type=tcp type=exec port path command"),
  ...settings("health.", "intervalMs timeoutMs retries startPeriodMs"),
  ...settings("imageHealth.", "disabled intervalMs timeoutMs retries startPeriodMs"),
  ...settings(
    "rollout.",
    `parallelism order=start-first order=stop-first healthyForMs deadlineMs drainForMs onFailure=rollback onFailure=pause
    limitsRuns keepsStartPeriod trafficCheck=off`,
  ),
  ...settings(
    "volumes.",
    `target readOnly sharing=shared sharing=per-replica create relabel=shared relabel=private options=U options=nocopy
    options=noexec options=nosuid options=nodev`,
  ),
  ...settings("secrets.", "target path variable uid gid fileMode"),
  // deploy/services/core/confinement.ts compares ports and routes with those of other projects.
  ...settings("publish.", "hostPort port protocol=tcp protocol=udp localOnly assigned"),
  ...settings(
    "routes.",
    `host path exact partial port h2c stripPrefix http=allow http=only privateCertificate timeoutMs idleTimeoutMs holdMs
    maxBodyBytes streamBody sticky allow stripAuth redirect temporary headers.name headers.value compress rateLimit.requests rateLimit.periodMs
    rateLimit.burst forwardAuth.port forwardAuth.path forwardAuth.headers replication=async`,
  ),
  // `unitOptions` checks these three together.
  ...settings("unit.", "section name value"),
];

const matches =
  (pattern: RegExp): Rule =>
  (value) =>
    pattern.test(value);
const isOwnService: Rule = (name, project) => projectOf(name) === project;
const isOwnSecret: Rule = (name, project) => projectOfSecret(name) === project;

export const allowedSettings: ReadonlyMap<string, Rule> = new Map([
  ...withAnyValue.map((setting): [string, Rule] => [setting, () => true]),
  ...Object.entries<Rule>({
    // Such an image turns off the routes from labels in the whole cluster.
    "container.image": (image) => !isProxyImage(image),
    // Without MKNOD, because not every host gives containers a device cgroup.
    "container.capAdd": matches(
      /^(AUDIT_WRITE|CHOWN|DAC_OVERRIDE|FOWNER|FSETID|KILL|NET_BIND_SERVICE|SET(FCAP|GID|PCAP|UID)|SYS_CHROOT)$/,
    ),
    "container.securityOptions": matches(/^no-new-privileges$/),
    "container.sysctls": matches(
      /^(kernel\.shm_rmid_forced|net\.core\.somaxconn|net\.ipv4\.(ip_local_(port_range|reserved_ports)|ip_unprivileged_port_start|ping_group_range|tcp_(syncookies|fin_timeout|keepalive_(time|intvl|probes))))=/,
    ),
    "container.tmpfs": matches(
      /^[^:]+([:,](r[ow]|U|(no)?(exec|tmpcopyup)|no(suid|dev|atime)|(size|mode|uid|gid|nr_inodes)=[\w%]+))*$/,
    ),
    // With `bind`, the device would be a host path.
    "container.remoteVolumes.options": matches(
      /^((^|,)(rw|(no)?exec|no(suid|dev|atime)|(size|mode|uid|gid|nr_inodes|nr_blocks)=[\w%]+))*$/,
    ),
    "container.ulimits": matches(/^(nofile|nproc|memlock|stack|core)=/),
    "container.userNamespace": matches(/^auto$/),
    "container.groups": (group) => group !== "keep-groups",
    "container.labels": matches(new RegExp(`^(?!${podmanLabel.source})`)),
    // The agent sends the queries, from the host's network.
    "container.dnsServers": matches(/^(?!127\.|169\.254\.)[1-9a-f]/i),
    "container.oomScore": (score) => Number(score) >= 0,
    "publish.address": matches(/^127\.0\.0\.1$/),
    "volumes.source": (source) => !source.startsWith("/"),
    "volumes.owner": isOwnService,
    dependsOn: isOwnService,
    pod: isOwnService,
    "secrets.name": isOwnSecret,
    "routes.basicAuth": isOwnSecret,
    // The proxy's requests pass the other service's protection.
    "routes.forwardAuth.service": (name, project) => !name.includes(".") || isOwnService(name, project),
    "networks.name": (name, project) => name.startsWith(`${project}_`),
  }),
]);

/** The unit runs podman as root, so even Environment= would reach the host. */
const unitOptions: readonly RegExp[] = [
  /^Unit (Description|Documentation|StartLimit(Burst|IntervalSec))=/,
  /^Unit (After|Wants)=network(-online)?\.target$/,
  /^Service (Restart(Sec|Steps|MaxDelaySec|PreventExitStatus)?|SuccessExitStatus|TimeoutStartSec|RuntimeMaxSec|MemorySwapMax)=/,
  /^X-Fleet (MachineID|MachineMetadata|Lost)=/,
  /^Install WantedBy=/,
];

export interface Violation {
  readonly field: string;
  /** A noun phrase. */
  readonly what: string;
}

/** The first setting that a deployer may not use. The spec must have its stored names. */
export function violationOf(spec: ServiceSpec): Violation | undefined {
  const project = projectOf(spec.name);
  if (!spec.container) return { field: "unit", what: "a program outside a container" };
  for (const [index, { section, name, value }] of spec.unit.entries())
    if (!unitOptions.some((pattern) => pattern.test(`${section} ${name}=${value}`)))
      return { field: `unit.${index}`, what: `${name}= in [${section}]` };
  const denied = assignmentsIn(spec).find(
    ({ setting, value }) => !allowedSettings.get(setting)?.(value, project),
  );
  return denied && { field: denied.field, what: describe(denied, project) };
}

function describe({ setting, value }: Assignment, project: string): string {
  if (setting === "volumes.source") return `the host path ${value}`;
  if (allowedSettings.get(setting) === isOwnSecret)
    return `the secret ${value} in place of its own (agent secret create ${value}.${project})`;
  return allowedSettings.has(setting) ? `${setting}=${value}` : setting;
}
