/** Volumes and their kept copies on the command line. */

import type { VolumeView } from "../../apps/data/volumes/core/views.ts";
import { waysOut } from "../../apps/spec/model/volumes.ts";
import type { Arguments } from "../command.ts";
import { usageError } from "../errors.ts";
import { quoted } from "../ssh/options.ts";

/** The input of a route that names a volume. Throws `cli.usage`. */
export function ofVolume(id: string): { params: { id: string } } {
  // A URL would drop these segments and name another route.
  if (/^\.{0,2}$/.test(id)) throw usageError(`"${id}" is not a volume; see agent volume list`);
  return { params: { id } };
}

/** The value of --copy. Throws `cli.usage`. */
export function copyOf(given: Arguments): number | undefined {
  const text = given.maybe("copy");
  if (text !== undefined && !/^[1-9]\d*$/.test(text))
    throw usageError(`--copy: "${text}" is not the number of a kept copy; see agent volume status ID`);
  return text === undefined ? undefined : Number(text);
}

export function removeCommand(id: string, copy?: number): string {
  return `agent volume remove ${quoted(id)}${copy === undefined ? "" : ` --copy ${copy}`}`;
}

export function waysOutOf({ id, name, lastBackupAt }: VolumeView): string {
  const owner = id.slice(0, id.search(/[/:]/));
  const instance = Number(id.slice(owner.length + name.length + 2) || 1);
  return waysOut({ owner, name, instance, lastBackupAt });
}
