/**
 * What this host's overlay has in the kernel, in a file beside subnet.env: an agent that starts with another backend than the
 * last one had finds there what to take away. Both are gone after a reboot, as is what they tell of.
 */
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { jsonOrNull } from "../../base/json.ts";
import { readOrEmpty } from "../../host/read-file.ts";
import type { Territory } from "../core/kernel-state.ts";

export class TerritoryFile {
  readonly #path: string;
  #written: string | null = null;

  /** `subnetFile` is the path of the network's subnet.env. */
  constructor(subnetFile: string) {
    this.#path = join(dirname(subnetFile), `.${basename(subnetFile)}.kernel`);
  }

  /** Nothing if there is no file, or none that can be used. */
  read(): Territory[] {
    const territories: unknown = jsonOrNull(readOrEmpty(this.#path));
    return Array.isArray(territories) ? territories.filter(isTerritory) : [];
  }

  /** Without the file only a change of the backend while no agent runs is harder, so a failure is not told. */
  write(territories: readonly Territory[]): void {
    const text = `${JSON.stringify(territories)}\n`;
    if (text === this.#written) return;
    try {
      mkdirSync(dirname(this.#path), { recursive: true, mode: 0o755 });
      writeFileSync(`${this.#path}.tmp`, text, { mode: 0o600 });
      renameSync(`${this.#path}.tmp`, this.#path);
      this.#written = text;
    } catch {
      this.#written = null;
    }
  }
}

function isTerritory(value: Partial<Territory> | null): value is Territory {
  const isList = (list: unknown): boolean =>
    Array.isArray(list) && list.every((text) => typeof text === "string");
  return isList(value?.devices) && isList(value?.networks) && value?.external !== undefined;
}
