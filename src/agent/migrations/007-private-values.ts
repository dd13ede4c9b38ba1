/** Encrypts the private values of stored versions, and takes them out of the replicas' units. No replica restarts. */
import type { Catalog } from "../../apps/rollout/controller/core/catalog.ts";
import {
  type PrunedService,
  prunedPrefix,
} from "../../apps/rollout/controller/core/projects/project-record.ts";
import { isVersion, recordKeys, type Version } from "../../apps/rollout/controller/core/records.ts";
import { sealedVersion, type ValuesCipher } from "../../apps/rollout/controller/core/sealed-values.ts";
import { withoutPrivateValues } from "../../apps/spec/model/private-values.ts";
import { parseRecord } from "../../cluster/records/core/record.ts";
import { registryKeys, type Unit } from "../../units/core/registry.ts";
import { putUnitContent, putUnitObject, remove } from "../../units/core/registry-writes.ts";
import { hasHiddenValues, showsVariablesOption } from "../../units/core/replica.ts";
import { hashOfUnitText, serializeUnitFile } from "../../units/core/unit-file.ts";
import type { Rewrite, StoredCluster } from "./migration.ts";

/** The texts of this many units fit into one request. */
const unitsPerWrite = 8;

export function migratePrivateValues({ catalog, cipher }: StoredCluster): Rewrite[] {
  const records = [...catalog.registry.records].flatMap(([key, record]) => {
    if (key.startsWith("versions/")) return sealVersion(key, parseRecord(record), cipher);
    return key.startsWith(prunedPrefix) ? sealPruned(key, parseRecord(record), cipher) : [];
  });
  return [...records, ...[...catalog.names].flatMap((service) => rewriteUnits(service, catalog))];
}

function sealVersion(key: string, stored: unknown, cipher: ValuesCipher): Rewrite[] {
  const value = sealed(stored, cipher);
  return value === stored ? [] : [{ key, value }];
}

function sealPruned(key: string, stored: unknown, cipher: ValuesCipher): Rewrite[] {
  const earlier = (stored as Partial<PrunedService> | undefined)?.versions;
  if (!Array.isArray(earlier)) return [];
  const versions = earlier.map((each) => sealed(each, cipher));
  const isSame = versions.every((each, index) => each === earlier[index]);
  return isSame ? [] : [{ key, value: { ...(stored as PrunedService), versions } }];
}

function sealed(stored: unknown, cipher: ValuesCipher): unknown {
  return isVersion(stored) ? sealedVersion(stored as Version, cipher) : stored;
}

/** The controller compares the state's revision before it changes a unit, so the state is rewritten as it is. */
function rewriteUnits(service: string, catalog: Catalog): Rewrite[] {
  const state = catalog.state(service);
  const units = catalog.unitsOf(service);
  const texts = new Map<Unit, string>();
  for (const unit of units) {
    const text = texts.size < unitsPerWrite ? textWithoutValues(unit, catalog) : null;
    if (text !== null) texts.set(unit, text);
  }
  if (!state || texts.size === 0) return [];
  const replaced = new Set([...texts.keys()].map(({ content }) => content.hash));
  for (const unit of units) if (!texts.has(unit)) replaced.delete(unit.content.hash);
  const operations = [
    ...[...new Set(texts.values())].map((text) => putUnitContent(hashOfUnitText(text), text)),
    ...[...texts].map(([{ name }, text]) => putUnitObject(name, hashOfUnitText(text))),
    ...[...replaced].map((hash) => remove(registryKeys.content(hash))),
  ];
  return [{ key: recordKeys.state(service), value: state, operations }];
}

/** Null if it stays as it is. Without its version, a host could not fetch the values. */
function textWithoutValues({ content, requirements, desired }: Unit, catalog: Catalog): string | null {
  if (hasHiddenValues(content.options)) return null;
  const version = catalog.version(requirements.replica!.service, requirements.replica!.version);
  const options = version ? withoutPrivateValues(content.options, version.createdAt) : content.options;
  if (options === content.options) return null;
  const { container, mode } = version!.spec;
  const isVisible = desired === "launched" && mode === "service" && Boolean(container?.environment.length);
  return serializeUnitFile(isVisible ? [...options, showsVariablesOption] : options);
}
