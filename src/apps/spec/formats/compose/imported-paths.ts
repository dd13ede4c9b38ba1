/** ImportPaths: turns the host paths in some directories into named volumes, which start as copies of them. */
import { posix } from "node:path";
import { importProblem, isNamedLikeFile, type PathUse } from "../../model/imported-paths.ts";
import { isBelow, isSystemPath } from "../../model/mounts.ts";
import { isNamedVolume, type VolumeSpec } from "../../model/spec.ts";
import { volumesDirectory } from "../../model/volumes.ts";
import type { Draft } from "../draft.ts";
import { volumeName } from "../mounts.ts";
import { reject } from "../problems.ts";
import { isSingle } from "../relations.ts";
import { namesSlot } from "../templates.ts";
import type { ComposeValue } from "./value.ts";

interface Use extends PathUse {
  readonly draft: Draft;
  readonly mount: VolumeSpec;
  readonly index: number;
}

export function importPaths(setting: ComposeValue, drafts: readonly Draft[]): void {
  const directories = setting.oneOrMore().map((item) => item.withHome(item.text()));
  if (!directories.every((directory) => directory.startsWith("/")))
    reject("expected an absolute directory, such as /srv/app");
  const uses = drafts.flatMap(usesOf);
  const imported = uses
    .flatMap(({ path, readOnly, isExempt }) => (readOnly || isExempt ? [] : path))
    .filter((path) => directories.some((directory) => isBelow(path, posix.resolve(directory))))
    .filter((path) => !uses.some((use) => use.path === path && use.isExempt))
    .filter((path) => !isNamedLikeFile(path) && !isBelow(volumesDirectory, path));
  if (imported.length === 0)
    setting.problems.note("ImportPaths has no effect: no directory there is written to");
  const problem = importProblem(imported, uses);
  if (problem !== null) reject(problem);
  for (const { draft, mount, index, path } of uses.filter((use) => imported.includes(use.path))) {
    const { create: _create, relabel: _relabel, ...kept } = mount;
    // Doubling the dots keeps /srv/a.b and /srv/a/b apart.
    const source = volumeName(`path-${path.slice(1).replaceAll(".", "..").replaceAll("/", ".")}`);
    draft.list<VolumeSpec>("volumes")[index] = { ...kept, source, importFrom: path };
  }
}

function usesOf(draft: Draft): Use[] {
  return draft.list<VolumeSpec>("volumes").flatMap((mount, index) => {
    if (isNamedVolume(mount)) return [];
    const path = posix.resolve(mount.source);
    const isOneDirectory = mount.sharing ? mount.sharing === "shared" : mount.readOnly || isSingle(draft);
    return {
      draft,
      mount,
      index,
      service: draft.name,
      path,
      readOnly: mount.readOnly,
      isExempt: isSystemPath(path) || draft.list<string>("sharedPaths").some((each) => isBelow(path, each)),
      isOneDirectory: isOneDirectory && !namesSlot(path),
    };
  });
}
