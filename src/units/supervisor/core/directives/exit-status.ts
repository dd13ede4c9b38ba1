/** Exit codes with names, and the lists that say which ways to end are clean (fleet.md 11.3). */
import type { ExitStatusSet } from "./service-settings.ts";
import { parseSignal } from "./signals.ts";

const named: readonly (readonly [firstCode: number, names: string])[] = [
  [0, "SUCCESS FAILURE INVALIDARGUMENT NOTIMPLEMENTED NOPERMISSION NOTINSTALLED NOTCONFIGURED NOTRUNNING"],
  [64, "USAGE DATAERR NOINPUT NOUSER NOHOST UNAVAILABLE SOFTWARE OSERR OSFILE CANTCREAT IOERR TEMPFAIL"],
  [76, "PROTOCOL NOPERM CONFIG"],
  [200, "CHDIR NICE FDS EXEC MEMORY LIMITS OOM_ADJUST SIGNAL_MASK STDIN STDOUT CHROOT IOPRIO TIMERSLACK"],
  [213, "SECUREBITS SETSCHEDULER CPUAFFINITY GROUP USER CAPABILITIES CGROUP SETSID CONFIRM STDERR"],
  [224, "PAM NETWORK NAMESPACE NO_NEW_PRIVILEGES SECCOMP SELINUX_CONTEXT PERSONALITY APPARMOR"],
  [232, "ADDRESS_FAMILIES RUNTIME_DIRECTORY"],
  [235, "CHOWN SMACK_PROCESS_LABEL KEYRING STATE_DIRECTORY CACHE_DIRECTORY LOGS_DIRECTORY"],
  [241, "CONFIGURATION_DIRECTORY NUMA_POLICY CREDENTIALS BPF"],
  [255, "EXCEPTION"],
];

const codes: ReadonlyMap<string, number> = new Map(
  named.flatMap(([first, names]) => names.split(" ").map((name, at) => [name, first + at] as const)),
);
const codeNames: ReadonlyMap<number, string> = new Map([...codes].map(([name, code]) => [code, name]));

/** `EXEC` for 203; undefined for a code without a name. */
export function exitCodeName(code: number): string | undefined {
  return codeNames.get(code);
}

/** One word of such a list: a code by number or name, or a signal by name. */
export function parseExitStatus(word: string): ExitStatusSet | undefined {
  const code = codes.get(word) ?? (/^\d+$/.test(word) ? Number(word) : undefined);
  if (code !== undefined) return code <= 255 ? { codes: [code], signals: [] } : undefined;
  const signal = parseSignal(word);
  return signal === undefined ? undefined : { codes: [], signals: [signal] };
}
