/**
 * In a cluster with a key, a version's record has its private values only encrypted, and placeholders in its spec. The leader
 * decrypts them when it reads the record, so no other decision needs to know. See docs/internals/format-services.md.
 */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import { hasPlaceholders } from "../../../spec/model/hidden-values.ts";
import { specWithoutPrivateValues } from "../../../spec/model/private-values.ts";
import type { Version } from "./records.ts";

export interface ValuesCipher {
  /** Null without a key. */
  seal(service: string, text: string): string | null;
  /** Null without a key, or if the text was sealed with another key or for another service. */
  open(service: string, sealed: string): string | null;
}

export const noCipher: ValuesCipher = { seal: () => null, open: () => null };

/** Returns `version` itself if it is sealed already or has nothing to hide, or if there is no key. */
export function sealedVersion(version: Version, cipher: ValuesCipher): Version {
  if (version.sealedValues !== undefined) return version;
  const spec = specWithoutPrivateValues(version.spec);
  if (!hasPlaceholders(spec)) return version;
  const { name, unit, container, health, primary, backupCommand } = version.spec;
  const sealedValues = cipher.seal(name, JSON.stringify({ unit, container, health, primary, backupCommand }));
  return sealedValues === null ? version : { ...version, spec, sealedValues };
}

/** Returns `stored` itself if it is not sealed, or cannot be opened. Writing it again then loses nothing. */
export function openedVersion(stored: Version, cipher: ValuesCipher): Version {
  const { sealedValues, ...version } = stored;
  const values = typeof sealedValues === "string" ? cipher.open(stored.spec.name, sealedValues) : null;
  return values === null ? stored : { ...version, spec: { ...stored.spec, ...JSON.parse(values) } };
}

/** No replica can start from a version that could not be opened, and no new version can be made from it. Throws ServiceError. */
export function assertOpened(version: Version | undefined): void {
  if (version?.sealedValues === undefined) return;
  throw conflict(
    `the variables and commands of version ${version.version} of ${version.spec.name} were encrypted with another key; deploy it again from its files`,
  );
}

/** A quick look at the records' text. It is also true for a version that has nothing to hide. */
export function hasUnsealedVersions({ records }: Registry): boolean {
  for (const [key, { value }] of records)
    if (/^(versions|pruned)\//.test(key) && !value.includes('"sealedValues":')) return true;
  return false;
}

/** True if the store or its history may have private values. */
export function hasHadServices({ records }: Registry): boolean {
  return [...records.keys()].some((key) => /^(versions|pruned|removed)\//.test(key));
}
