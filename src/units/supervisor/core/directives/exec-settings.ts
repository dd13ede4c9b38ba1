/** What a process of a unit is given and may do (fleet.md 11.4): the settings that services and sockets share. Plain data, safe in JSON. */
import type { ResourceLimit } from "./limits.ts";

/** `K=V` of Environment=. */
export interface Assignment {
  readonly name: string;
  readonly value: string;
}

/** A file whose absence is fine if it is `optional` (the prefix `-`). */
export interface FileSetting {
  /** Absolute. EnvironmentFile= may hold a shell pattern. */
  readonly path: string;
  readonly optional: boolean;
}

export type InputSetting = { readonly type: "null" } | { readonly type: "file"; readonly path: string };

export type OutputSetting =
  /** Kept as log lines of the unit. */
  | { readonly type: "journal" }
  | { readonly type: "null" }
  /** Output: where standard input comes from. Errors: where the output goes. */
  | { readonly type: "inherit" }
  /** `file:` writes from the start and leaves what is behind; `truncate:` empties first. */
  | { readonly type: "file"; readonly path: string; readonly mode: "overwrite" | "append" | "truncate" };

/** RuntimeDirectory= and its kin: made before the first command, below /run, /var/lib, /var/cache, /var/log or /etc. */
export interface DirectorySetting {
  readonly kind: "runtime" | "state" | "cache" | "logs" | "configuration";
  /** Relative to the kind's root; may have several elements. */
  readonly path: string;
  /** Symbolic links to it, relative to the same root. */
  readonly links: readonly string[];
  readonly mode: number;
}

export interface ExecSettings {
  /** Name or number; null: the manager's own. */
  readonly user: string | null;
  readonly group: string | null;
  readonly supplementaryGroups: readonly string[];
  /** `~` is the user's home. */
  readonly workingDirectory: FileSetting;
  readonly rootDirectory: string | null;
  readonly networkNamespacePath: string | null;
  /** Not a systemd setting: a file that replaces /etc/resolv.conf for a replica's processes, if it exists. */
  readonly resolvConfPath: string | null;
  readonly umask: number;

  readonly environment: readonly Assignment[];
  /** Read just before each command; later ones win, and all win over `environment`. */
  readonly environmentFiles: readonly FileSetting[];
  /** Names taken over from the agent's environment. */
  readonly passEnvironment: readonly string[];
  /** Names, or whole `K=V` that go only if the value is this one. Applied last. */
  readonly unsetEnvironment: readonly string[];
  /** Where bare command names are looked for; empty: `searchPath`. */
  readonly execSearchPath: readonly string[];

  readonly standardInput: InputSetting;
  readonly standardOutput: OutputSetting;
  readonly standardError: OutputSetting;
  /** Name of the log lines; null: the file name of the executable. */
  readonly syslogIdentifier: string | null;

  readonly limits: readonly ResourceLimit[];
  readonly nice: number | null;
  readonly oomScoreAdjust: number | null;
  readonly ignoreSigpipe: boolean;
  readonly noNewPrivileges: boolean;

  readonly directories: readonly DirectorySetting[];
  /** Whether runtime directories outlive the unit: never, always, or only while it is restarted. */
  readonly runtimeDirectoryPreserve: "no" | "yes" | "restart";
}
