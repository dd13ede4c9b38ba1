/** Reads the flags that name a repository's credentials and the time of a backup. */
import { type Credentials, locationOf } from "../../apps/data/backup/core/repository.ts";
import { durationOf } from "../../base/duration.ts";
import type { Arguments } from "../command.ts";
import { usageError } from "../errors.ts";
import { readSecret } from "../setup/host.ts";
import type { Terminal } from "../terminal.ts";

const fileBytesMax = 16 * 1024;

/** Reads only what this type of repository uses, so that unrelated keys in the environment are not sent to the cluster. */
export async function credentialsOf(
  repository: string,
  given: Arguments,
  terminal: Terminal,
): Promise<Credentials> {
  const { type } = locationOf(repository);
  const { environment } = terminal;
  const file = async (flag: string, path = given.maybe(flag)): Promise<string | undefined> =>
    path === undefined
      ? undefined
      : (await readSecret(flag, path, terminal, fileBytesMax)).replaceAll("\r\n", "\n").trim();
  const password =
    (await file("password-file")) ??
    (environment.RESTIC_PASSWORD?.trim() || undefined) ??
    (await file("password-file", environment.RESTIC_PASSWORD_FILE || undefined)) ??
    (await terminal.secret("Password of the repository: "))?.trim();
  if (!password)
    throw usageError("the repository needs a password; pass --password-file, or set RESTIC_PASSWORD");
  if (type === "directory") return { password };
  if (type === "sftp")
    return {
      password,
      sshKey: await file("ssh-key-file"),
      sshKnownHosts: await file("ssh-known-hosts-file"),
    };
  return {
    password,
    s3AccessKey: (await file("s3-access-key-file")) ?? environment.AWS_ACCESS_KEY_ID,
    s3SecretKey: (await file("s3-secret-key-file")) ?? environment.AWS_SECRET_ACCESS_KEY,
    s3Region: given.maybe("s3-region") ?? environment.AWS_DEFAULT_REGION,
    s3Cacert: await file("s3-cacert"),
  };
}

/** A time without a zone is in UTC, like the times that the commands print. */
export function atOf(given: Arguments, now: number = Date.now()): number | undefined {
  const text = given.maybe("at");
  if (text === undefined) return undefined;
  const [, date, time = "23:59:59", zone = "Z"] =
    /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:?\d\d)?)?$/.exec(text) ?? [];
  const { ms, problem } = durationOf(text.replace(/^(\d+)d/, (_, days) => `${days * 24}h`));
  const at = date ? Date.parse(`${date}T${time}${zone}`) : problem || ms < 0 ? Number.NaN : now - ms;
  // Date.parse takes February 30 for a day in March.
  if (!Number.isNaN(at) && (!date || new Date(date).toISOString().startsWith(date))) return Math.floor(at);
  throw usageError(
    `--at: ${JSON.stringify(text)} is not a time such as 2026-03-01T04:00:00Z, 2026-03-01, 2h or 7d`,
  );
}

/** Throws `cli.usage`. */
export function exactOf(given: Arguments): boolean {
  if (given.flag("exact") && given.maybe("at") === undefined)
    throw usageError("--exact needs --at; agent volume restore-points lists the times");
  return given.flag("exact");
}
