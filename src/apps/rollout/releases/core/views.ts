/** Releases as the HTTP API returns them, and in the words of the command line, the events and the dashboard. */
import type { ReleaseOrigin } from "../../../spec/model/application.ts";
import {
  type BuildOrigin,
  lastFailure,
  liveNumber,
  type Origin,
  type Release,
  type ReleaseHistory,
} from "./release.ts";

export const releaseStates = ["live", "running", "succeeded", "rolled-back", "failed", "unknown"] as const;

export interface ReleaseView extends Omit<Release, "result" | "deploy" | "isRolledBack"> {
  /** `unknown`: its operation ended under a leader that could not record the result. */
  readonly state: (typeof releaseStates)[number];
}

export interface LiveRelease extends Pick<Release, "number" | "time" | "commit" | "message" | "build"> {
  /** The services that a command on a single service has since removed, or given another deployed version. */
  readonly changed: readonly string[];
}

export interface ReleaseList {
  /** Newest first. */
  readonly releases: readonly ReleaseView[];
  /** The last to end has failed, and nothing has changed since, so a rollback without a number does nothing. */
  readonly lastFailed: boolean;
}

/** In the response to a deploy or a rollback: the release that it makes live. */
export interface ReleaseTarget extends Origin {
  readonly project: string;
  readonly number: number;
}

/** Where a deploy ended that the cluster never accepted. The client sends no text, because its errors may quote the files. */
export const clientFailures = {
  files: "its files could not be read",
  build: "an image could not be built or pushed",
  refused: "the cluster refused it",
} as const;

export type ClientFailure = keyof typeof clientFailures;

/** `operations` are the IDs of those that are still active. */
export function releaseListOf(history: ReleaseHistory, operations: readonly number[]): ReleaseList {
  const stateOf = ({ number, result, operation, isRolledBack }: Release): ReleaseView["state"] => {
    if (number === liveNumber(history)) return "live";
    if (isRolledBack) return "rolled-back";
    return result === "running" && !operations.includes(operation ?? 0) ? "unknown" : result;
  };
  const releases = (history.releases ?? []).map((release) => {
    const { result: _result, deploy: _deploy, isRolledBack: _isRolledBack, ...rest } = release;
    return { ...rest, state: stateOf(release) };
  });
  return { releases, lastFailed: lastFailure(history) !== undefined };
}

export function shortCommit({ id, isDirty }: NonNullable<ReleaseOrigin["commit"]>): string {
  return id.slice(0, 7) + (isDirty ? "-dirty" : "");
}

/** Such as `built by release 9 of staging at 3f2a9c1`. */
export function buildText({ project, number, commit }: BuildOrigin): string {
  return `built by release ${number} of ${project}${commit ? ` at ${shortCommit(commit)}` : ""}`;
}

/** Such as `release 14, commit 3f2a9c1 "Add invoices"`. */
export function releaseTitle({
  number,
  commit,
  message,
  build,
}: Origin & { readonly number: number }): string {
  const text = message ?? commit?.subject;
  return [
    `release ${number}`,
    commit ? `, commit ${commit.id.slice(0, 7)}` : "",
    commit?.isDirty ? " (with uncommitted changes)" : "",
    text ? ` "${text}"` : "",
    build ? `, ${buildText(build)}` : "",
  ].join("");
}
