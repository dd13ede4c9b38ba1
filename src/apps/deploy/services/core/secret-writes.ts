/** The values that a deploy adds to the secrets. They are part of its plan, so a deploy that is refused changes none. */

import type { Version } from "../../../rollout/controller/core/records.ts";
import { filesSecret } from "../../../spec/model/names.ts";

export interface SecretWrite {
  /** That of a secret, or of the internal one that holds a service's files. */
  readonly name: string;
  /** Nothing has this number yet. */
  readonly version: number;
  readonly value: Uint8Array;
  /** For a secret, its current version, or null for a new one. The versions of files replace none. */
  readonly replaces?: number | null;
}

/** Leaves out the files that no version refers to, such as the changed seed of a service that stays as it is. */
export function neededWrites(writes: readonly SecretWrite[], versions: readonly Version[]): SecretWrite[] {
  const isUsed = ({ name, version }: SecretWrite): boolean =>
    versions.some(
      ({ spec }) => filesSecret(spec.name) === name && spec.files?.some(({ content }) => content === version),
    );
  return writes.filter((write) => write.replaces !== undefined || isUsed(write));
}
