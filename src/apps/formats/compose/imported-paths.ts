/** ImportPaths: turns the host paths in a directory into named volumes, which start as copies of them. */
import { posix } from "node:path";
import { isBelow, isSystemPath } from "../../spec/mounts.ts";
import { isNamedVolume, type VolumeSpec } from "../../spec/spec.ts";
import { volumesDirectory } from "../../spec/volumes.ts";
import type { Draft } from "../draft.ts";
import { configFile, dataFile } from "../local-files.ts";
import { volumeName } from "../mounts.ts";
import { reject } from "../problems.ts";
import { isSingle } from "../relations.ts";
import { namesSlot } from "../templates.ts";
import type { ComposeValue } from "./value.ts";

export function importPaths(setting: ComposeValue, drafts: readonly Draft[]): void {
  const directory = setting.withHome(setting.text());
  if (!directory.startsWith("/")) reject("expected an absolute directory, such as /srv/app");
  const sharedPaths = drafts.flatMap((draft) => draft.list<string>("sharedPaths"));
  const uses = drafts
    .flatMap((draft) => draft.list<VolumeSpec>("volumes").map((mount, index) => ({ draft, mount, index })))
    .flatMap((use) => (isNamedVolume(use.mount) ? [] : { ...use, path: posix.resolve(use.mount.source) }));
  const imported = uses
    .flatMap(({ mount, path }) => (!mount.readOnly && isBelow(path, posix.resolve(directory)) ? path : []))
    .filter((path) => !isSystemPath(path) && !sharedPaths.some((each) => isBelow(path, each)))
    .filter((path) => !configFile.test(path) && !dataFile.test(path) && !isBelow(volumesDirectory, path));
  if (imported.length === 0)
    setting.problems.note("ImportPaths has no effect: no directory there is written to");
  for (const { draft, mount, index, path } of uses) {
    const other = imported.find((each) => each !== path && (isBelow(each, path) || isBelow(path, each)));
    if (other && !mount.readOnly) reject(`${path} and ${other} overlap; mount only the outer directory`);
    if (other) setting.problems.warn(setting.origin, `${path} will not show later changes to ${other}`);
    if (!imported.includes(path)) continue;
    const isOneDirectory = mount.sharing ? mount.sharing === "shared" : mount.readOnly || isSingle(draft);
    if (!isOneDirectory || namesSlot(path))
      reject(`each replica of ${draft.name} may have its own ${path}; add the mount option sharing=shared`);
    const { create: _create, relabel: _relabel, ...kept } = mount;
    // Doubling the dots keeps /srv/a.b and /srv/a/b apart.
    const source = volumeName(`path-${path.slice(1).replaceAll(".", "..").replaceAll("/", ".")}`);
    draft.list<VolumeSpec>("volumes")[index] = { ...kept, source, importFrom: path };
  }
}
