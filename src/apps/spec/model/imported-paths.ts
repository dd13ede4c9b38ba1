/** Which host paths ImportPaths can turn into volumes, and the line to advise for them. spec/formats/compose/imported-paths.ts applies it. */
import { slotTemplate } from "./container.ts";
import { isBelow, mayHoldData } from "./mounts.ts";
import { isNamedVolume, type ServiceSpec } from "./spec.ts";
import { asPrefix, volumesDirectory } from "./volumes.ts";

export const dataFile: RegExp =
  /(^|[\\/])(PG_VERSION|ibdata1|WiredTiger|acme\.json)$|\.(db|sqlite3?|rdb|aof|mdb|wal)$/;
export const configFile: RegExp =
  /\.(conf|config|cfg|cnf|ini|ya?ml|json|toml|xml|env|sh|sql|pem|crt|key|properties|template|js|py|php|html|txt)$|[\\/]Caddyfile$/;

/** The directories of the Filesystem Hierarchy Standard, and of container engines, that hold the files of many programs. */
const hostDirectory =
  /^\/(bin|boot|etc|home(\/[^/]+)?|lib(64|\/modules)?|media|mnt|opt|root|sbin|srv|tmp|usr(\/(bin|lib|local|share))?|var(\/(backups|cache|local|log|opt|spool|tmp|lib\/(argosy|docker|containers)(\/(volumes|containers))?))?)$/;

export function isHostWide(path: string): boolean {
  return hostDirectory.test(path) || isBelow(volumesDirectory, path);
}

export function isNamedLikeFile(path: string): boolean {
  return configFile.test(path) || dataFile.test(path);
}

/** One mount of a host path. */
export interface PathUse {
  readonly service: string;
  readonly path: string;
  readonly readOnly: boolean;
  /** It is in SharedPaths=, or is a path of the system. */
  readonly isExempt: boolean;
  /** All replicas of the service mean the same directory. */
  readonly isOneDirectory: boolean;
}

/** Why these paths cannot become volumes; null if they can. `uses` are all those of the file. */
export function importProblem(imported: readonly string[], uses: readonly PathUse[]): string | null {
  for (const { service, path, readOnly, isExempt, isOneDirectory } of uses) {
    const other = imported.find((each) => each !== path && (isBelow(each, path) || isBelow(path, each)));
    if (other && !readOnly) return `${path} and ${other} overlap; mount only the outer directory`;
    // A monitor that reads the whole host does not depend on one application's files.
    if (other && !isExempt && !isHostWide(path))
      return `${path} and ${other} overlap, so ${service} would read outdated files; mount ${other} instead, or add "SharedPaths: ${path}" to its x-argosy to keep the host's files`;
    if (imported.includes(path) && !isOneDirectory)
      return `each replica of ${service} may have its own ${path}; add the mount option sharing=shared`;
  }
  return null;
}

/** What to do so that `paths`, which the services of `file` write to, become volumes. */
export function importAdvice(paths: readonly string[], file: readonly ServiceSpec[]): string {
  const uses = file.flatMap(usesOf);
  const earlier = file.flatMap(({ volumes }) => volumes.flatMap(({ importFrom }) => importFrom ?? []));
  const added = paths.map(normalized);
  const ofHost = added.find(isHostWide);
  if (ofHost)
    return `${ofHost} belongs to the whole host, so mount it read-only, or mount a directory of the application's own, or add "SharedPaths: ${ofHost}" to the service's x-argosy if it holds none of its data`;
  const single = added.find(isNamedLikeFile);
  if (single)
    return `${single} is named like a file, so mount it read-only, or put it into a directory and mount that`;
  const wanted = [...new Set([...earlier, ...added])];
  const problem = importProblem(wanted, uses);
  if (problem !== null) return `ImportPaths can turn it into a volume, but ${problem}`;
  const parent = commonDirectory(wanted);
  const takesOthers = uses.some(
    ({ path, readOnly }) => !readOnly && isBelow(path, parent) && !wanted.includes(path),
  );
  // A top-level directory such as /data is rarely one application's.
  const isOwn = !isHostWide(parent) && parentOf(parent) !== "/" && !takesOthers;
  const items = (isOwn ? [parent] : wanted).map((path) =>
    /^[\w/.@+-]+$/.test(path) ? path : `'${path.replaceAll("'", "''")}'`,
  );
  const line = `ImportPaths: ${items.length === 1 ? items[0] : `[${items.join(", ")}]`}`;
  return `${earlier.length > 0 ? "write" : "add"} "${line}" beside Standby to turn the directories there into volumes with their data, or mount it read-only if it is a file`;
}

function usesOf(spec: ServiceSpec): PathUse[] {
  const isSingle = spec.replicas !== "all" && spec.replicas <= 1;
  return spec.volumes
    .filter((mount) => !isNamedVolume(mount))
    .map((mount) => ({
      service: spec.name,
      path: normalized(mount.source),
      readOnly: mount.readOnly,
      isExempt: !mayHoldData(spec, mount),
      isOneDirectory:
        !mount.source.includes(slotTemplate) &&
        (mount.sharing ? mount.sharing === "shared" : mount.readOnly || isSingle),
    }));
}

function commonDirectory(paths: readonly string[]): string {
  let directory = paths[0]!;
  while (!paths.every((path) => isBelow(path, directory))) directory = parentOf(directory);
  return directory;
}

function normalized(path: string): string {
  return asPrefix(path).slice(0, -1) || "/";
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/")) || "/";
}
