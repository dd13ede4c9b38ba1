/** Reads small files that may be absent. */
import { readFileSync } from "node:fs";
import { errnoOf } from "../base/errors.ts";

/** Empty if it cannot be read, for any reason. */
export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/** Null if it does not exist. Throws other errors of the file system. */
export function readOrNull(path: string): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return null;
    throw error;
  }
}
