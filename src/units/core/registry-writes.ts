/**
 * Writes to the registry as transactions of the store (fleet.md 8). Each names what it expects to find; if the compare
 * fails, nothing changed and the caller reads again.
 */

import { prefixEnd, utf8 } from "../../base/bytes.ts";
import { claimFields } from "../../base/previous-release/records.ts";
import type { Compare, Init, RequestOp, TxnRequest } from "../../store/state/kv.ts";
import type { Decision } from "./engine.ts";
import { registryKeys } from "./registry.ts";
import type { DesiredState } from "./state.ts";

/** What the writer has seen of a unit: mod revisions of its keys, 0 for absent ones. */
export interface SeenUnit {
  readonly objectRevision: number;
  readonly desiredRevision: number;
  readonly targetRevision: number;
  readonly target: string | null;
}

/**
 * Creates a unit (`seen` null) or replaces its content. The target stays: the machine reloads the unit in place. `desired` null: as it
 * was seen; writing it again would be another order (Unit.order). Without `text`, the transaction must store it for another unit.
 */
export function writeUnit(
  unit: string,
  content: { hash: string; text?: string },
  desired: DesiredState | null,
  seen: SeenUnit | null,
): Init<TxnRequest> {
  const success = [putUnitObject(unit, content.hash)];
  if (content.text !== undefined) success.unshift(putUnitContent(content.hash, content.text));
  if (desired !== null) success.push(put(registryKeys.targetState(unit), desired));
  return { compare: asSeen(unit, seen), success };
}

export function putUnitObject(unit: string, hash: string): Init<RequestOp> {
  const object = { Name: unit, UnitHash: [...Buffer.from(hash, "hex")] };
  return put(registryKeys.object(unit), JSON.stringify(object));
}

export function putUnitContent(hash: string, text: string): Init<RequestOp> {
  return put(registryKeys.content(hash), JSON.stringify({ Raw: text }));
}

/** Stores another desired state of a unit that still is the one that was seen. */
export function writeDesired(unit: string, desired: DesiredState, seen: SeenUnit): Init<TxnRequest> {
  return { compare: asSeen(unit, seen), success: [put(registryKeys.targetState(unit), desired)] };
}

function asSeen(unit: string, seen: SeenUnit | null): Init<Compare>[] {
  const object = unchanged(registryKeys.object(unit), seen?.objectRevision ?? 0);
  // A desired state without a unit may be left over from somebody else's.
  return seen ? [object, unchanged(registryKeys.targetState(unit), seen.desiredRevision)] : [object];
}

/** Removes a unit. Its machine, if it has one, keeps a release until it has let go of the unit. */
export function removeUnit(unit: string, seen: SeenUnit): Init<TxnRequest> {
  const success = [remove(registryKeys.object(unit)), remove(registryKeys.targetState(unit))];
  if (seen.target !== null) {
    success.push(remove(registryKeys.target(unit)), put(registryKeys.release(unit), seen.target));
  }
  return {
    compare: [
      unchanged(registryKeys.object(unit), seen.objectRevision),
      unchanged(registryKeys.target(unit), seen.targetRevision),
    ],
    success,
  };
}

/** Makes `machine` the engine; the revision of the answer is its claim. With `former`, only if that claim still stands. */
export function claimEngine(machine: string, former?: number): Init<TxnRequest> {
  const compare = former === undefined ? [] : [claimed(former)];
  return {
    compare,
    success: [
      put(registryKeys.engineLeader(), JSON.stringify({ MachineID: machine, Version: 1, ...claimFields })),
    ],
  };
}

/** Carries decisions out, all of them or none: each unit must be as the engine saw it, and the engine's claim must stand. */
export function writeDecisions(decisions: readonly Decision[], claim: number): Init<TxnRequest> {
  return {
    compare: [claimed(claim), ...decisions.flatMap(expected)],
    success: decisions.flatMap(changes),
  };
}

/** At most two compares and two operations each: an engine counts on that. */
function expected(decision: Decision): Init<Compare>[] {
  const { type, unit, machine } = decision;
  const target = registryKeys.target(unit);
  if (type === "settle") return [holds(registryKeys.release(unit), machine)];
  if (type === "unassign") return [holds(target, machine)];
  const exists = { key: utf8.encode(registryKeys.object(unit)), target: 1, result: 1, create_revision: 0 };
  return [type === "move" ? holds(target, decision.from) : unchanged(target, 0), exists];
}

function changes(decision: Decision): Init<RequestOp>[] {
  const { type, unit, machine } = decision;
  const target = registryKeys.target(unit);
  const release = registryKeys.release(unit);
  if (type === "settle") return [remove(release)];
  if (type === "unassign") return [remove(target), put(release, machine)];
  return decision.settles ? [put(target, machine), remove(release)] : [put(target, machine)];
}

/**
 * Takes a unit from a machine that leaves, or that somebody calls dead. The engine judges by itself whether that has let go of it: a new
 * one may not have heard of the machine yet.
 */
export function giveUpUnit(unit: string, machine: string): Init<TxnRequest> {
  return {
    compare: [holds(registryKeys.target(unit), machine)],
    success: [remove(registryKeys.target(unit)), put(registryKeys.release(unit), machine)],
  };
}

/** Sets metadata of running machines, whatever it was. Each key once. */
export function writeMetadata(
  changes: readonly { readonly machine: string; readonly key: string; readonly value: string }[],
): Init<TxnRequest> {
  return {
    success: changes.map(({ machine, key, value }) => put(registryKeys.metadata(machine, key), value)),
  };
}

export const claimed = (claim: number): Init<Compare> => unchanged(registryKeys.engineLeader(), claim);

/** The key's mod revision is as seen; 0 stands for absence. */
export function unchanged(key: string, modRevision: number): Init<Compare> {
  return { key: utf8.encode(key), target: 2, result: 0, mod_revision: modRevision };
}

/** No key with this prefix was written after `revision`. */
export function unchangedBelow(prefix: string, revision: number): Init<Compare> {
  const key = utf8.encode(prefix);
  return { key, range_end: prefixEnd(key), target: 2, result: 2, mod_revision: revision + 1 };
}

export function holds(key: string, value: string): Init<Compare> {
  return { key: utf8.encode(key), target: 3, result: 0, value: utf8.encode(value) };
}

export function put(key: string, value: string): Init<RequestOp> {
  return { request_put: { key: utf8.encode(key), value: utf8.encode(value) } };
}

export function remove(key: string): Init<RequestOp> {
  return { request_delete_range: { key: utf8.encode(key) } };
}
