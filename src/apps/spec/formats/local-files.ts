/** Reads the files and directories that a service mounts by a relative path, and decides whether each is configuration or data. */

import { hash } from "node:crypto";
import {
  lstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  type Stats,
  statSync,
} from "node:fs";
import { basename, join, posix, relative, resolve, sep } from "node:path";
import { gzipSync } from "node:zlib";
import { errnoOf } from "../../../base/errors.ts";
import { type ArchiveEntry, fileLimits } from "../model/application.ts";
import { configFile, dataFile } from "../model/imported-paths.ts";
import type { VolumeSpec } from "../model/spec.ts";
import type { Draft, LocalMount } from "./draft.ts";
import { volumeName } from "./mounts.ts";
import { fileError, reject } from "./problems.ts";
import { configTarget, isAdjustable, isSeed, placeholder } from "./shipped-files.ts";

type Use = LocalMount & { readonly draft: Draft };

/** A `seed` becomes a volume that starts with the entries. `data` must be imported. */
type Content =
  | { readonly type: "stored" | "seed"; readonly entries: ArchiveEntry[] }
  | { readonly type: "empty" | "data" };

/** Checked before any is read. Validation checks the lower limit of each kind. */
const mountsMax = 256;
const limitText = `${fileLimits.storedBytes / 2 ** 20} MiB compressed, ${fileLimits.bytes / 2 ** 20} MiB uncompressed or ${fileLimits.entries} files`;
const dataTarget = /^\/(var\/(lib|log|opt|spool|mail)|config$|bitnami|etc\/)/;
const dataName =
  /(^|[/_.-])((pg|app|user)?data|db|database|storage|uploads?|downloads?|media|logs?|backups?|cache|state|letsencrypt|wp-content|export|consume)($|[/_.-])/i;

/** Turns each relative mount into stored files or a named volume. The drafts have one `volumeScope`. */
export function resolveLocalMounts(drafts: readonly Draft[]): void {
  for (const { name, position, problems, localMounts, anonymousVolumes, storedFiles } of drafts) {
    if (localMounts.length + anonymousVolumes.length + storedFiles.length > mountsMax)
      throw fileError(position, `${name} can have at most ${mountsMax} mounts; remove some`);
    problems.spend(position, "references to files", localMounts.length);
  }
  const uses = drafts.flatMap((draft) => draft.localMounts.map((mount) => ({ ...mount, draft })));
  const volumes = new Map<string, string>();
  for (const [path, group] of Map.groupBy(uses, (use) => use.path)) {
    const [{ draft, origin }] = group as [Use];
    const base = resolve(draft.volumeScope || draft.position.file, "..");
    const fromBase = (to: string): string => relative(base, to).replaceAll(sep, "/");
    const shown = fromBase(path).replace(/^(?!\.\.\/)/, "./");
    draft.problems.attempt(origin, () => {
      const content = contentOf(path, shown, group);
      if (content.type === "stored") return storeFiles(content.entries, shown, group);
      const source = volumeName(`dir-${fromBase(path).replaceAll("..", "_").replaceAll("/", ".")}`);
      for (const [other, name] of volumes)
        if (name === source || (path + sep).startsWith(other + sep) || other.startsWith(path + sep))
          draft
            .at(origin)
            .warn(
              `${shown} and ./${fromBase(other)} overlap, but their volumes do not; to share the files, mount the same directory`,
            );
      if ([...volumes.values()].includes(source))
        reject(`${shown} would get the name of another volume, ${source}; rename the directory`);
      volumes.set(path, source);
      draft.problems.note(`${shown} becomes the named volume ${source}`);
      for (const use of group) {
        use.draft.at(use.origin).add("volumes", { ...use.volume, source });
        if (content.type !== "empty") use.draft.expectedData.push({ target: use.volume.target, path });
      }
      if (content.type === "seed") storeSeed(content.entries, shown, group);
    });
  }
}

