/** Signals by name and number, as Linux counts them on x86 and ARM. */
import type { Signal } from "./kill-settings.ts";

const names =
  "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS".split(
    " ",
  );

/** The C library keeps 32 and 33 for itself. */
const [realTimeMin, realTimeMax] = [34, 64];

export const sigterm: Signal = 15;
export const sigkill: Signal = 9;
export const sigabrt: Signal = 6;
export const sighup: Signal = 1;
export const sigcont: Signal = 18;

/** `SIGTERM`, `TERM`, `15`, `RTMIN+3`; undefined for anything else. */
export function parseSignal(text: string): Signal | undefined {
  const name = text.replace(/^SIG/, "");
  const real = /^RT(MIN|MAX)(?:([+-])(\d+))?$/.exec(name);
  const number = real
    ? realTime(real[1] === "MIN", real[2], Number(real[3] ?? 0))
    : /^\d+$/.test(text)
      ? Number(text)
      : names.indexOf(name) + 1;
  return number >= 1 && number <= realTimeMax ? number : undefined;
}

function realTime(fromMin: boolean, sign: string | undefined, distance: number): number {
  if (fromMin) return sign === "-" ? 0 : realTimeMin + distance;
  return sign === "+" || distance > realTimeMax - realTimeMin ? 0 : realTimeMax - distance;
}

/** `TERM`, `RTMIN+3`, as systemctl prints it. */
export function signalName(signal: Signal): string {
  if (signal < realTimeMin) return names[signal - 1] ?? String(signal);
  return signal === realTimeMin ? "RTMIN" : `RTMIN+${signal - realTimeMin}`;
}
