/** Predicts for which services a command closes or opens a network. Catalog.internalBy has the rule. */
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import {
  hasFailed,
  hasSource,
  type Provenance,
  type Version,
} from "../../../rollout/controller/core/records.ts";
import type { Edit } from "../../../rollout/controller/core/writes.ts";

export interface NetworkChange {
  readonly service: string;
  readonly network: string;
  /** A service that the command changes. */
  readonly by: string;
  readonly closes: boolean;
}

/** A service on one network, after the command. */
interface Member {
  readonly service: string;
  readonly network: string;
  readonly isInternal: boolean;
  readonly provenance: Provenance | undefined;
}

/** `leaving` are services that the command removes after its edits. */
export function networkChanges(
  edits: readonly Edit[],
  leaving: readonly string[],
  catalog: Catalog,
): NetworkChange[] {
  const edited = new Set([...edits.map(({ state }) => state.name), ...leaving]);
  const after = new Map<string, Edit>(catalog.states().map((state) => [state.name, { state }]));
  for (const edit of edits) after.set(edit.state.name, edit);
  const isLeaving = (name: string): boolean =>
    leaving.includes(name) || (after.get(name)?.state.removing ?? true);
  const byNetwork = Map.groupBy(
    [...after.values()].flatMap((edit) => membersOf(edit, catalog)),
    ({ network }) => network,
  );
  return [...byNetwork].flatMap(([network, members]) => {
    const stable = (name: string): Version | undefined =>
      catalog.version(name, catalog.state(name)?.stable?.version);
    const declares = (version: Version | undefined): boolean =>
      version?.spec.networks?.some(({ name, internal }) => name === network && internal) === true;
    const declarers = members.filter(({ isInternal }) => isInternal).map(({ service }) => service);
    // The unfinished rollout of an earlier command may roll back, and take its declaration with it.
    const staysDeclared = declarers.some(
      (name) => !isLeaving(name) && (edited.has(name) || declares(stable(name))),
    );
    const staysInForce = (name: string): boolean => {
      const file = (catalog.state(name) ?? catalog.remains(name))?.provenance?.source;
      return isLeaving(name) && !members.some((each) => !each.isInternal && hasSource(each.provenance, file));
    };
    const closer = declarers.find((name) => edited.has(name) && !isLeaving(name));
    const actor = [...edited].find(
      (name) => declares(stable(name)) || members.some(({ service }) => service === name),
    );
    return members.flatMap(({ service }): NetworkChange | [] => {
      const declarer = catalog.internalBy(service, network);
      if (!declarer) return closer ? { service, network, by: closer, closes: true } : [];
      const by = edited.has(declarer) ? declarer : actor;
      if (!by || staysDeclared || [declarer, ...declarers].every(staysInForce)) return [];
      return { service, network, by, closes: false };
    });
  });
}

function membersOf({ state, version }: Edit, catalog: Catalog): Member[] {
  const { name: service, rollout, stable, target, provenance } = state;
  const number = (hasFailed(rollout.phase) ? stable : target)?.version;
  const latest = version?.version === number ? version : catalog.version(service, number);
  return (latest?.spec.networks ?? []).map(({ name, internal }) => ({
    service,
    network: name,
    isInternal: internal === true,
    provenance,
  }));
}
