/** Reads the secret of a route's basic authentication. Problems name a line, and never quote it. */

export interface User {
  readonly name: string;
  readonly password: string;
  readonly isHashed: boolean;
}

export type Users = { readonly users: readonly User[] } | { readonly problem: string };

const usersMax = 1000;
/** HAProxy hashes in its event loop, and its watchdog aborts a thread that is blocked for two seconds. */
const bcryptCostMax = 12;
const roundsMax = 500_000;
const hashes = [
  /^\$2[aby]\$\d\d\$[./\w]{53}$/,
  /^\$[56]\$(rounds=\d+\$)?[^$\s]{1,16}\$[./\w]{43,86}$/,
  /^\$1\$[^$\s]{1,8}\$[./\w]{22}$/,
  /^\$y\$j[5-9A][5-T]\$[./\w]+\$[./\w]{43}$/,
];
const advice = "create the hash with htpasswd -nB USER";

export function parseUsers(text: string): Users {
  const users = new Map<string, User>();
  for (const [index, line] of text.split(/\r?\n/).entries()) {
    if (line.trim() === "" || line.startsWith("#")) continue;
    const [, name, password] = /^([^:\s\p{Cc}\ufffd]{1,128}):([^\p{Cc}\ufffd]{1,256})$/u.exec(line) ?? [];
    if (!name || !password) return { problem: `line ${index + 1} is not USER:PASSWORD or USER:HASH` };
    const isHashed = /^(\$\w{1,12}\$.*\$|\{S?SHA\d*\})/.test(password);
    const problem = users.has(name) ? "repeats a user; remove it" : isHashed && hashProblem(password);
    if (problem) return { problem: `line ${index + 1} ${problem}` };
    users.set(name, { name, password, isHashed });
  }
  if (users.size === 0 || users.size > usersMax)
    return { problem: `it must have from 1 to ${usersMax} lines of USER:PASSWORD or USER:HASH` };
  return { users: [...users.values()] };
}

function hashProblem(hash: string): string | null {
  if (hash.startsWith("$apr1$")) return `has an Apache MD5 hash, which HAProxy cannot verify; ${advice}`;
  if (!hashes.some((pattern) => pattern.test(hash))) return `has a damaged or unsupported hash; ${advice}`;
  const isSlow =
    Number(/^\$2.\$(\d+)/.exec(hash)?.[1]) > bcryptCostMax ||
    Number(/^\$.\$rounds=(\d+)/.exec(hash)?.[1]) > roundsMax;
  return isSlow ? `has a hash that is too slow to verify; ${advice}` : null;
}

/** A rough estimate of the CPU time that one check of an accepted hash takes. */
export function hashingMs(hash: string, passwordBytes: number): number {
  if (hash.startsWith("$y$")) return 50;
  if (hash.startsWith("$2")) return 2 ** Number(hash.slice(4, 6)) / 16;
  const rounds = hash.startsWith("$1$") ? 1000 : Number(/^\$.\$rounds=(\d+)/.exec(hash)?.[1] ?? 5000);
  return (rounds / 2000) * (1 + passwordBytes / 48);
}
