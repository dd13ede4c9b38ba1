/** Decides how a project returns to an earlier release. */
import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { findRelease, lastFailure, liveNumber, type Release, type ReleaseHistory } from "./release.ts";

/** How to undo a deploy's change to one service. What the deploy did not change is absent. */
export interface Undo {
  readonly name: string;
  /** The time tells it from the same number of a later service with that name. */
  readonly version?: { readonly version: number; readonly createdAt: number };
  readonly replicas?: ServiceSpec["replicas"];
  readonly isNew?: true;
  readonly isPruned?: true;
}

export interface UndoableDeploy {
  /** The ID of its rollout. */
  readonly id: number;
  /** The release that was live before it. */
  readonly previous?: number | undefined;
  /** Empty if there is nothing to return to. */
  readonly undo: readonly Undo[];
}

interface History extends ReleaseHistory {
  /** Those that succeeded and have not been rolled back, newest first. */
  readonly deploys: readonly UndoableDeploy[];
}

export interface WayBack {
  /** The release that is live afterwards, if it is known. */
  readonly release: number | undefined;
  /** The IDs of the deploys that it undoes. Without any, the rollback is itself recorded as a deploy. */
  readonly undoes: readonly number[];
  readonly undo: readonly Undo[];
}

/** Throws ServiceError. */
export function beforeLastDeploy(project: string, { deploys: [last] }: History): WayBack {
  if (!last?.undo.length)
    throw conflict(
      `no earlier version is recorded for the last deploy of ${project}; use agent service rollback NAME, or deploy an earlier file`,
    );
  return { release: last.previous, undoes: [last.id], undo: last.undo };
}

/**
 * Undoes the deploys since that release, which leaves alone what they did not touch, such as a later scale. No such chain leads to a
 * release that was rolled back, so its own list of services is restored. `present` are the project's services. Throws ServiceError.
 */
export function toRelease(
  project: string,
  number: number,
  history: History,
  present: readonly string[],
): WayBack {
  const release = findRelease(history, number);
  if (release?.result !== "succeeded")
    throw conflict(
      `release ${number} of ${project} ${release ? "has not succeeded" : "is not recorded"}; choose one from agent project releases ${project}`,
    );
  const own = history.deploys.findIndex(({ id }) => id === release.deploy);
  const count = own >= 0 ? own : history.deploys.findIndex(({ previous }) => previous === number) + 1;
  const since = history.deploys.slice(0, count);
  const isChain =
    (own >= 0 || count > 0) && since.every(({ undo }) => undo.length > 0) && number !== liveNumber(history);
  return isChain
    ? { release: number, undoes: since.map(({ id }) => id), undo: combined(since) }
    : { release: number, undoes: [], undo: restoring(release, present) };
}

/** Why a rollback without a number must not go further back: a pipeline runs it after each failed deploy. */
export function failureNote(project: string, history: History): string | undefined {
  const failed = lastFailure(history);
  if (failed === undefined) return undefined;
  const live = liveNumber(history);
  const state = live === undefined ? "" : `, and release ${live} is still live`;
  return `nothing was changed, because release ${failed} has failed${state}; to go further back, run agent project rollback ${project} --to NUMBER`;
}

/** For each service, the oldest deploy says what it was. */
function combined(deploys: readonly UndoableDeploy[]): Undo[] {
  const undos = new Map<string, Undo>();
  for (const older of deploys.flatMap(({ undo }) => undo)) {
    const { isNew: _isNew, ...newer } = undos.get(older.name) ?? older;
    undos.set(older.name, older.isNew ? older : { ...newer, ...older });
  }
  return [...undos.values()];
}

function restoring({ services }: Release, present: readonly string[]): Undo[] {
  const added = present.filter((name) => !services.some((each) => each.name === name));
  const wanted = services.filter(({ name, runsOnce }) => !runsOnce || present.includes(name));
  return [
    ...wanted.map(
      ({ name, version, createdAt, replicas }): Undo => ({
        name,
        version: { version, createdAt },
        replicas,
        isPruned: true,
      }),
    ),
    ...added.map((name): Undo => ({ name, isNew: true })),
  ];
}
