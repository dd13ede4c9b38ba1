/** Reads small files that may be absent. */
import { readFileSync } from "node:fs";

/** Empty if it cannot be read, for any reason. */
export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
