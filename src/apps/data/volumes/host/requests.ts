/** The operations that a server can request of a host, and the validation of their arguments and results. */

import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { isProjectName } from "../../../../cluster/trust/core/project-patterns.ts";
import { isSnapshotName } from "../../../replicas/driver/core/pool-layout.ts";
import { isDirectoryName } from "../../../replicas/driver/core/volume-layout.ts";
import type { VolumeName } from "../../../spec/model/volumes.ts";
import type { FoundDirectory } from "../core/survey.ts";
import type { PairingRequest } from "../standby/core/pairing.ts";
import { type PooledDirectory, type PoolReport, poolLimits } from "../standby/core/pool.ts";
import { malformed } from "./frames.ts";

type Check<Value> = (value: unknown) => value is Value;
type Checked<Checks> = {
  readonly [Key in keyof Checks as Key extends OptionalKey<Checks> ? never : Key]: ValueOf<Checks[Key]>;
} & { readonly [Key in OptionalKey<Checks>]?: ValueOf<Checks[Key]> };
type OptionalKey<Checks> = {
  [Key in keyof Checks]: undefined extends ValueOf<Checks[Key]> ? Key : never;
}[keyof Checks];

const matching =
  (pattern: RegExp): Check<string> =>
  (value): value is string =>
    typeof value === "string" && pattern.test(value);
const oneOf =
  <const Value>(...values: Value[]): Check<Value> =>
  (value): value is Value =>
    values.includes(value as Value);
const orNull =
  <Value>(check: Check<Value>): Check<Value | null> =>
  (value): value is Value | null =>
    value === null || check(value);
const fields =
  <Checks extends Record<string, Check<unknown>>>(checks: Checks): Check<Checked<Checks>> =>
  (value): value is Checked<Checks> =>
    typeof value === "object" &&
    value !== null &&
    Object.entries(checks).every(([key, check]) => check((value as Record<string, unknown>)[key]));

const count = (value: unknown): value is number =>
  Number.isInteger(value) && (value as number) >= 0 && (value as number) < 1e15;
const optionalCount = (value: unknown): value is number | undefined => value === undefined || count(value);
const flag = oneOf(true, false);
const nothing = (value: unknown): value is undefined => value === undefined || value === null;
const pass = matching(/^[\da-f]{32}$/);
const named = { owner: isDirectoryName, name: isDirectoryName };
const listOf =
  <Value>(check: Check<Value>, lengthMax: number): Check<readonly Value[]> =>
  (value): value is Value[] =>
    Array.isArray(value) && value.length <= lengthMax && value.every(check);
const machine = matching(/^[ -~]{1,128}$/);
const directory = { ...named, generation: count };
/** With `snapshot`, the generation does not count. */
const readable = {
  ...directory,
  snapshot: (value: unknown): value is string | undefined => value === undefined || isSnapshotName(value),
};
const placed = fields({ ...readable, machine });
const nameOrPath: Check<VolumeName> = fields({
  owner: isDirectoryName,
  name: (value): value is string => isDirectoryName(value) || matching(/^\/\P{Cc}{0,1023}$/u)(value),
});
const found: Check<FoundDirectory> = fields({
  ...directory,
  state: oneOf("active", "kept", "staged"),
  sizeBytes: orNull(count),
  subvolume: optionalCount,
});
/** `to` is the generation that the copy gets on its target. */
const source = { ...readable, to: count };

export const isManifest: Check<readonly PooledDirectory[]> = listOf(
  fields(directory),
  poolLimits.directories,
);
const pool = {
  project: (value: unknown): value is string => typeof value === "string" && isProjectName(value),
};
const inPool = { ...pool, snapshot: isSnapshotName };
const poolReport: Check<PoolReport> = fields({
  problem: orNull(matching(/^[ -~]{1,200}$/)),
  spareBytes: count,
  sizeBytes: count,
  freeBytes: count,
  snapshots: listOf(isSnapshotName, poolLimits.snapshots),
  directories: isManifest,
  ageMs: orNull(count),
  uptimeMs: count,
});

export const isPairingRequest: Check<PairingRequest> = fields({
  ...pool,
  subvolume: count,
  turn: count,
  standby: orNull(machine),
  keyHash: matching(/^[\da-f]{64}$/),
  isPaired: flag,
  canFreeze: flag,
});

