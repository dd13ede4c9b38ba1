/** The text of argosy.service. */

import { protectedOomScore } from "../../../../base/oom-score.ts";
import { TrustError } from "../../../../cluster/trust/core/errors.ts";

export const serviceMark = "# Written by agent init or agent join.";
export const unitPath = "/etc/systemd/system/argosy.service";
/** For an executable that is run from a download or home directory, or that `agent machine add` copies. */
export const copyPath = "/usr/local/lib/argosy/agent";
export const commandPath = "/usr/local/bin/agent";

/** Whether the path means the same in a unit file, without quoting. */
export function isPlainPath(path: string): boolean {
  return /^\/[\w/.@+-]*$/.test(path);
}

/** Throws TrustError. */
export function serviceUnit(executable: string, dataDir: string, hasSelinux = false): string {
  for (const path of [executable, dataDir])
    if (!isPlainPath(path))
      throw new TrustError(
        "trust.invalid",
        `${JSON.stringify(path)} has characters that a unit file cannot hold`,
      );
  // SELinux runs a service unconfined only if its executable is bin_t. A file below lib, or one moved from a home directory, is not.
  const relabel = hasSelinux ? `ExecStartPre=-/usr/bin/chcon --type=bin_t ${executable}\n` : "";
  return `${serviceMark} Set flags as AGENT_* variables in /etc/default/argosy.
[Unit]
Description=Argosy agent
After=network-online.target
Wants=network-online.target
StartLimitIntervalSec=0

[Service]
EnvironmentFile=-/etc/default/argosy
WorkingDirectory=${dataDir}
${relabel}ExecStart=${executable} run --data-dir ${dataDir}
SyslogIdentifier=argosy
Restart=on-failure
RestartSec=1s
KillMode=process
LimitNOFILE=65536
OOMScoreAdjust=${protectedOomScore}

[Install]
WantedBy=multi-user.target
`;
}
