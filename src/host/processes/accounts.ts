/** Users and groups as /etc/passwd and /etc/group have them, read anew for every use. Other sources (LDAP) are not asked. */
import { readFile } from "node:fs/promises";

export interface Account {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly home: string;
  readonly shell: string;
}

export interface Group {
  readonly name: string;
  readonly gid: number;
  readonly members: readonly string[];
}

export class Accounts {
  readonly #accounts: readonly Account[];
  readonly #groups: readonly Group[];

  constructor(passwd: string, group: string) {
    this.#accounts = rowsOf(passwd).map(([name, , uid, gid, , home, shell]) => ({
      name: name!,
      uid: Number(uid),
      gid: Number(gid),
      home: home || "/",
      shell: shell || "/bin/sh",
    }));
    this.#groups = rowsOf(group).map(([name, , gid, members]) => ({
      name: name!,
      gid: Number(gid),
      members: (members ?? "").split(","),
    }));
  }

  /** By name or number. A number needs no entry. */
  user(nameOrUid: string): Account | undefined {
    const uid = numberOf(nameOrUid);
    const found = this.#accounts.find((account) => account.name === nameOrUid || account.uid === uid);
    if (found || uid === undefined) return found;
    return { name: nameOrUid, uid, gid: uid, home: "/", shell: "/bin/sh" };
  }

  gid(nameOrGid: string): number | undefined {
    return this.#groups.find(({ name }) => name === nameOrGid)?.gid ?? numberOf(nameOrGid);
  }

  /** The number itself if it has no entry. */
  groupName(gid: number): string {
    return this.#groups.find((group) => group.gid === gid)?.name ?? String(gid);
  }

  /** Groups that list the user, besides his own. */
  groupsOf(user: string): number[] {
    return this.#groups.filter(({ members }) => members.includes(user)).map(({ gid }) => gid);
  }
}

export async function readAccounts(): Promise<Accounts> {
  const read = (path: string): Promise<string> => readFile(path, "utf8").catch(() => "");
  const [passwd, group] = await Promise.all([read("/etc/passwd"), read("/etc/group")]);
  return new Accounts(passwd, group);
}

function rowsOf(text: string): string[][] {
  return text
    .split("\n")
    .map((line) => line.split(":"))
    .filter((row) => row.length >= 4);
}

function numberOf(text: string): number | undefined {
  return /^\d+$/.test(text) ? Number(text) : undefined;
}
