/** The podman commands in the unit of a container. private-files.ts has the arguments that other users must not see. */

import { mountPoints } from "../../../spec/model/image-data.ts";
import type { ReplicaSettings } from "../../../spec/model/replica-unit.ts";
import { type ContainerSpec, isNamedVolume, type SecretUse } from "../../../spec/model/spec.ts";
import { pausePath } from "./private-files.ts";
import { argument } from "./quoting.ts";
import {
  containerHostName,
  containerNameOf,
  hasWritableFiles,
  type Line,
  mountedVolumes,
  type RenderHost,
  type ReplicaUnit,
  type RunFiles,
  serviceOption,
  storePathOf,
  volumePathOf,
} from "./unit.ts";

/** The runtime cannot create a container in less. */
const containerMemoryBytesMin = 6 * 2 ** 20;

/** PID_MAX_LIMIT. It stands for no limit, because runc 1.4 reads 0 as one process, and podman before 5.4.1 turns -1 into 0. */
const pidsMax = 2 ** 22;

/** podman does little in parallel and ends soon. These settings save a fifth of its CPU time. */
const shortLived = "export GOGC=400 GOMAXPROCS=1";

/**
 * Runs a detached podman, which makes conmon the unit's main process. $0 is the run directory, $1 the container's name, and $2 its
 * stop timeout.
 *
 * The container writes to a pipe, because it could not open the journal's socket as /dev/stdout. cat ignores SIGTERM to copy the last
 * lines. If cat fails, as it does when journald is stopped, the container is stopped gracefully and restarted. This shell keeps the pipe
 * open meanwhile, to spare it a SIGPIPE. If conmon ends before systemd has read its PID, this shell stays the main process, so it exits
 * with the container's status.
 */
const runDetached = [
  `${shortLived}; name=$1 grace=$2; shift 2`,
  '[ -p "$0/output" ] || mkfifo -m 666 "$0/output" || exit 125',
  'exec 4<>"$0/output" 3<"$0/output"',
  `{ trap '' TERM; exec cat; } <&3 4>&- & "$@" >"$0/output" 2>&1 3<&- 4>&- || exit`,
  "exec 4>&-",
  'wait $! 2>/dev/null || { cat <&3 >/dev/null & podman stop --time="$grace" "$name" >/dev/null 2>&1; }',
  '[ -e "$0/removed" ] || exit "$(podman wait "$name" 2>/dev/null || echo 125)"',
].join("; ");

/**
 * Stops and removes a container, and saves its name in the file $0 if there was one. If conmon was killed, podman would remove the files
 * of a container that still runs, so systemd's signals end it first.
 */
const removeOnce = `case $EXIT_CODE in killed|dumped) exit;; esac; ${shortLived}; exec podman rm --force --ignore "$@" >"$0"`;

/**
 * Runs after the unit's last process. Saves the count of out-of-memory kills in $0 before the cgroup is removed, removes the container $1
 * unless the file $2 names it, and renames the PID file $3 to $4. If $3 is missing, so is $4 afterwards.
 */
const cleanUp = [
  `while read -r line; do case $line in 0::*) group=\${line#0::};; esac; done </proc/self/cgroup`,
  `cat "/sys/fs/cgroup\${group%/.control}/memory.events" >"$0" 2>/dev/null`,
  '[ -s "$2" ] || podman rm --force --ignore "$1" >/dev/null',
  'mv -f "$3" "$4" 2>/dev/null || rm -f "$4"',
  'rm -f "$2" "$3"',
].join("; ");

/** Gives a command the pipe $0 as an input that never ends. */
const withOpenInput = 'rm -f "$0"; mkfifo -m 600 "$0" && exec "$@" <>"$0"';

/** Applies each argument as NAME=VALUE. sysctl(8) may not be installed. */
const setSysctls = `for each; do echo "\${each#*=}" >"/proc/sys/$(echo "\${each%%=*}" | tr ./ /.)" || exit; done`;