/** The check of each operation's request, and of its result. */
const operations = {
  survey: [
    fields({ owner: orNull(isDirectoryName), measures: oneOf(true, false, undefined) }),
    (value: unknown): value is FoundDirectory[] => Array.isArray(value) && value.every(found),
  ],
  pull: [
    fields({
      image: matching(/^[A-Za-z0-9][\w.:/@-]{0,511}$/),
      service: isDirectoryName,
      version: count,
    }),
    nothing,
  ],
  "await-unused": [nameOrPath, nothing],
  "check-target": [fields(named), nothing],
  "has-files": [
    fields({ path: matching(/^\/\P{Cc}{0,1023}$/u), orEmpty: oneOf(true, false, undefined) }),
    flag,
  ],
  /** The space that a host path takes; null if it has no files. */
  "measure-path": [fields({ path: matching(/^\/\P{Cc}{0,1023}$/u) }), orNull(count)],
  /** Responds when the host has seen `revision`, and has saved the data in an image's VOLUME that no replica can inherit. */
  "save-image-data": [fields({ revision: count }), nothing],
  settle: [fields({ volume: nameOrPath, revision: count }), nothing],
  delete: [fields({ ...directory, state: oneOf("staged", "any") }), nothing],
  import: [fields(directory), nothing],
  export: [fields(directory), nothing],
  "export-instant": [fields(readable), nothing],
  /** Begins a pass. It has only the changes since the pass `base`, if the source still has that listing. */
  list: [
    fields({ ...source, base: orNull(pass), isFinal: flag }),
    fields({ pass, isFull: flag, hasRemoved: flag, bytes: optionalCount }),
  ],
  "send-removed": [fields({ ...source, pass }), nothing],
  "send-changed": [fields({ ...source, pass }), nothing],
  "receive-removed": [fields(directory), nothing],
  "receive-changed": [fields({ ...directory, isFull: flag, bytes: optionalCount }), nothing],
  /** Ends the copy, and deletes its listings. */
  "digest-source": [fields(source), matching(/^[\da-f]{64}$/)],
  "digest-staged": [fields(directory), matching(/^[\da-f]{64}$/)],
  /** Has a server that is the source or the target run the pass, which saves the relay. */
  copy: [fields({ from: placed, to: placed, isFinal: flag }), nothing],
  "pool-inspect": [fields(pool), poolReport],
  /** Creates or grows the pool, once the host has seen `revision`. */
  "pool-prepare": [fields({ ...pool, sizeBytes: count, revision: count }), nothing],
  "pool-snapshot": [
    fields({
      ...pool,
      subvolume: count,
      time: count,
      volumes: listOf(fields({ ...directory, hasData: flag }), poolLimits.directories),
    }),
    poolReport,
  ],
  "pool-send": [fields({ ...inPool, parent: orNull(isSnapshotName) }), nothing],
  "pool-receive": [fields(inPool), nothing],
  /** At that uptime of this host, the primary had nothing newer than the snapshot. */
  "pool-confirm": [fields({ ...inPool, uptimeMs: count }), poolReport],
  "pool-prune": [fields({ ...pool, snapshots: listOf(isSnapshotName, poolLimits.snapshots) }), poolReport],
  "pool-promote": [
    fields({ ...inPool, generation: count, volumes: listOf(fields(named), poolLimits.directories) }),
    listOf(fields(named), poolLimits.directories),
  ],
  "pool-clone": [fields({ from: fields(readable), to: fields(directory) }), nothing],
  /** Stages all sources as one snapshot of the subvolume that holds them. False, and nothing is staged, if that would not have all their files. */
  "pool-branch": [
    fields({
      ...pool,
      generation: count,
      sources: listOf(fields(readable), poolLimits.directories),
      dryRun: flag,
    }),
    flag,
  ],
  "pool-measure": [fields({ ...pool, ...readable }), fields({ sizeBytes: count, ownBytes: count })],
  /** Deletes the copy for a drill, and makes a new one if it `isWanted`. */
  "pool-drill": [fields({ ...pool, isWanted: flag }), isManifest],
  /** What the host has promised to the project's primary, once it has seen `revision`. */
  "pool-grants": [
    fields({ ...pool, revision: count }),
    fields({
      promisedMs: (value): value is number => count(value) && value <= 60_000,
      silentMs: count,
      isAsked: flag,
      isCovered: flag,
    }),
  ],
  /** False if the pool is still needed. */
  "pool-delete": [fields({ ...pool, revision: count }), flag],
  /** As `copy`, for a snapshot. */
  "pool-copy": [fields({ ...inPool, parent: orNull(isSnapshotName), from: machine, to: machine }), nothing],
} as const;

export type Operation = keyof typeof operations;
type ValueOf<Some> = Some extends Check<infer Value> ? Value : never;
export type RequestOf<Name extends Operation> = ValueOf<(typeof operations)[Name][0]>;
export type ResultOf<Name extends Operation> = ValueOf<(typeof operations)[Name][1]>;

export function isOperation(name: string): name is Operation {
  return Object.hasOwn(operations, name);
}

export function checkedRequest<Name extends Operation>(name: Name, value: unknown): RequestOf<Name> {
  if (operations[name][0](value)) return value as RequestOf<Name>;
  throw new ServiceError(
    "services.invalid",
    `the ${name} request has an invalid name or generation; see agent volume list`,
  );
}

export function checkedResult<Name extends Operation>(name: Name, value: unknown): ResultOf<Name> {
  if (operations[name][1](value)) return value as ResultOf<Name>;
  throw malformed();
}

const key = matching(/^[ -~]{1,256}$/);
const duration = (value: unknown): value is number => typeof value === "number" && Math.abs(value) < 1e15;

/** The same for the calls that any host may make (standby/channel/peers.ts). */
const peerCalls = {
  grant: [fields({ ...pool, key, isLong: flag, bypassMs: duration }), count],
  "confirm-writes": [fields({ ...pool, subvolume: count, isBypass: flag }), oneOf(true)],
  "round-begin": [
    fields({ ...pool, key }),
    fields({ snapshots: listOf(isSnapshotName, poolLimits.snapshots), uptimeMs: count }),
  ],
  "round-send": [fields({ ...inPool, key, uptimeMs: count, skewMs: duration }), oneOf(true)],
  "round-confirm": [fields({ ...inPool, key, uptimeMs: count }), oneOf(true)],
} as const;

export type PeerMethod = keyof typeof peerCalls;
export type PeerRequestOf<Name extends PeerMethod> = ValueOf<(typeof peerCalls)[Name][0]>;
export type PeerResultOf<Name extends PeerMethod> = ValueOf<(typeof peerCalls)[Name][1]>;

export function checkedPeerRequest<Name extends PeerMethod>(name: Name, value: unknown): PeerRequestOf<Name> {
  if (peerCalls[name][0](value)) return value as PeerRequestOf<Name>;
  throw new ServiceError("services.invalid", `the ${name} request is malformed`);
}

export function checkedPeerResult<Name extends PeerMethod>(name: Name, value: unknown): PeerResultOf<Name> {
  if (peerCalls[name][1](value)) return value as PeerResultOf<Name>;
  throw malformed();
}
