/** The releases in a project's record. See docs/reference/releases.md and docs/internals/format-services.md. */
import type { ReleaseOrigin } from "../../../spec/model/application.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import type { PlanItem } from "./plan.ts";

/** Every host holds the record, so the oldest releases go once it is large. */
export const releaseLimits = { count: 20, bytes: 64 * 1024, planItems: 50, reasonLength: 400 } as const;

/** The release whose `--build` made an image. */
export interface BuildOrigin {
  readonly commit?: ReleaseOrigin["commit"] | undefined;
  readonly project: string;
  readonly number: number;
}

export interface ReleasedService {
  readonly name: string;
  readonly version: number;
  /** Of the version. It tells it from the same number of a later service with that name. */
  readonly createdAt: number;
  readonly replicas: ServiceSpec["replicas"];
  /** A job without a schedule, which no rollback runs again. */
  readonly runsOnce?: true | undefined;
  readonly image?: string | undefined;
  /** Absent if each host looks up the name itself. */
  readonly digest?: string | undefined;
  readonly builtBy?: BuildOrigin | undefined;
}

export interface Origin extends ReleaseOrigin {
  /** Set if it runs a build of another project or commit. */
  readonly build?: BuildOrigin | undefined;
}

export interface Release extends Origin {
  readonly number: number;
  readonly time: number;
  /** `deploy` or `auto-update`. */
  readonly cause: string;
  readonly user?: string | undefined;
  /** Absent if it needed no rollout. */
  readonly operation?: number | undefined;
  readonly result: "running" | "succeeded" | "failed";
  readonly reason?: string | undefined;
  /** It succeeded, and a rollback has undone it since. `result` stays, because a later rollback may return to it. */
  readonly isRolledBack?: true | undefined;
  /** The Compose files and env files, relative to the project directory. */
  readonly inputs?: readonly string[] | undefined;
  /** All of the project. For a release that has not succeeded, what it would have been. */
  readonly services: readonly ReleasedService[];
  readonly plan: readonly PlanItem[];
  /** Once it has succeeded, the ID of the newest deploy that a rollback could undo. That is an earlier one if it changed nothing. */
  readonly deploy?: number | undefined;
}

/** In an old record, `latest` may have advanced without the other fields. Two of them therefore name the `latest` for which they hold. */
export interface ReleaseHistory {
  /** The ID of the last rollout that the record accounts for. */
  readonly latest: number;
  /** Newest first. */
  readonly releases?: readonly Release[] | undefined;
  readonly live?: { readonly number: number; readonly latest: number } | undefined;
  /** The release that ended last, if it failed. */
  readonly failed?: { readonly number: number; readonly latest: number } | undefined;
}

/** A record that was edited by hand must not stop the leader. */
export function withValidReleases<History extends ReleaseHistory>(history: History): History {
  const { releases = [] } = history;
  const isValid = (each: Release | null): boolean =>
    Number.isSafeInteger(each?.number) &&
    [each?.services, each?.plan].every((list) => Array.isArray(list) && list.every(Boolean));
  return Array.isArray(releases) && releases.every(isValid) ? history : { ...history, releases: undefined };
}

export function originOf({ commit, message, build }: Origin): Origin {
  return { ...(commit && { commit }), ...(message !== undefined && { message }), ...(build && { build }) };
}

/** Gives each service the origin of its image: `own` for the digests in `built`, or else what the first of `earlier` with that image says. */
export function withBuildOrigins(
  services: readonly ReleasedService[],
  earlier: readonly Release[],
  { built, own }: { readonly built?: readonly string[] | undefined; readonly own?: BuildOrigin } = {},
): ReleasedService[] {
  const known = earlier.flatMap((release) => release.services.filter(({ builtBy }) => builtBy));
  return services.map((service) => ({
    ...service,
    builtBy: built?.includes(service.digest ?? "")
      ? own
      : known.find(({ digest }) => digest === service.digest)?.builtBy,
  }));
}

export function foreignBuild(
  services: readonly ReleasedService[],
  own: BuildOrigin,
): BuildOrigin | undefined {
  const isForeign = ({ project, number, commit }: BuildOrigin): boolean =>
    project !== own.project ||
    (number !== own.number && (commit?.id !== own.commit?.id || commit?.isDirty === true));
  // A job that did not have to run again may be from an earlier build.
  const running = services.filter(({ builtBy, runsOnce }) => builtBy && !runsOnce);
  return (running.length > 0 ? running : services).flatMap(({ builtBy }) => builtBy ?? []).find(isForeign);
}

