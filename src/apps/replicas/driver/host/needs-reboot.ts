/** Whether an update has been installed that takes effect at the next boot. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { release, uptime } from "node:os";

export interface Boot {
  /** As `uname -r` prints it. */
  readonly kernel: string;
  readonly startedAt: number;
  readonly now: number;
}

/** Debian writes /var/run/reboot-required only if unattended-upgrades is installed, and other distributions never do. */
export function needsReboot(wallMs: number): boolean {
  const boot = { kernel: release(), startedAt: wallMs - uptime() * 1000, now: wallMs };
  return existsSync("/var/run/reboot-required") || hasNewKernel("/boot", boot);
}

/** A kernel that was there before this boot does not count. The boot loader has passed it over, and would do so again. */
export function hasNewKernel(directory: string, { kernel, startedAt, now }: Boot): boolean {
  try {
    return readdirSync(directory).some((name) => {
      const version = /^vmlinuz-(\d.*)$/.exec(name)?.[1];
      if (version === undefined || isOlder(version, kernel)) return false;
      // The modification time is that of the package's build, and the change time also moves with chmod.
      const file = statSync(`${directory}/${name}`, { throwIfNoEntry: false });
      const installedAt = file?.birthtimeMs || (file?.ctimeMs ?? 0);
      return installedAt > startedAt && installedAt <= now;
    });
  } catch {
    return false;
  }
}

/** Compares the numbers in versions such as `6.1.0-28-amd64` and `4.18.0-553.5.1.el8_10.x86_64`, up to the first word. */
function isOlder(version: string, than: string): boolean {
  const numbersOf = (text: string): number[] => (/^[\d.-]*/.exec(text)![0].match(/\d+/g) ?? []).map(Number);
  const others = numbersOf(than);
  const differences = numbersOf(version).map((number, index) => number - (others[index] ?? 0));
  return (differences.find((difference) => difference !== 0) ?? 0) < 0;
}