/** Mounts an empty tmpfs with the options $1 on $0. */
const mountTmpfs = 'umount -l "$0" 2>/dev/null; mkdir -p "$0" && mount -t tmpfs -o "$1" tmpfs "$0"';

/** The fields that are a flag of `podman run`, which is repeated for a list. */
const plainFlags = {
  capAdd: "cap-add",
  privileged: "privileged",
  securityOptions: "security-opt",
  devices: "device",
  deviceRules: "device-cgroup-rule",
  ulimits: "ulimit",
  stopSignal: "stop-signal",
  userNamespace: "userns",
  uidMaps: "uidmap",
  gidMaps: "gidmap",
  groups: "group-add",
  timeZone: "tz",
  tty: "tty",
  stdinOpen: "interactive",
} as const satisfies Partial<Record<keyof ContainerSpec, string>>;

/**
 * Whether podman exits once the container runs. It stays for a terminal or an input, which a pipe cannot replace, and for a job, whose
 * result must not be that of conmon's cleanup. The embedded driver misses MAINPID= while no agent runs.
 */
function detaches({ settings }: ReplicaUnit, { tty, stdinOpen }: ContainerSpec, host: RenderHost): boolean {
  const needsPodman = tty || stdinOpen || settings.mode === "job";
  return host.driver === "systemd" && host.passesOutput === true && !needsPodman;
}

/** The container's output and exit status become the unit's. */
/** See host/write-window.ts. */
function reopening({ settings, files }: ReplicaUnit): string[] {
  return hasWritableFiles(settings) ? [`-mount -o remount,rw ${argument(files.storedMount)}`] : [];
}

export function containerLines(unit: ReplicaUnit, container: ContainerSpec, host: RenderHost): Line[] {
  const name = containerNameOf(unit.name);
  const graceSeconds = unit.settings.oneOff ? 0 : Math.ceil(container.stopGraceMs / 1000);
  const enter = startsInNamespace(unit, container)
    ? `nsenter ${argument(`--net=${unit.files.namespace}`)} `
    : "";
  const sysctls = (enter && container.sysctls?.filter(isNetworkSysctl)) || [];
  const preparations = [
    ...hostTmpfsMounts(unit).map(({ source, options }) => shell(mountTmpfs, source, options.join())),
    ...(sysctls.length > 0 ? [enter + shell(setSysctls, "sysctl", ...sysctls)] : []),
  ];
  const { directory, memoryEvents, containerPid, endedPid } = unit.files;
  const removed = `${directory}/removed`;
  const isDetached = detaches(unit, container, host);
  const wrapper = isDetached
    ? `${shell(runDetached, directory, name, `${graceSeconds}`)} `
    : container.stdinOpen
      ? `${shell(withOpenInput, `${directory}/stdin`)} `
      : "";
  const stop = isDetached
    ? shell(removeOnce, removed, `--time=${graceSeconds}`, name)
    : shell('exec podman stop --ignore "$@" >/dev/null', "sh", `--time=${graceSeconds}`, name);
  const flags = runArguments(unit, container, host).map(argument).join(" ");
  const lines: Line[] = [
    ...[...reopening(unit), ...preparations].map((command): Line => ["ExecStartPre", command]),
    ["ExecStart", `${wrapper}sh ${argument(unit.files.script)} ${enter}podman ${flags}`],
    ["ExecStop", `-${stop}`],
    ["ExecStopPost", `-${shell(cleanUp, memoryEvents, name, removed, containerPid, endedPid)}`],
    ["TimeoutStopSec", `${graceSeconds + 10}`],
  ];
  const { pidsLimit, cpuShares, cpuSet } = container;
  // The unit's cgroup also holds the threads of podman and conmon.
  if (pidsLimit && !limitsPids(host)) lines.push(["TasksMax", `${pidsLimit + 32}`]);
  if (cpuShares && !unit.settings.lowPriority)
    lines.push(["CPUWeight", `${Math.min(10_000, Math.ceil(cpuShares / 10.24))}`]);
  if (cpuSet) lines.push(["AllowedCPUs", cpuSet]);
  if (host.driver === "systemd") lines.push(["Delegate", "yes"]);
  const notifies = unit.settings.health?.probe.type === "notify";
  if (notifies || isDetached) lines.push(["NotifyAccess", "all"]);
  if (!notifies) lines.push(["Type", "simple"]);
  return lines;
}

