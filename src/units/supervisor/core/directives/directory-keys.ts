/** `RuntimeDirectory=` and its kin, with their modes. */
import type { DirectorySetting } from "./exec-settings.ts";
import { type Setting, type SettingTable, settingsOf, specified, wordList } from "./setting.ts";
import { parseMode, simplifyPath } from "./values.ts";

type Kind = DirectorySetting["kind"];
type Unmoded = Omit<DirectorySetting, "mode">;

/** The mode of a kind may come before or after its directories. */
export interface DirectoryDraft {
  directories: readonly Unmoded[];
  readonly modes: Record<Kind, number>;
}

export function newDirectoryDraft(): DirectoryDraft {
  const usual = 0o755;
  return {
    directories: [],
    modes: { runtime: usual, state: usual, cache: usual, logs: usual, configuration: usual },
  };
}

export function finishDirectories({ directories, modes }: DirectoryDraft): DirectorySetting[] {
  return directories.map((directory) => ({ ...directory, mode: modes[directory.kind] }));
}

const kinds: readonly [key: string, kind: Kind][] = [
  ["RuntimeDirectory", "runtime"],
  ["StateDirectory", "state"],
  ["CacheDirectory", "cache"],
  ["LogsDirectory", "logs"],
  ["ConfigurationDirectory", "configuration"],
];

export const directoryKeys: SettingTable<DirectoryDraft> = new Map(
  kinds.flatMap(([key, kind]): [string, Setting<DirectoryDraft>][] => [
    [key, directoriesOf(kind)],
    [`${key}Mode`, modeOf(kind)],
  ]),
);

/** Words `path` or `path:link`; neither may lead out of the kind's root. */
function directoriesOf(kind: Kind): Setting<DirectoryDraft> {
  const read = specified((text): Unmoded | undefined => {
    const [path, ...links] = text.split(":").map(simplifyPath);
    return [path!, ...links].every(isInside) ? { kind, path: path!, links } : undefined;
  });
  return wordList<DirectoryDraft, Unmoded>(
    "next",
    read,
    (draft) => draft.directories.filter((directory) => directory.kind === kind),
    (draft, own) => {
      draft.directories = [...draft.directories.filter((directory) => directory.kind !== kind), ...own];
    },
  );
}

function isInside(path: string): boolean {
  return path !== "" && !path.startsWith("/") && !path.split("/").includes("..");
}

function modeOf(kind: Kind): Setting<DirectoryDraft> {
  const set = settingsOf<DirectoryDraft["modes"]>().last(kind, parseMode);
  return (draft, text, context) => set(draft.modes, text, context);
}
