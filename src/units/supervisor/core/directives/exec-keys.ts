/** The keys of ExecSettings. */
import {
  type DirectoryDraft,
  directoryKeys,
  finishDirectories,
  newDirectoryDraft,
} from "./directory-keys.ts";
import { isVariableName, parseAssignment } from "./environment.ts";
import type { ExecSettings, FileSetting } from "./exec-settings.ts";
import { type LimitName, limitNames, parseLimit } from "./limits.ts";
import {
  anyText,
  type Draft,
  FatalSetting,
  notUnderstood,
  type Reader,
  type Setting,
  type SettingTable,
  settingsOf,
  specified,
  within,
} from "./setting.ts";
import { parseInput, parseOutput } from "./streams.ts";
import { integerWithin, oneOf, parseAbsolutePath, parseBoolean, parseMode } from "./values.ts";

export interface ExecDraft extends Draft<Omit<ExecSettings, "directories">> {
  readonly directories: DirectoryDraft;
}

const root: FileSetting = { path: "/", optional: false };

export function newExecDraft(): ExecDraft {
  return {
    user: null,
    group: null,
    supplementaryGroups: [],
    workingDirectory: root,
    rootDirectory: null,
    networkNamespacePath: null,
    resolvConfPath: null,
    umask: 0o022,
    environment: [],
    environmentFiles: [],
    passEnvironment: [],
    unsetEnvironment: [],
    execSearchPath: [],
    standardInput: { type: "null" },
    standardOutput: { type: "journal" },
    standardError: { type: "inherit" },
    syslogIdentifier: null,
    limits: [],
    nice: null,
    oomScoreAdjust: null,
    ignoreSigpipe: true,
    noNewPrivileges: false,
    directories: newDirectoryDraft(),
    runtimeDirectoryPreserve: "no",
  };
}

export function finishExec(draft: ExecDraft): ExecSettings {
  return { ...draft, directories: finishDirectories(draft.directories) };
}

const { last, resettable, appending, list } = settingsOf<ExecDraft>();

/** A name that makes no sense makes the unit unusable: it must not run as the manager's user instead. */
function account(key: "user" | "group"): Setting<ExecDraft> {
  return (draft, text, context) => {
    const name = specified(anyText)(text, context);
    if (name === undefined || !isAccount(name)) throw new FatalSetting(notUnderstood(text));
    draft[key] = name === "" ? null : name;
    return undefined;
  };
}

/** The highest numbers mean "no change" to the kernel. */
function isAccount(name: string): boolean {
  if (/^\d+$/.test(name)) return Number(name) < 2 ** 32 - 1 && Number(name) !== 2 ** 16 - 1;
  return !/[:/\p{Cc}]|^\s|\s$/u.test(name);
}

const workingDirectory: Setting<ExecDraft> = (draft, text, context) => {
  const optional = text.startsWith("-");
  const named = optional ? text.slice(1) : text;
  const path = named === "~" ? named : specified(parseAbsolutePath)(named, context);
  if (path !== undefined) draft.workingDirectory = { path, optional };
  else if (text === "") draft.workingDirectory = root;
  else if (optional) return notUnderstood(text);
  else throw new FatalSetting(notUnderstood(text));
  return undefined;
};

const environmentFile: Reader<FileSetting> = (text, context) => {
  const optional = text.startsWith("-");
  const path = specified(parseAbsolutePath)(optional ? text.slice(1) : text, context);
  return path === undefined ? undefined : { path, optional };
};

/** Words, each of which may be several paths with colons between them. */
const execSearchPath: Setting<ExecDraft> = (draft, text, context) =>
  list("execSearchPath", "blanks", parseAbsolutePath)(draft, text.replaceAll(":", " "), context);

function limit(name: LimitName): Setting<ExecDraft> {
  return (draft, text) => {
    const parsed = parseLimit(name, text);
    if (!parsed) return notUnderstood(text);
    draft.limits = [...draft.limits.filter((other) => other.name !== name), parsed];
    return undefined;
  };
}

const variableName: Reader<string> = (text) => (isVariableName(text) ? text : undefined);
const nameOrAssignment: Reader<string> = (text) =>
  isVariableName(text) || parseAssignment(text) ? text : undefined;

export const execKeys: SettingTable<ExecDraft> = new Map([
  ["User", account("user")],
  ["Group", account("group")],
  ["SupplementaryGroups", list("supplementaryGroups", "blanks", anyText)],
  ["WorkingDirectory", workingDirectory],
  ["RootDirectory", resettable("rootDirectory", specified(parseAbsolutePath), null)],
  ["NetworkNamespacePath", resettable("networkNamespacePath", specified(parseAbsolutePath), null)],
  ["ResolvConfPath", resettable("resolvConfPath", specified(parseAbsolutePath), null)],
  ["UMask", last("umask", parseMode)],
  ["Environment", list("environment", "strict", parseAssignment)],
  ["EnvironmentFile", appending("environmentFiles", environmentFile)],
  ["PassEnvironment", list("passEnvironment", "next", variableName)],
  ["UnsetEnvironment", list("unsetEnvironment", "next", nameOrAssignment)],
  ["ExecSearchPath", execSearchPath],
  ["StandardInput", last("standardInput", specified(parseInput))],
  ["StandardOutput", last("standardOutput", specified(parseOutput))],
  ["StandardError", last("standardError", specified(parseOutput))],
  ["SyslogIdentifier", resettable("syslogIdentifier", specified(anyText), null)],
  ["Nice", resettable("nice", integerWithin(-20, 19), null)],
  ["OOMScoreAdjust", resettable("oomScoreAdjust", integerWithin(-1000, 1000), null)],
  ["IgnoreSIGPIPE", last("ignoreSigpipe", parseBoolean)],
  ["NoNewPrivileges", last("noNewPrivileges", parseBoolean)],
  ["RuntimeDirectoryPreserve", last("runtimeDirectoryPreserve", preserve)],
  ...within((draft: ExecDraft) => draft.directories, directoryKeys),
  ...limitNames.map((name) => [`Limit${name}`, limit(name)] as const),
]);

function preserve(text: string): ExecSettings["runtimeDirectoryPreserve"] | undefined {
  const value = parseBoolean(text);
  return value === undefined ? oneOf("restart")(text) : value ? "yes" : "no";
}
