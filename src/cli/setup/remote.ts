/** What the commands that set up another host share. */

import { checkedName } from "../../cluster/trust/core/records.ts";
import { systemClock } from "../../host/clock.ts";
import type { Arguments } from "../command.ts";
import { sshLogin } from "../context/ssh-logins.ts";
import { durationMs } from "../duration.ts";
import type { Terminal } from "../terminal.ts";
import { findExecutable } from "./executables.ts";
import type { InstallPorts } from "./procedures/add-host.ts";
import { RemoteShell } from "./procedures/remote-shell.ts";

/** Throws AgentError. */
export function openShell(destination: string, given: Arguments, terminal: Terminal): Promise<RemoteShell> {
  const interrupted = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.once(signal, () => interrupted.abort());
  const login = sshLogin({ destination, sshOptions: given.list("ssh-option") }, terminal);
  return RemoteShell.open(login, interrupted.signal, (prompt) => terminal.secret(prompt));
}

/** The flags to pass on to `agent init` or `agent join`. Throws AgentError. */
export function hostFlagsOf(given: Arguments): string[] {
  durationMs("timeout", given.text("timeout"));
  if (given.maybe("name") !== undefined) checkedName(given.maybe("name"));
  const values = ["name", "advertise", "data-dir", "timeout", "network"].flatMap((flag) =>
    given.list(flag).map((value) => `--${flag}=${value}`),
  );
  return [
    ...values,
    ...["open-firewall", "encrypt", "no-encrypt", "skip-network-check"].flatMap((flag) =>
      given.flag(flag) ? `--${flag}` : [],
    ),
  ];
}

export function installPorts(shell: RemoteShell, given: Arguments, terminal: Terminal): InstallPorts {
  return {
    shell,
    clock: systemClock,
    progress: { working: (text) => terminal.progress?.(text), note: (line) => terminal.complain(line) },
    findExecutable: (architecture, version) => findExecutable(given, terminal, architecture, version),
  };
}
