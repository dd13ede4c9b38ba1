/**
 * A command line of a unit (fleet.md 11.2) as it was read at load: words with their quotes and specifiers gone, variables still in them.
 */

/** One command of `ExecStart=` and its like. */
export interface Command {
  /** Absolute, or a bare name to look for in `searchPath`. Never holds a variable. */
  readonly path: string;
  /** The whole argument vector, argv[0] first; variables are still in it, see `argvOf`. */
  readonly words: readonly string[];
  /** `-`: a failure counts as success. */
  readonly ignoreFailure: boolean;
  /** Not `:`: `$NAME` and `${NAME}` are replaced. */
  readonly expandVariables: boolean;
  /** `+`: as the manager's user and outside every restriction. `!`: only User= and Group= do not apply. */
  readonly privileges: "unit" | "full" | "no-user-change";
}

/** Where a bare name is looked for, in this order, unless ExecSearchPath= says otherwise; also the PATH of every process. */
export const searchPath: readonly string[] = [
  "/usr/local/sbin",
  "/usr/local/bin",
  "/usr/sbin",
  "/usr/bin",
  "/sbin",
  "/bin",
];