function runArguments(unit: ReplicaUnit, container: ContainerSpec, host: RenderHost): string[] {
  const { name, settings, files } = unit;
  const { user, workingDirectory, hostNamespaces = [] } = container;
  const init = container.init && !settings.oneOff;
  const isOverlay = settings.network === "overlay";
  const isInside = startsInNamespace(unit, container);
  const isDetached = detaches(unit, container, host);
  const oomScore = oomScoreOf(settings, container);
  const words = [
    ...(host.runtimePath ? [`--runtime=${host.runtimePath}`] : []),
    "run",
    `--name=${containerNameOf(name)}`,
    "--replace",
    "--pull=never",
    ...(isDetached ? ["--detach", "--log-driver=passthrough"] : ["--log-driver=none"]),
    // podman would warn in the replica's log that its own input is not a terminal.
    ...(container.tty && container.stdinOpen ? ["--log-level=error"] : []),
    // podman would create a volume at each start, and each holds one of its 2,048 locks.
    "--image-volume=ignore",
    // Either way the container stays in the unit's cgroup, where limits and the fence apply to it.
    `--cgroups=${hasOwnCgroup(host) ? "split" : "disabled"}`,
    ...(limitsContainer(settings, host) ? limitArguments(unit) : []),
    // podman allows 2,048 threads. Docker leaves the limit to systemd's TasksMax=. Only 0 works without the controller.
    hasOwnCgroup(host) && `--pids-limit=${limitsPids(host) ? (container.pidsLimit ?? pidsMax) : 0}`,
    // The agent runs the image's check itself.
    "--no-healthcheck",
    // podman would treat a command such as /sbin/init as systemd, and pass on the host's proxy variables with their passwords.
    ...(settings.runtime ? ["--systemd=false", "--http-proxy=false"] : []),
    // These two are Docker's values. podman's own would overwrite the setting of the namespace.
    isOverlay && !isInside && "--sysctl=net.ipv4.ping_group_range=0 2147483647",
    !hostNamespaces.includes("ipc") &&
      !mountPoints(settings).some(({ target }) => /^\/dev(\/shm)?\/?$/.test(target)) &&
      `--shm-size=${container.shmBytes ?? 64 * 2 ** 20}`,
    `--sdnotify=${settings.health?.probe.type === "notify" ? "container" : isDetached ? "conmon" : "ignore"}`,
    `--pidfile=${files.containerPid}`,
    `--network=${isOverlay && !isInside ? `ns:${files.namespace}` : "host"}`,
    (isOverlay || container.hostName !== undefined) &&
      !hostNamespaces.includes("uts") &&
      `--hostname=${containerHostName(unit, host.instance, host.node)}`,
    ...(isOverlay ? [] : (container.extraHosts ?? [])).map(
      (entry) => `--add-host=${entry.replace("=host-gateway", "=127.0.0.1").replace("=", ":")}`,
    ),
    ...hostNamespaces.map((kind) => `--${kind}=host`),
    ...droppedCapabilities(container).map((capability) => `--cap-drop=${capability}`),
    ...(container.sysctls ?? []).map((entry) => !(isInside && isNetworkSysctl(entry)) && `--sysctl=${entry}`),
    ...Object.entries(plainFlags).flatMap(([field, flag]) =>
      [container[field as keyof typeof plainFlags] ?? []].flat().map((value) => `--${flag}=${value}`),
    ),
    oomScore !== undefined && `--oom-score-adj=${oomScore}`,
    settings.secrets.some(({ variable }) => variable) && `--env-file=${files.secretVariables}`,
    ...mountArguments(unit, container, host),
    ...(settings.storeAccess ? storeArguments(unit, host) : []),
    settings.oneOff === true && `--volume=${host.initPath}:${pausePath}:ro`,
    ...(init ? ["--init", host.initPath !== null && `--init-path=${host.initPath}`] : []),
    user !== null && `--user=${user}`,
    workingDirectory !== null && `--workdir=${workingDirectory}`,
    container.readOnly && "--read-only",
  ];
  return words.filter((word) => word !== false);
}

