/**
 * The watchdog replaces a host's executable, restarts the agent, and undoes both unless the new agent is accepted in time. It is a shell
 * script in a systemd service of its own, so it needs neither executable, and it runs again after a reboot.
 *
 * The name of one file is the state, and each change is a rename. The agent and the watchdog therefore cannot both decide.
 *
 *     running ─► accepted                 (the new agent)
 *        └─────► reverting ─► reverted    (the watchdog)
 */

export const watchdogUnit = "argosy-upgrade.service";

/** None of the paths needs quoting. */
export interface WatchdogPlan {
  readonly executable: string;
  /** Both are hard links in the executable's file system. `candidate` is renamed to the executable. */
  readonly candidate: string;
  readonly previous: string;
  /** Holds the script and the state file. */
  readonly directory: string;
  /** A file that a reboot deletes. Without it, the watchdog only reverts. */
  readonly permit: string;
  readonly timeoutMs: number;
}

export function watchdogScript(plan: WatchdogPlan): string {
  const { executable, candidate, previous, directory, permit } = plan;
  const seconds = Math.ceil(plan.timeoutMs / 1000);
  return `cd ${directory} || exit 0
property() { systemctl show --value --property="$1" argosy.service; }
put() { mv -f "$1" ${executable} && sync "$(dirname ${executable})"; }

try() {
  reason="cannot replace ${executable}"
  put ${candidate} || return
  systemctl restart argosy.service
  pid=$(property MainPID)
  invocation=$(property InvocationID)
  reason="the new agent did not become healthy within ${seconds} s"
  left=${seconds}
  while [ -e running ] && [ $left -gt 0 ]; do
    if [ "\${pid:-0}" = 0 ] || ! kill -0 "$pid" 2>/dev/null; then
      timeout 5 journalctl --sync
      said=$(journalctl -q -n 1 -o cat "_SYSTEMD_INVOCATION_ID=$invocation" | cut -c -400)
      reason="the new agent exited\${said:+: $said}"
      return
    fi
    sleep 1
    left=$((left - 1))
  done
}

revert() {
  [ -s reason ] || echo "$reason" >reason
  cat reason
  if ! [ ${previous} -ef ${executable} ]; then
    ln -f ${previous} ${candidate} && put ${candidate} || exit 1
  fi
  pid=$(property MainPID)
  if ! [ "/proc/$pid/exe" -ef ${executable} ]; then
    # An agent that hangs would ignore SIGTERM. Its units keep running.
    [ "\${pid:-0}" = 0 ] || kill -KILL "$pid"
    systemctl restart argosy.service
  fi
  mv reverting reverted && sync .
}

reason="the host rebooted, or its watchdog was interrupted"
if [ -e running ] && rm ${permit} 2>/dev/null; then try; fi
mv running reverting 2>/dev/null && sync .
if [ -e reverting ]; then revert; fi
`;
}

export function watchdogService({ directory }: WatchdogPlan): string {
  return `# Written by agent upgrade, and removed when the upgrade has ended.
[Unit]
Description=Argosy upgrade watchdog
RequiresMountsFor=${directory}
StartLimitIntervalSec=0

[Service]
ExecStart=/bin/sh ${directory}/watchdog.sh
SyslogIdentifier=argosy-upgrade
Restart=on-failure
RestartSec=1s

[Install]
WantedBy=multi-user.target
`;
}
