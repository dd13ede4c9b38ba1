/** The systemd units that freeze a project's replicas when its lease ends. See "Leased replicas" in DESIGN.md. */
import type { UnitOption } from "../../../../units/core/unit-file.ts";
import { argument } from "./quoting.ts";

/** A project's files, in a directory on a tmpfs. */
export const leaseFiles = {
  script: "watchdog.sh",
  /**
   * In the hundredths of a second of /proc/uptime. It and `applied` are overwritten in place, which works on a full tmpfs. The number
   * stands twice, so that a read during a write shows.
   */
  deadline: "deadline",
  /** A FIFO that wakes the watchdog. It has a reader only while that runs. */
  wake: "wake",
  /** The deadline that the watchdog last acted on. */
  applied: "applied",
  /** Empty unless the replicas may run. */
  running: "running",
} as const;

/** What the unit of a leased replica refers to. */
export interface LeasePlace {
  readonly slice: string;
  readonly watchdog: string;
  readonly directory: string;
}

export function watchdogUnitOf(project: string): string {
  return `argosy-lease-${project}.service`;
}

/** A weight counts only among siblings, so replicas with a low priority need a second slice. A dash would nest slices. */
export function leaseSliceOf(project: string, isLowPriority: boolean): string {
  const name = `argosy-${isLowPriority ? "low" : "lease"}-${project}`;
  return `system-${name.replaceAll("-", "\\x2d")}.slice`;
}

/**
 * $1 is the project's directory, $2 is `watch` or `ended`, and the other arguments are the cgroups of its slices. Freezing takes only
 * builtins, so it works on a host that cannot fork.
 */
export const watchdogScript: string = `
cd "$1" || exit
mode=$2
shift 2
slices=("$@")
shopt -s nullglob globstar dotglob

# Before version 256, systemd thaws a unit and its slices to start or stop it. The other units then stay frozen by their own flag.
set_frozen() {
  for slice in "\${slices[@]}"; do
    for group in "$slice" "$slice"/*.service; do echo "$1" >"$group/cgroup.freeze"; done
  done 2>/dev/null
}

# From version 256, systemd can create a process inside its cgroup, and blocks until that process has called exec.
is_blocking_systemd() {
  [[ /proc/$1/exe -ef /proc/1/exe ]] && read -r name <"/proc/$1/comm" && [[ $name == systemd ]]
}

# At shutdown, frozen processes would only use up their stop timeouts.
kill_blockers() {
  read -r _ _ state _ </proc/1/stat
  [[ -e stopping || $state == D ]] || return
  for slice in "\${slices[@]}"; do
    for list in "$slice"/**/cgroup.procs; do
      while read -r pid; do
        if ((pid > 1)) && { [[ -e stopping ]] || is_blocking_systemd "$pid"; }; then kill -KILL "$pid"; fi
      done <"$list"
    done
  done 2>/dev/null
}

# Runs in the background, because systemd may be blocked.
note_shutdown() {
  [[ $(systemctl is-system-running 2>/dev/null) != stopping ]] || : >stopping
}

if [[ $mode == ended ]]; then
  : >running
  set_frozen 1
  exit 0
fi

is_running=0
frozen_rounds=0
[[ -p wake ]] || mkfifo -m 600 wake || exit
exec 3<>wake
while [[ -p wake ]]; do
  read -r uptime _ </proc/uptime || exit
  read -r deadline copy <deadline || deadline=0 copy=0
  [[ $deadline == "$copy" ]] || read -r deadline copy <deadline
  [[ $deadline == "$copy" ]] || deadline=0
  left=$((10#$deadline - 10#\${uptime/./}))
  if ((left <= 0)); then
    set_frozen 1
    : >running
    is_running=0
    kill_blockers
    if ((++frozen_rounds % 40 == 0)) && ! kill -0 $! 2>/dev/null; then note_shutdown & fi
    left=5
  elif ((!is_running)); then
    set_frozen 0
    echo 1 >running && is_running=1
  fi
  echo "$deadline $copy" 1<>applied
  # The timeout does not count a suspension of the host, so it is at most a second.
  printf -v pause 0.%02d $((left < 99 ? left : 99))
  read -r -t "$pause" -u 3 _
done
`;

/** By unit name. systemd starts these with the first replica, and stops them after the last. `groups` is the cgroup of system.slice. */
export function leaseUnits(project: string, directory: string, groups: string): Map<string, string> {
  const slice = leaseSliceOf(project, false);
  const lowSlice = leaseSliceOf(project, true);
  const command = (mode: string): string => {
    const words = [`${directory}/${leaseFiles.script}`, directory, mode];
    return `bash ${[...words, `${groups}/${slice}`, `${groups}/${lowSlice}`].map(argument).join(" ")}`;
  };
  const sliceText = `[Unit]\nDescription=Argosy: leased replicas of ${project}\nStopWhenUnneeded=yes\n`;
  const watchdogText = `[Unit]
Description=Argosy: freezes the replicas of ${project} when their lease ends
StopWhenUnneeded=yes
RefuseManualStop=yes
StartLimitIntervalSec=0
CollectMode=inactive-or-failed
[Service]
Environment=LC_ALL=C
ExecStart=${command("watch")}
ExecStopPost=-${command("ended")}
Restart=always
RestartSec=50ms
OOMScoreAdjust=-1000
`;
  return new Map([
    [slice, sliceText],
    [lowSlice, `${sliceText}[Slice]\nCPUWeight=10\nIOWeight=10\n`],
    [watchdogUnitOf(project), watchdogText],
  ]);
}

/** With After=, the watchdog outlasts the replicas at shutdown. */
export function watchdogOptions({ watchdog }: LeasePlace): UnitOption[] {
  return ["Wants", "After"].map((name) => ({ section: "Unit", name, value: watchdog }));
}

/** The first command of a leased replica. It holds back a restart by systemd, which may have thawed the unit for it. */
export function awaitLeaseCommand({ directory }: LeasePlace): string {
  const words = ['until [ -s "$0" ]; do sleep 0.02; done', `${directory}/${leaseFiles.running}`];
  return `+sh -c ${words.map(argument).join(" ")}`;
}
