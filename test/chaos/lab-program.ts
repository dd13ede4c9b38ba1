/** What runs on a lab host, and how its systemd runs it: the executable in two versions, and the service. */

import { copyFileSync } from "node:fs";
import { openStoreAccepted } from "../lab/agent-service.ts";
import { executable } from "../lab/cluster.ts";
import { writeNextRelease } from "../support/next-release.ts";

/** The path of the program on a host, and of its log. */
export const program = "/usr/local/bin/argosy";
export const log = "/var/log/argosy.log";

/** `ExecCondition` would end the restarts; waiting in front of the program keeps systemd's own loop going. */
export function service(words: readonly string[]): string {
  return `[Unit]
Description=Argosy agent
StartLimitIntervalSec=0

[Service]
Type=exec
Environment=${openStoreAccepted}
ExecStartPre=/bin/sh -c 'while test -e /run/hold/argosy; do sleep 0.05; done'
ExecStart=${program} run ${words.join(" ")}
StandardOutput=append:${log}
StandardError=append:${log}
TimeoutStartSec=infinity
TimeoutStopSec=10s
KillMode=process
Restart=always
RestartSec=200ms
`;
}

/** A copy of the executable; the next version says another number of itself. */
export async function makeVersion(path: string, number: number): Promise<void> {
  if (number > 0) writeNextRelease(path);
  else copyFileSync(executable, path);
}