/** When memory runs out, the kernel chooses a deployer's container before an operator's, unless that is much larger. */
function oomScoreOf(
  { confined, lowPriority }: ReplicaSettings,
  { oomScore }: ContainerSpec,
): number | undefined {
  if (lowPriority) return 1000;
  // Only an operator can set a negative score.
  return confined && (oomScore ?? 0) >= 0 ? Math.max(oomScore ?? 0, 300) : oomScore;
}

function storeArguments(unit: ReplicaUnit, { driver }: RenderHost): string[] {
  const { store, storeVariables } = unit.files;
  return [`--volume=${store}:${storePathOf(unit, driver)}:ro,z`, `--env-file=${storeVariables}`];
}

function mapsUsers({ userNamespace, uidMaps, gidMaps }: ContainerSpec): boolean {
  return (userNamespace ?? uidMaps ?? gidMaps) !== undefined;
}

/**
 * From a user namespace, the runtime cannot set the sysctls of the agent's network namespace. podman omits its default ones only with
 * `--network=host`, so podman itself is started in that namespace.
 */
function startsInNamespace({ settings }: ReplicaUnit, container: ContainerSpec): boolean {
  return settings.network === "overlay" && mapsUsers(container);
}

function isNetworkSysctl(entry: string): boolean {
  return entry.startsWith("net.");
}

/** podman rejects a capability that is both added and dropped. Docker adds it. */
function droppedCapabilities({ capAdd = [], capDrop = [] }: ContainerSpec): string[] {
  return capDrop.filter((name) => !capAdd.includes(name));
}

/** True if podman rejects one of the options. */
function needsHostTmpfs(entry: string): boolean {
  return /[:,]([ug]id=|nr_\w+=|\w*atime\b)/.test(entry);
}

/** The tmpfs mounts that the unit makes in the run directory. */
export function hostTmpfsMounts({
  settings,
  files,
}: Pick<ReplicaUnit, "settings" | "files">): { source: string; target: string; options: string[] }[] {
  return (settings.container?.tmpfs ?? []).filter(needsHostTmpfs).map((entry, index) => {
    const [target, given] = entry.split(":") as [string, string];
    const options = given.split(",").filter((option) => !/^(U|(no)?tmpcopyup)$/.test(option));
    return { source: `${files.directory}/tmpfs-${index}`, target, options: ["nosuid", "nodev", ...options] };
  });
}

/** Holds the secrets that are mounted outside /run/secrets. */
export function separateSecretsPath({ secrets }: RunFiles): string {
  return `${secrets}.separate`;
}

export function isInSecretsDirectory({ path, variable }: SecretUse): boolean {
  return !path && !variable;
}

