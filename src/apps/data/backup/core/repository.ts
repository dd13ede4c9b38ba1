/** A repository's location and credentials, and the meaning of restic's errors. */
import { ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";

export interface Credentials {
  readonly password: string;
  readonly s3AccessKey?: string | undefined;
  readonly s3SecretKey?: string | undefined;
  readonly s3Region?: string | undefined;
  readonly s3Cacert?: string | undefined;
  readonly sshKey?: string | undefined;
  readonly sshKnownHosts?: string | undefined;
}

/** All that a host needs to run restic. It exists only in memory. */
export interface Access {
  readonly repository: string;
  readonly image: string;
  readonly credentials: Credentials;
}

export type Location =
  | { readonly type: "directory"; readonly path: string }
  | { readonly type: "s3" }
  | { readonly type: "sftp"; readonly destination: string; readonly port: string | null };

const sshHost = String.raw`(?:\w[\w.-]*@)?\w[\w.-]*`;

/** Throws ServiceError. The message leaves the input out, because it may contain a password. */
export function locationOf(repository: string): Location {
  if (/^\/[^:\p{Cc}]+$/u.test(repository)) return { type: "directory", path: repository };
  if (/^s3:(https?:\/\/)?[^\s@/]+\/[^\s@/][^\s@]*$/.test(repository)) return { type: "s3" };
  const sftp =
    new RegExp(String.raw`^sftp://(${sshHost})(?::(\d+))?/\S+$`).exec(repository) ??
    new RegExp(String.raw`^sftp:(${sshHost}):[^\s@]+$`).exec(repository);
  if (sftp) return { type: "sftp", destination: sftp[1]!, port: sftp[2] ?? null };
  throw new ServiceError(
    "services.invalid",
    "invalid repository; use an absolute path, s3:https://HOST/BUCKET or sftp:USER@HOST:/PATH, without credentials",
  );
}

/** Throws ServiceError. */
export function checkAccess({ repository, image, credentials }: Access): void {
  const { type } = locationOf(repository);
  const { password, s3AccessKey, s3SecretKey, sshKey, sshKnownHosts } = credentials;
  const problem = [
    password.trim() === "" && "the repository password is empty",
    Object.values(credentials).some((value) => value?.includes("\0")) &&
      "the credentials must be text, but contain a NUL byte",
    !/^\w[\w./:@-]*$/.test(image) && "--image is not an image name",
    type === "s3" &&
      !(s3AccessKey && s3SecretKey) &&
      "an S3 repository needs keys; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or pass --s3-access-key-file and --s3-secret-key-file",
    type === "sftp" &&
      !(sshKey && sshKnownHosts) &&
      "an SFTP repository needs --ssh-key-file and --ssh-known-hosts-file; ssh-keyscan HOST prints the latter",
  ].find(Boolean);
  if (problem) throw new ServiceError("services.invalid", problem);
}

/**
 * The error for a failed restic command: `services.not-found` if there is no repository, and `services.busy` if it is locked. restic
 * has exit codes for these only since 0.17, so its text decides.
 */
export function resticError(errors: string, { repository, credentials }: Access): ServiceError {
  const text = withoutCredentials(plainText(errors), credentials);
  const lines = text.split("\n").filter((line) => line.trim() !== "");
  const fatal = lines.findLast((line) => line.startsWith("Fatal:"));
  const cause = lines.findLast((line) =>
    /^(subprocess ssh|error|ignoring error)|, retrying after /.test(line),
  );
  const detail = [...new Set([cause, fatal ?? lines.at(-1)])]
    .flatMap((line) => line?.replace(/^Fatal: |^.*, retrying after \S+ /, "").slice(0, 250) ?? [])
    .join(": ");
  const holder = /already locked (?:exclusively )?by (PID \d+ on \S+)/.exec(text)?.[1];
  if (holder)
    return new ServiceError(
      "services.busy",
      `the repository ${repository} is locked by ${holder}; wait for that restic to end (the lock of a dead one expires after 30 minutes)`,
    );
  if (/wrong password or no key found/.test(text))
    return unavailable(
      `wrong password for the repository ${repository}; pass the right one to agent backup setup or agent init`,
    );
  if (/no space left on device|disk quota exceeded/i.test(text))
    return unavailable(`the disk is full (${detail}); free some space and try again`);
  // Recent releases retry a missing bucket until they are stopped.
  if (/(unable to open config file|<config\/).*(no such file|(file|key|bucket) does not exist)/i.test(text))
    return new ServiceError(
      "services.not-found",
      `there is no restic repository at ${repository}; check the location, and that a directory is mounted`,
    );
  // restic also reports packs as missing when it could not list them.
  const damage = accessFailure.test(text)
    ? undefined
    : lines.find((line) => damageSigns.some((sign) => sign.test(line)));
  if (damage) return unavailable(`${damagePrefix}${damage.trim().slice(0, 200)}; see agent backup status`);
  if (
    /dial tcp|connection (refused|reset)|timed out|timeout|no route to host|unable to start the sftp/i.test(
      text,
    )
  )
    return unavailable(
      `the repository ${repository} is unreachable (${detail}); check its server and the credentials`,
    );
  return unavailable(`restic failed on the repository ${repository}: ${detail || "it printed no error"}`);
}

const damagePrefix = "restic found damage: ";
const damageSigns = [
  /^pack \w+:? (does not exist|unexpected file size|contains \d+ errors)|Pack ID does not match/,
  /not found in (the )?(index|repository)|invalid data returned|ciphertext verification failed/,
  /<data\/.*(no such file|(file|key) does not exist)/,
];
const accessFailure =
  /dial tcp|connection (refused|reset|lost|timed out)|timeout|no route to host|(permission|access) denied|^List\(/im;

/** What restic said, if it failed because of damage. Hosts relay only the text of such an error. */
export function damageIn(error: unknown): string | null {
  const rest = error instanceof ServiceError ? error.message.split(damagePrefix)[1] : undefined;
  return rest?.split(";")[0]?.slice(0, 200) ?? null;
}

/** restic with --json, and the container runtime, print some errors as JSON lines. */
function plainText(errors: string): string {
  return errors.replace(/^\{.*\}$/gm, (line) => {
    try {
      const { message, msg, error, item } = JSON.parse(line);
      return message ?? msg ?? `error: ${item}: ${error?.message ?? "cannot be read"}`;
    } catch {
      return line;
    }
  });
}

/** A value of a few characters would match ordinary words, and hiding those would reveal it. */
function withoutCredentials(text: string, { password, s3AccessKey, s3SecretKey }: Credentials): string {
  const values = [password, s3AccessKey ?? "", s3SecretKey ?? ""].filter(({ length }) => length >= 8);
  return values.reduce((rest, value) => rest.replaceAll(value, "***"), text);
}
