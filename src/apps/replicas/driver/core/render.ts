/** Turns a replica's unit from the registry into the unit that the service manager runs. */
import { replicaSection } from "../../../../units/core/replica.ts";
import { serializeUnitFile, type UnitOption } from "../../../../units/core/unit-file.ts";
import { isEnvironmentOption } from "../../../spec/model/private-values.ts";
import type { ReplicaSettings } from "../../../spec/model/replica-unit.ts";
import { defaultRollout } from "../../../spec/model/spec.ts";
import { awaitLeaseCommand, watchdogOptions } from "./lease-units.ts";
import { containerLines, limitsContainer } from "./podman-command.ts";
import { quoted, quotedPath, withoutSpecifiers } from "./quoting.ts";
import {
  type Line,
  mountedVolumes,
  type RenderHost,
  type ReplicaUnit,
  type RunFiles,
  serviceOption,
  storePathOf,
  volumePathOf,
} from "./unit.ts";

/** Added to a memory limit that is set on the unit, whose cgroup also holds podman and conmon. */
const podmanMemoryBytes = 48 * 2 ** 20;
/** No current program uses this syslog facility, so one rule of rsyslog can match all replicas and nothing else. */
export const replicaFacility = "uucp";
/** systemd's default. */
const startTimeoutMsMin = 90_000;

/** The last assignment of a key wins, so defaults come before the user's options and requirements after them. */
export function renderUnit(unit: ReplicaUnit, host: RenderHost): string {
  const { settings } = unit;
  const inService = (lines: readonly Line[]): UnitOption[] =>
    lines.map(([name, value]) => ({ section: "Service", name, value }));
  const own = unit.options.filter(({ section }) => !["X-Fleet", replicaSection, "Install"].includes(section));
  return serializeUnitFile([
    { section: "Unit", name: "StartLimitIntervalSec", value: "0" },
    ...(host.lease ? watchdogOptions(host.lease) : []),
    ...inService(defaultLines(settings, host)),
    ...withEnvironmentFile(own, unit.files).map((option) => withCredentialsPath(option, unit, host.driver)),
    ...inService([
      ...lifeCycleLines(unit),
      ...(host.lease ? [["Slice", host.lease.slice] as const] : []),
      ...(limitsContainer(settings, host) ? [] : limitLines(settings)),
      ...(settings.container ? containerLines(unit, settings.container, host) : programLines(unit, host)),
    ]),
  ]);
}

function defaultLines(settings: ReplicaSettings, { driver, lease }: RenderHost): Line[] {
  const { mode, health, container, memoryBytes, deadlineMs = defaultRollout.deadlineMs } = settings;
  const lines: Line[] = [];
  if (lease) lines.push(["ExecStartPre", awaitLeaseCommand(lease)]);
  // The controller enforces a job's deadline.
  if (mode === "job") lines.push(["TimeoutStartSec", "infinity"]);
  else {
    const startMs = Math.max(deadlineMs, health?.startPeriodMs ?? 0, startTimeoutMsMin);
    lines.push(["Restart", "always"], ["RestartSec", "1s"], ["TimeoutStartSec", `${startMs}ms`]);
  }
  if (settings.slot && !container) lines.push(["Environment", `ARGOSY_SLOT=${settings.slot}`]);
  if (memoryBytes) lines.push(["MemorySwapMax", "0"]);
  if (driver !== "systemd") return lines;
  lines.push(["SyslogFacility", replicaFacility]);
  const [interval, burst] = logRateOf(settings);
  lines.push(["LogRateLimitIntervalSec", interval], ["LogRateLimitBurst", `${burst}`]);
  // journald reads these with a unit's first line, and uses the host's limit if the unit has ended by then.
  if (mode === "job" && settings.runtime) lines.push(["ExecStopPost", "-+timeout 9 journalctl --sync"]);
  if (container) lines.push(["SyslogLevelPrefix", "no"], ["SyslogIdentifier", "podman"]);
  return lines;
}

/** A deployer's flood of lines would push those of other projects out of the journal. */
function logRateOf({ confined, lowPriority }: ReplicaSettings): [interval: string, lines: number] {
  if (confined) return [lowPriority ? "10min" : "1min", 10_000];
  // More than journald can take. Older versions of systemd read 0 as the host's default, not as unlimited.
  return ["1s", 10_000_000];
}

