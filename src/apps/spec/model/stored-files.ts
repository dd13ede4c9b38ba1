/** The `kind` of a spec's stored files. */
import type { ServiceSpec, StoredFile } from "./spec.ts";

export function withFiles(spec: ServiceSpec, files: readonly StoredFile[]): ServiceSpec {
  const { files: _files, ...rest } = spec;
  return files.length > 0 ? { ...spec, files } : rest;
}

export function withoutSeeds(spec: ServiceSpec): ServiceSpec {
  return withFiles(spec, spec.files?.filter(({ kind }) => kind !== "seed") ?? []);
}

/** For a cluster before `formats.checkedReleases`, which mounts every stored file read-only. */
export function withoutFileKinds(spec: ServiceSpec): ServiceSpec {
  return withFiles(spec, withoutSeeds(spec).files?.map(({ kind: _kind, ...file }) => file) ?? []);
}

/** A stored file without a kind does not say whether its mount had `ro`, so the kind in `next` is no change. */
export function withKindsOf(stored: ServiceSpec, next: ServiceSpec): ServiceSpec {
  const files = stored.files?.map((file) => {
    const kind = file.kind ?? withoutSeeds(next).files?.find(({ target }) => target === file.target)?.kind;
    return kind ? { ...file, kind } : file;
  });
  return withFiles(stored, files ?? []);
}