export function findRelease({ releases }: ReleaseHistory, number: number | undefined): Release | undefined {
  return releases?.find((each) => each.number === number);
}

/** Undefined before the first success, and after a change that is no release. */
export function liveNumber({ live, latest }: ReleaseHistory): number | undefined {
  return live?.latest === latest ? live.number : undefined;
}

export function nextNumber({ releases = [] }: ReleaseHistory): number {
  return (releases[0]?.number ?? 0) + 1;
}

/** The number of the release that ended last, if it failed and the project has not changed since. */
export function lastFailure({ failed, latest }: ReleaseHistory): number | undefined {
  return failed?.latest === latest ? failed.number : undefined;
}

/** A deploy that changes nothing is a release only if the record would otherwise be wrong about it. */
export function repeatsLive(history: ReleaseHistory, { commit, message, build }: Origin): boolean {
  const [newest] = history.releases ?? [];
  return (
    newest !== undefined &&
    newest.number === liveNumber(history) &&
    newest.commit?.id === commit?.id &&
    newest.commit?.isDirty === commit?.isDirty &&
    (newest.build === undefined || build !== undefined) &&
    (message === undefined || newest.message === message)
  );
}

export function withRelease<History extends ReleaseHistory>(history: History, added: Release): History {
  const releases = [
    { ...added, plan: added.plan.slice(0, releaseLimits.planItems) },
    ...(history.releases ?? []),
  ];
  const mayGo = ({ number, result }: Release): boolean =>
    number !== added.number && number !== liveNumber(history) && result !== "running";
  while (releases.length > releaseLimits.count || JSON.stringify(releases).length > releaseLimits.bytes) {
    // Many failures must not displace the releases that a rollback needs.
    const failures = releases.filter(({ result }) => result === "failed").length;
    const oldest = releases.findLastIndex(
      (each) => mayGo(each) && (failures <= releaseLimits.count / 2 || each.result === "failed"),
    );
    // Releases that an earlier leader has ended stay marked as running.
    if (oldest < 0 && releases.length <= releaseLimits.count) break;
    releases.splice(
      oldest < 0 ? releases.findLastIndex(({ number }) => number !== liveNumber(history)) : oldest,
      1,
    );
  }
  return { ...history, releases };
}

/** Makes `number` the live release, as of `history.latest`. */
export function withLive<History extends ReleaseHistory>(
  history: History,
  number: number | undefined,
): History {
  return {
    ...history,
    failed: undefined,
    live: number === undefined ? undefined : { number, latest: history.latest },
  };
}

/** The releases that a rollback to `number` undoes. If that release is not known, it is the live one. */
export function undoneBy(history: ReleaseHistory, number: number | undefined): Release[] {
  const isUndone = (each: Release): boolean =>
    number === undefined ? each.number === liveNumber(history) : each.number > number;
  return (history.releases ?? []).filter(
    (each) => each.result === "succeeded" && !each.isRolledBack && isUndone(each),
  );
}

/** Marks the releases that a rollback to `number` has undone. Call it before `withLive`. */
export function withRollback<History extends ReleaseHistory>(
  history: History,
  number: number | undefined,
): History {
  const undone = undoneBy(history, number);
  const releases = history.releases?.map((each): Release => {
    if (each.number === number) return { ...each, isRolledBack: undefined };
    return undone.includes(each) ? { ...each, isRolledBack: true } : each;
  });
  return { ...history, releases };
}

export function withSuccess<History extends ReleaseHistory>(
  history: History,
  number: number,
  facts: Pick<Release, "services" | "deploy">,
): History {
  return updated(history, number, { result: "succeeded", ...facts });
}

export function withFailure<History extends ReleaseHistory>(
  history: History,
  number: number,
  reason: string,
): History {
  const failed = updated(history, number, {
    result: "failed",
    reason: reason.slice(0, releaseLimits.reasonLength).toWellFormed(),
  });
  return { ...failed, failed: { number, latest: history.latest } };
}

function updated<History extends ReleaseHistory>(
  history: History,
  number: number,
  changes: Partial<Release>,
): History {
  const releases = history.releases?.map((each) => (each.number === number ? { ...each, ...changes } : each));
  return { ...history, releases };
}