function contentOf(path: string, shown: string, uses: readonly Use[]): Content {
  const written = uses
    .filter(({ volume }) => !volume.readOnly)
    .map(({ volume }) => volume.target.replace(/\/+$/, ""));
  const found = reading(shown, () => statSync(path, { throwIfNoEntry: false }));
  if (!found && lstatSync(path, { throwIfNoEntry: false }))
    reject(`${shown} is a link to a missing path; restore its target, or remove the link`);
  if (!found && !configFile.test(path) && !dataFile.test(path)) return { type: "empty" };
  if (!found?.isDirectory()) {
    if (written.length > 0 && dataFile.test(path))
      reject(
        `${shown} is a single file with data, which cannot be a volume; mount its directory, or use an absolute host path`,
      );
    if (!found) reject(`${shown} does not exist; create it, or remove the mount`);
    const entries =
      reading(shown, () => readEntries(path)) ??
      reject(
        `${shown} is not a regular file within the limit of ${limitText}; put it in the image, or use an absolute host path`,
      );
    return { type: "stored", entries };
  }
  const isData = written.some(
    (target) =>
      !configTarget.test(target) &&
      (dataTarget.test(target) || dataName.test(target) || dataName.test(basename(path))),
  );
  try {
    if (readdirSync(path).every((name) => placeholder.test(name)))
      return uses.every(({ volume }) => configTarget.test(volume.target)) && written.length === 0
        ? { type: "stored", entries: readEntries(path)! }
        : { type: "empty" };
    const entries = readEntries(path);
    if (!entries || (written.length > 0 && entries.some((entry) => dataFile.test(entry.path))))
      return { type: "data" };
    if ((isData && !isSeed(path, entries)) || packed(entries).length > fileLimits.storedBytes)
      return { type: "data" };
    return { type: isData ? "seed" : "stored", entries };
  } catch (error) {
    // A database's directory belongs to its own user.
    // A running one also deletes files while they are read.
    if (written.length > 0 && (isData || errnoOf(error) === "EACCES")) return { type: "data" };
    return reject(`cannot read ${shown} (${errnoOf(error)})`);
  }
}

function storeFiles(entries: ArchiveEntry[], shown: string, uses: readonly Use[]): void {
  const script = entries.find(
    ({ type, data }) => type === "file" && /^#!.*\r\n/.test(atob(data.slice(0, 344))),
  );
  for (const { draft, origin, volume, path } of uses) {
    if (script)
      draft
        .at(origin)
        .warn(
          `${posix.join(shown, script.path)} has Windows line ends, so Linux cannot run it; save it with LF`,
        );
    if (volume.options?.includes("noexec"))
      reject(
        `${shown} is stored with the version, and cannot be mounted with noexec; remove the option, or use an absolute host path`,
      );
    const isWritable = !volume.readOnly && isAdjustable(path, volume.target, entries);
    if (isWritable)
      draft.problems.note(
        `${shown} is stored with the version, and a replica can change its copy only while it starts; to keep changes, use a named volume`,
      );
    else if (!volume.readOnly) {
      draft.unwritablePaths.push(shown);
      draft.problems.note(
        `${shown} is stored with the version and mounted read-only; if the program writes there, use a named volume`,
      );
    }
    countEntries(entries, draft);
    draft.storedFiles.push({
      target: volume.target,
      entries,
      origin,
      ...(isWritable && { kind: "writable" }),
    });
  }
}

/** The checksum makes it a new note whenever the files change, which is when a user expects them to arrive. */
function storeSeed(entries: ArchiveEntry[], shown: string, uses: readonly Use[]): void {
  const checksum = hash("sha256", JSON.stringify(entries)).slice(0, 8);
  for (const { draft, origin, volume } of uses) {
    draft.problems.note(
      `the files in ${shown} (checksum ${checksum}) are copied only into a new volume; to change them later, see agent cp --help`,
    );
    countEntries(entries, draft);
    draft.storedFiles.push({ target: volume.target, entries, origin, kind: "seed" });
  }
}

function reading<Result>(shown: string, read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    return reject(`cannot read ${shown} (${errnoOf(error)})`);
  }
}

