/** The npm client also runs on systems without proc(5). */
import { existsSync } from "node:fs";
import { isSea } from "node:sea";

/** Always true in the executable, which fails without /proc rather than skip a check that needs it. */
export function usesProc(): boolean {
  return isSea() || (process.platform === "linux" && existsSync("/proc/self/fd"));
}