function mountArguments(
  { settings, files }: ReplicaUnit,
  container: ContainerSpec,
  host: RenderHost,
): string[] {
  const isOverlay = settings.network === "overlay";
  const mount = (source: string, target: string, options: string): string =>
    `--volume=${source}:${target}:${options}`;
  const etcFile = (source: string, target: string): string[] =>
    mountPoints(settings).some((volume) => volume.target === target)
      ? []
      : [mount(source, target, container.readOnly ? "ro,z" : "rw,z")];
  // An operator's image or archive may have left device files in a volume.
  const nodev = settings.confined && !container.privileged ? ",nodev" : "";
  // The files keep the container's own IDs, so they stay valid when the next start gets another range.
  const idmap = mapsUsers(container) ? ",idmap" : "";
  // A tmpfs supports idmap only since Linux 6.3, and a secret that all users can read does not need it.
  const secretOptions = `ro,z${settings.secrets.some(({ fileMode = 0o444 }) => !(fileMode & 0o004)) ? idmap : ""}`;
  return [
    ...(isOverlay || host.hasDns || container.dnsServers || container.dnsSearch || container.dnsOptions
      ? etcFile(files.containerResolver, "/etc/resolv.conf")
      : []),
    ...(isOverlay ? etcFile(files.hosts, "/etc/hosts") : []),
    ...(settings.secrets.some(isInSecretsDirectory)
      ? [mount(files.secrets, "/run/secrets", secretOptions)]
      : []),
    ...settings.secrets.flatMap(({ target, path }) =>
      path ? mount(`${separateSecretsPath(files)}/${target}`, path, secretOptions) : [],
    ),
    ...(container.tmpfs ?? []).flatMap((entry) => (needsHostTmpfs(entry) ? [] : `--tmpfs=${entry}`)),
    ...hostTmpfsMounts({ settings, files }).map(({ source, target, options }) =>
      mount(source, target, (options.includes("ro") ? "ro" : "rw,z") + idmap),
    ),
    ...(settings.files ?? []).flatMap(({ target, kind }, index) =>
      kind === "seed" ? [] : mount(`${files.stored}/${index}`, target, kind === "writable" ? "rw,z" : "ro,z"),
    ),
    ...mountedVolumes(settings)
      .filter(({ source }) => !host.absentPaths?.includes(source))
      .map((volume) => {
        // Relabeling for SELinux can lock the host's programs out, so a host path has to ask for it.
        const relabel = isNamedVolume(volume) ? "shared" : (volume.relabel ?? "none");
        const options = (volume.readOnly ? "ro" : "rw") + { shared: ",z", private: ",Z", none: "" }[relabel];
        const own = (volume.options ?? []).filter((option) => option !== "nocopy");
        return mount(
          volumePathOf(settings.service, volume),
          volume.target,
          [options, ...own].join() +
            (isNamedVolume(volume) && !own.includes("nodev") ? nodev : "") +
            (isNamedVolume(volume) && !volume.options?.includes("U") ? idmap : ""),
        );
      }),
    ...(host.imageVolumes ?? []).map(({ source, target }) => mount(source, target, `rw,z${nodev}${idmap}`)),
  ];
}

function shell(script: string, ...words: readonly string[]): string {
  return `sh -c ${[script, ...words].map(argument).join(" ")}`;
}

export function hasOwnCgroup({
  driver,
  disablesCgroups,
}: Pick<RenderHost, "driver" | "disablesCgroups">): boolean {
  return driver === "systemd" && !disablesCgroups;
}

/** Without the controller, the runtime would fail to start the container. */
function limitsPids(host: RenderHost): boolean {
  return hasOwnCgroup(host) && host.controllers.includes("pids");
}

/** Whether the limits go on the container's cgroup, where runtimes such as Java's read them, instead of the unit's. */
export function limitsContainer({ container, runtime }: ReplicaSettings, host: RenderHost): boolean {
  if (!container || !runtime || !hasOwnCgroup(host)) return false;
  return host.controllers.includes("memory") && host.controllers.includes("cpu");
}

function limitArguments(unit: ReplicaUnit): string[] {
  const { cpuMillis, memoryBytes } = unit.settings;
  const memory = memoryBytes && Math.max(memoryBytes, containerMemoryBytesMin);
  const withSwap = serviceOption(unit, "MemorySwapMax") === undefined ? memory : -1;
  return [
    ...(cpuMillis ? [`--cpus=${cpuMillis / 1000}`] : []),
    ...(memory ? [`--memory=${memory}`, `--memory-swap=${withSwap}`] : []),
  ];
}