/** Null if it exceeds a limit, or has a socket, pipe or device. */
function readEntries(root: string): ArchiveEntry[] | null {
  const [entries, paths, real]: [ArchiveEntry[], string[], string] = [[], [""], realpathSync(root)];
  let bytes = 0;
  for (const path of paths) {
    const file = join(real, path);
    const found = lstatSync(file);
    bytes += found.isFile() ? found.size : 0;
    if (bytes > fileLimits.bytes || paths.length > fileLimits.entries) return null;
    // Checkouts differ in owner and umask. Those matter only if they keep a file private.
    const access =
      found.mode & 0o004
        ? { mode: isExecutable(file, found) ? 0o755 : 0o644, uid: 0, gid: 0 }
        : { mode: found.mode & 0o777, uid: found.uid, gid: found.gid };
    if (found.isSymbolicLink())
      entries.push({ path, type: "link", ...access, data: readlinkSync(file).replaceAll(sep, "/") });
    else if (found.isFile())
      entries.push({ path, type: "file", ...access, data: readFileSync(file, "base64") });
    else if (found.isDirectory()) {
      entries.push({ path, type: "directory", ...access, data: "" });
      for (const name of readdirSync(file).sort()) if (name !== ".git") paths.push(posix.join(path, name));
    } else return null;
  }
  return entries;
}

/** Windows has no such bit, so there it is set for directories, scripts and Linux programs. */
function isExecutable(file: string, found: Stats): boolean {
  if (process.platform !== "win32") return (found.mode & 0o100) !== 0;
  if (!found.isFile()) return true;
  const start = readFileSync(file).toString("latin1", 0, 4);
  return start.startsWith("#!") || start === "\x7fELF";
}

/** For `configs` and `secrets`. */
export function readLocalFile(path: string, draft: Draft): ArchiveEntry[] {
  const entries =
    reading(path, () => readEntries(path)) ??
    reject(`${path} is not a regular file within the limit of ${limitText}`);
  countEntries(entries, draft);
  return entries;
}

function countEntries(entries: readonly ArchiveEntry[], { problems, position }: Draft): void {
  problems.spend(position, "values", entries.length);
  for (const { data } of entries) problems.spend(position, "bytes of mounted files", 0.75 * data.length);
}

function packed(entries: readonly ArchiveEntry[]): Buffer {
  return gzipSync(JSON.stringify(entries));
}

/** Sets the `files` of each draft, and returns the archives that they refer to. */
export function packStoredFiles(drafts: readonly Draft[]): string[] {
  const contents: string[] = [];
  for (const draft of drafts)
    for (const { target, entries, origin, kind } of draft.storedFiles)
      draft.problems.attempt(origin, () => {
        const archive = packed(withMountPoints(entries, target, draft));
        if (archive.length > fileLimits.storedBytes)
          reject(`the files for ${target} exceed the limit of ${limitText}; put them in the image`);
        const text = archive.toString("base64");
        if (!contents.includes(text)) contents.push(text);
        if (contents.reduce((sum, each) => sum + 0.75 * each.length, 0) > fileLimits.deployBytes)
          reject(
            `the files of this deploy exceed ${fileLimits.deployBytes / 2 ** 20} MiB compressed; put some in the images`,
          );
        draft.at(origin).add("files", { target, content: contents.indexOf(text) + 1, ...(kind && { kind }) });
      });
  return contents;
}

/** The runtime cannot create a mount point in a read-only directory. */
function withMountPoints(entries: readonly ArchiveEntry[], root: string, draft: Draft): ArchiveEntry[] {
  const directories = [
    ...["volumes", "container.remoteVolumes"].flatMap((field) =>
      draft.list<VolumeSpec>(field).map(({ target }) => target),
    ),
    ...["container.scratchPaths", "container.tmpfs"].flatMap((field) =>
      draft.list<string>(field).map((path) => path.split(":")[0]!),
    ),
  ];
  const mounts = [
    ...directories.map((target) => [target, configFile.test(target) ? "file" : "directory"] as const),
    ...draft.storedFiles.map((file) => [file.target, file.entries[0]!.type] as const),
    ...draft
      .list<{ path?: string }>("secrets")
      .flatMap(({ path }) => (path ? [[path, "file"] as const] : [])),
  ];
  const all = [...entries];
  for (const [target, type] of mounts) {
    const parts = posix.relative(root, target).split("/");
    for (let count = 1; parts[0] !== ".." && count <= parts.length; count++) {
      const path = parts.slice(0, count).join("/");
      const known = all.find((entry) => entry.path === path);
      if (known?.type === "link") break;
      if (!known)
        all.push({
          path,
          type: count < parts.length ? "directory" : type,
          mode: 0o755,
          uid: 0,
          gid: 0,
          data: "",
        });
    }
  }
  return all;
}
