/** The podman commands in the unit of a container. */
import type { ReplicaSettings } from "../../spec/replica-unit.ts";
import { type ContainerSpec, isNamedVolume } from "../../spec/spec.ts";
import { argument } from "./quoting.ts";
import {
  containerHostName,
  containerNameOf,
  type Line,
  type RenderHost,
  type ReplicaUnit,
  serviceOption,
  volumePathOf,
} from "./unit.ts";

/** The runtime cannot create a container in less. */
const containerMemoryBytesMin = 6 * 2 ** 20;

/** Copies the unit's count of out-of-memory kills to the file $0 before its cgroup is removed. */
const saveMemoryEvents =
  'exec 2>/dev/null; group=$(sed -n s/^0:://p /proc/self/cgroup | sed "s,/[.]control$,,"); cat "/sys/fs/cgroup$group/memory.events" >"$0"; true';

/** Renames the file $0 to $1. If $0 is missing, so is $1 afterwards. */
const movePid = 'mv -f "$0" "$1" 2>/dev/null || rm -f "$0" "$1"';

/** podman stays in the foreground, so the container's output and exit status are the unit's. */
export function containerLines(unit: ReplicaUnit, container: ContainerSpec, host: RenderHost): Line[] {
  const name = containerNameOf(unit.name);
  const graceSeconds = Math.ceil(container.stopGraceMs / 1000);
  const lines: Line[] = [
    ["ExecStart", podman(runArguments(unit, container, host))],
    ["ExecStop", `-${podman(["stop", "--ignore", `--time=${graceSeconds}`, name], true)}`],
    ["ExecStopPost", `-sh -c ${argument(saveMemoryEvents)} ${argument(unit.files.memoryEvents)}`],
    ["ExecStopPost", `-${podman(["rm", "--force", "--ignore", name], true)}`],
    [
      "ExecStopPost",
      `-sh -c ${argument(movePid)} ${argument(unit.files.containerPid)} ${argument(unit.files.endedPid)}`,
    ],
    ["TimeoutStopSec", `${graceSeconds + 10}`],
  ];
  if (host.driver === "systemd") lines.push(["Delegate", "yes"]);
  if (unit.settings.health?.probe.type === "notify") lines.push(["NotifyAccess", "all"]);
  else lines.push(["Type", "simple"]);
  return lines;
}

function runArguments(unit: ReplicaUnit, container: ContainerSpec, host: RenderHost): string[] {
  const { name, settings, files } = unit;
  const { entrypoint, user, workingDirectory } = container;
  const isOverlay = settings.network === "overlay";
  const words = [
    "run",
    `--name=${containerNameOf(name)}`,
    "--replace",
    "--pull=never",
    "--log-driver=none",
    // podman would create a volume at each start, and each holds one of its 2,048 locks.
    "--image-volume=ignore",
    // Either way the container stays in the unit's cgroup, where limits and the fence apply to it.
    `--cgroups=${hasOwnCgroup(host) ? "split" : "disabled"}`,
    ...(limitsContainer(settings, host) ? limitArguments(unit) : []),
    // podman allows 2,048 threads. Docker leaves the limit to systemd's TasksMax=.
    hasOwnCgroup(host) && "--pids-limit=0",
    // The agent runs the image's check itself.
    "--no-healthcheck",
    // podman would treat a command such as /sbin/init as systemd, and pass on the host's proxy variables with their passwords.
    ...(settings.runtime ? ["--systemd=false", "--http-proxy=false"] : []),
    // These two are Docker's values. podman's own would overwrite the setting of the namespace.
    isOverlay && "--sysctl=net.ipv4.ping_group_range=0 2147483647",
    !settings.volumes.some(({ target }) => /^\/dev(\/shm)?\/?$/.test(target)) && `--shm-size=${64 * 2 ** 20}`,
    `--sdnotify=${settings.health?.probe.type === "notify" ? "container" : "ignore"}`,
    `--pidfile=${files.containerPid}`,
    `--network=${isOverlay ? `ns:${files.namespace}` : "host"}`,
    isOverlay && `--hostname=${containerHostName(unit, host.instance)}`,
    ...mountArguments(unit, container, host),
    ...(container.init ? ["--init", host.initPath !== null && `--init-path=${host.initPath}`] : []),
    ...container.environment.map(({ name, value }) => `--env=${name}=${value}`),
    entrypoint !== null && `--entrypoint=${entrypoint.length > 0 ? JSON.stringify(entrypoint) : ""}`,
    user !== null && `--user=${user}`,
    workingDirectory !== null && `--workdir=${workingDirectory}`,
    container.readOnly && "--read-only",
    "--",
    host.image ?? container.image,
    ...(container.command ?? []),
  ];
  return words.filter((word) => word !== false);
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
    settings.volumes.some((volume) => volume.target === target)
      ? []
      : [mount(source, target, container.readOnly ? "ro,z" : "rw,z")];
  return [
    ...(isOverlay || host.hasDns ? etcFile(files.containerResolver, "/etc/resolv.conf") : []),
    ...(isOverlay ? etcFile(files.hosts, "/etc/hosts") : []),
    ...(settings.secrets.length > 0 ? [mount(files.secrets, "/run/secrets", "ro,z")] : []),
    ...settings.volumes.map((volume) => {
      // Relabeling for SELinux can lock the host's programs out, so a host path has to ask for it.
      const relabel = isNamedVolume(volume) ? "shared" : (volume.relabel ?? "none");
      const options = (volume.readOnly ? "ro" : "rw") + { shared: ",z", private: ",Z", none: "" }[relabel];
      return mount(volumePathOf(settings.service, volume), volume.target, options);
    }),
    ...(host.imageVolumes ?? []).map(({ source, target }) => mount(source, target, "rw,z")),
  ];
}

/** `isQuiet` keeps the container name that podman prints out of the unit's log. */
function podman(words: readonly string[], isQuiet = false): string {
  const command = `podman ${words.map(argument).join(" ")}`;
  return isQuiet ? `sh -c 'exec "$$@" >/dev/null' sh ${command}` : command;
}

function hasOwnCgroup({ driver, disablesCgroups }: RenderHost): boolean {
  return driver === "systemd" && !disablesCgroups;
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
