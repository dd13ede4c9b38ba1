/** The process that the OCI runtime starts in a container, as `podman exec` would describe it. See the runtime specification's config.md. */
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { CommandStart } from "./protocol.ts";

export interface OciProcess {
  readonly user: { readonly uid: number; readonly gid: number; readonly additionalGids?: readonly number[] };
  readonly env?: readonly string[];
  readonly cwd: string;
  readonly capabilities?: { readonly bounding?: readonly string[] };
}

export interface Runtime {
  readonly path: string;
  readonly containerId: string;
  /** The directory with config.json. */
  readonly bundle: string;
  /** Those of the runtime's global flags that say where its state is. */
  readonly flags: readonly string[];
}

/** The text of the container's /etc/passwd and /etc/group. */
export interface AccountFiles {
  readonly passwd: string;
  readonly group: string;
}

/** From the arguments of conmon(8). Null unless they are those of the container with this name. */
export function runtimeOf(conmon: readonly string[], containerName: string): Runtime | null {
  const valuesOf = (flag: string): string[] => conmon.filter((_, at) => conmon[at - 1] === flag);
  const [name, path, containerId, bundle] = ["-n", "-r", "-c", "-b"].map((flag) => valuesOf(flag)[0]);
  if (name !== containerName || !path || !containerId || !bundle) return null;
  const flags = valuesOf("--runtime-arg").filter(
    (word, at, words) => /^--root(=|$)/.test(word) || words[at - 1] === "--root",
  );
  return { path, containerId, bundle, flags };
}

/** Throws `services.invalid` for an unknown user. */
export function execProcess(main: OciProcess, start: CommandStart, accounts: AccountFiles | null): object {
  const { command, terminal, environment = [], directory = main.cwd } = start;
  const account = start.user && accounts ? accountOf(start.user, accounts) : null;
  const variables = [...(main.env ?? []), ...(account ? [`HOME=${account.home}`] : []), ...environment];
  const bounding = main.capabilities?.bounding ?? [];
  const granted = account?.user.uid === 0 ? bounding : [];
  return {
    ...main,
    ...(account && {
      user: account.user,
      capabilities: { bounding, effective: granted, permitted: granted },
    }),
    args: command,
    env: [...new Map(variables.map((entry) => [entry.split("=", 1)[0], entry])).values()],
    cwd: directory,
    terminal: terminal !== undefined,
    consoleSize: terminal && { height: terminal.rows, width: terminal.columns },
  };
}

/** `USER[:GROUP]`, each a name or a number. */
export function accountOf(given: string, files: AccountFiles): { user: OciProcess["user"]; home: string } {
  const [userName = "", groupName] = given.split(":");
  const rowsOf = (text: string): string[][] =>
    text
      .split("\n")
      .map((line) => line.split(":"))
      .filter((row) => isId(row[2]));
  const [users, groups] = [rowsOf(files.passwd), rowsOf(files.group)];
  const row = users.find(([name, , id]) => name === userName || id === userName);
  const idOf = (kind: string, name: string, found: string | undefined): number => {
    if (isId(found ?? name)) return Number(found ?? name);
    throw new ServiceError("services.invalid", `the replica has no ${kind} ${name}; pass a numeric ID`);
  };
  const uid = idOf("user", userName, row?.[2]);
  const gid =
    groupName === undefined
      ? idOf("group", "0", row?.[3])
      : idOf("group", groupName, groups.find(([name]) => name === groupName)?.[2]);
  const others = groups.filter((group) => row && group[3]?.split(",").includes(row[0]!));
  return {
    user: { uid, gid, additionalGids: [gid, ...others.map((group) => Number(group[2]))] },
    home: row?.[5] || "/",
  };
}

function isId(text = ""): boolean {
  return /^\d{1,10}$/.test(text) && Number(text) < 2 ** 31;
}
