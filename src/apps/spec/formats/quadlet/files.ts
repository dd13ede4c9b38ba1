/** Finds and reads the files that belong to a Quadlet file: its drop-ins, and the pods, networks and volumes beside it. */
import { readdirSync, statSync } from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import { type LocatedOption, readUnitText } from "../../../../units/core/unit-text.ts";
import { isMeantForDeploy } from "../deploy-keys.ts";
import { Problems, ServiceFileError } from "../problems.ts";
import { readReferencedFile, readTextFile } from "../text-files.ts";

export interface FileOption extends LocatedOption {
  readonly file: string;
}

function namesIn(directory: string): string[] {
  return statSync(directory, { throwIfNoEntry: false })?.isDirectory() ? readdirSync(directory).sort() : [];
}

/** For `a-b.container`: itself, then the files of `container.d`, `a-.container.d` and `a-b.container.d` in the order of their names. */
export function withDropIns(file: string): string[] {
  const [name, type] = [basename(file), extname(file)];
  const prefixes = [...name.matchAll(/-/g)].map(({ index }) => name.slice(0, index + 1) + type);
  const directories = [type.slice(1), ...prefixes, name].map((each) => join(dirname(file), `${each}.d`));
  const found = new Map(
    directories.flatMap((directory) =>
      namesIn(directory).map((each) => [each, join(directory, each)] as const),
    ),
  );
  return [
    file,
    ...[...found.keys()]
      .filter((each) => each.endsWith(".conf"))
      .sort()
      .map((each) => found.get(each)!),
  ];
}

/** An empty value resets its key, and only the last value of a key that is not a list counts. */
export function effective(options: readonly FileOption[], isList: (key: string) => boolean): FileOption[] {
  const lastReset = new Map<string, number>();
  for (const [index, { name, value }] of options.entries())
    if (value === "" || !isList(name)) lastReset.set(name, index);
  return options.filter(({ name, value }, index) => value !== "" && index >= (lastReset.get(name) ?? 0));
}

/** Removes one enclosing pair of double quotes. In `"/bin/check" "a b"`, the first quote encloses only a word. */
export function unquoted(value: string): string {
  return /^"[^"]*[^"\\\s]"\s/.test(value) ? value : value.replace(/^"(.*)"$/s, "$1");
}

/** One section of a file and its drop-ins. Null if there is no such file. */
export function readSection(file: string, section: string, problems: Problems): FileOption[] | null {
  if (readTextFile(file) === null) return null;
  const options = withDropIns(file).flatMap(
    (each) =>
      readUnitText(readReferencedFile(each, problems) ?? "")?.options.map((option) => ({
        ...option,
        file: each,
      })) ?? [],
  );
  const isVolume = file.endsWith(".volume");
  for (const option of options.filter(isMeantForDeploy)) {
    if (option.section === "X-Deploy" && /\.(volume|container|pod)$/.test(file)) continue;
    problems.add(
      option,
      `${option.name}= has no effect in [${option.section}] of this file; move it to [X-Deploy]${isVolume ? "" : " of the .container file"}`,
    );
  }
  return effective(
    options.filter((option) => option.section === section),
    () => true,
  );
}

/** A .container file, as far as others refer to it. */
export interface Neighbour {
  readonly file: string;
  /** What `Network=` can call it. */
  readonly references: readonly string[];
  readonly values: (key: string) => string[];
}

export function neighboursOf(directory: string): Neighbour[] {
  return namesIn(directory)
    .filter((name) => name.endsWith(".container"))
    .flatMap((name): Neighbour | [] => {
      const [file, stem] = [join(directory, name), basename(name, ".container")];
      try {
        const options =
          (statSync(file, { throwIfNoEntry: false })?.isFile() &&
            readSection(file, "Container", new Problems())) ||
          [];
        const values = (key: string): string[] =>
          options
            .filter((option) => option.name === key)
            .map(({ value }) => unquoted(value).replace(/%[Np]/g, stem));
        return {
          file,
          values,
          references: [name, `container:${values("ContainerName").at(-1) ?? `systemd-${stem}`}`],
        };
      } catch (error) {
        // Its own deploy reports that.
        if (error instanceof ServiceFileError) return [];
        throw error;
      }
    });
}

/** Adds the members of each named pod, and the pod or container whose network a container uses. */
export function withPods(files: readonly string[], neighbours: (directory: string) => Neighbour[]): string[] {
  const all = new Map(files.map((file) => [join(file), file]));
  const add = (file: string): unknown => all.has(file) || all.set(file, file);
  for (const pod of files.filter((file) => file.endsWith(".pod")))
    for (const { file, values } of neighbours(dirname(pod)))
      if (values("Pod").at(-1) === basename(pod)) add(file);
  for (const file of all.keys()) {
    const others = file.endsWith(".container") ? neighbours(dirname(file)) : [];
    const own = others.find((each) => each.file === file);
    for (const pod of own?.values("Pod").slice(-1) ?? []) add(join(dirname(file), pod));
    for (const other of others)
      if (own?.values("Network").some((name) => other.references.includes(name))) add(other.file);
  }
  return [...files, ...[...all.values()].filter((file) => !files.includes(file))];
}