function lifeCycleLines(unit: ReplicaUnit): Line[] {
  const { mode, health } = unit.settings;
  const lines: Line[] = [];
  // systemd forgets an inactive unit's exit status, so a job that has succeeded stays active until its result is saved.
  if (mode === "job") lines.push(["Restart", "no"], ["RemainAfterExit", "yes"]);
  if (health?.probe.type === "notify" && !serviceOption(unit, "Type")?.startsWith("notify"))
    lines.push(["Type", "notify"]);
  return lines;
}

function limitLines({ cpuMillis, memoryBytes, container }: ReplicaSettings): Line[] {
  const lines: Line[] = [];
  if (cpuMillis) lines.push(["CPUQuota", `${Math.ceil(cpuMillis / 10)}%`]);
  if (memoryBytes) lines.push(["MemoryMax", `${memoryBytes + (container ? podmanMemoryBytes : 0)}`]);
  return lines;
}

function programLines({ settings, files }: ReplicaUnit, host: RenderHost): Line[] {
  const lines: Line[] = mountedVolumes(settings).map((volume) => [
    volume.readOnly ? "BindReadOnlyPaths" : "BindPaths",
    `${quotedPath(volumePathOf(settings.service, volume))}:${quotedPath(volume.target)}`,
  ]);
  if (settings.network === "overlay")
    lines.push(["NetworkNamespacePath", withoutSpecifiers(files.namespace)]);
  if (settings.network === "overlay" || host.hasDns) lines.push(...resolverLines(files, host));
  if (settings.storeAccess) {
    const path = storePathOf({ settings, files }, host.driver);
    if (path !== files.store) lines.push(["BindReadOnlyPaths", `${quotedPath(files.store)}:${path}`]);
    lines.push(
      ["EnvironmentFile", withoutSpecifiers(files.storeVariables)],
      ["Environment", quoted(`ARGOSY_STORE_DIRECTORY=${path}`)],
    );
  }
  if (host.driver === "systemd") {
    for (const { target } of settings.secrets)
      lines.push(["LoadCredential", withoutSpecifiers(`${target}:${files.secrets}/${target}`)]);
  } else if (settings.secrets.length > 0)
    lines.push(["Environment", quoted(`CREDENTIALS_DIRECTORY=${files.secrets}`)]);
  return lines;
}

/** The mounts are optional: with Network=host, there is no file unless the DNS server was listening at the launch. */
function resolverLines({ resolver, resolverDirectory }: RunFiles, host: RenderHost): Line[] {
  if (host.driver === "embedded") return [["ResolvConfPath", withoutSpecifiers(resolver)]];
  const mount = (source: string, target: string): Line => [
    "BindReadOnlyPaths",
    `${quotedPath(`-${source}`)}:${target}`,
  ];
  return [
    ...host.resolverServices.map((path) => mount(resolverDirectory, path)),
    mount(resolver, "/etc/resolv.conf"),
  ];
}

/** The values of Environment= are in a file. The user's own files override it, as they would override those lines. */
function withEnvironmentFile(options: readonly UnitOption[], files: RunFiles): readonly UnitOption[] {
  if (!options.some(isEnvironmentOption)) return options;
  const others = options.filter((option) => !isEnvironmentOption(option));
  // An empty value resets the list.
  const start = others.findLastIndex(({ name, value }) => name === "EnvironmentFile" && value === "") + 1;
  const file = { section: "Service", name: "EnvironmentFile", value: withoutSpecifiers(files.unitVariables) };
  return others.toSpliced(start, 0, file);
}

/** The embedded driver has no credentials of its own, so `%d` is resolved here. */
export function withCredentialsPath(
  option: UnitOption,
  { settings, files }: ReplicaUnit,
  driver: RenderHost["driver"],
): UnitOption {
  if (driver !== "embedded" || settings.secrets.length === 0) return option;
  const path = withoutSpecifiers(files.secrets);
  const value = option.value.replace(/%./g, (found) => (found === "%d" ? path : found));
  return { ...option, value };
}
