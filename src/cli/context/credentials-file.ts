/** A credentials file: PEM blocks below comment lines, which hold the endpoints and the ssh route. */
import { mkdirSync, readFileSync, realpathSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { syncPathBlocking } from "../../host/sync-directory.ts";
import type { Arguments } from "../command.ts";
import { type CliError, unusableFile } from "../errors.ts";
import type { Terminal } from "../terminal.ts";
import { chosenRoute, parseRoute, routeText, type SshRoute } from "./ssh-route.ts";

export type Environment = Terminal["environment"];
type Field = "endpoints" | "ssh";

/** Stands in for the path of credentials that the variable holds, so that their key is never written to disk. */
export const variablePath = "$AGENT_CREDENTIALS_DATA";
const fileBytesMax = 64 * 1024;
const serversMax = 32;

export interface CredentialsFile {
  readonly path: string;
  readonly text: string;
  /** Separated by commas. */
  readonly endpoints: string;
}

export function fieldOf(text: string, field: Field): string | undefined {
  return new RegExp(`^# ${field}:(.+)$`, "m").exec(text)?.[1]?.trim();
}

export function withRoute(text: string, route: SshRoute | null): string {
  const direct = text.replace(/^# ssh:.*\r?\n/m, "");
  return route
    ? direct.replace(/^# endpoints:.*\r?\n/m, (line) => `${line}# ssh: ${routeText(route)}\n`)
    : direct;
}

/** Throws `cli.usage`. */
export function routeOf(file: CredentialsFile | null, { AGENT_SSH }: Environment = {}): SshRoute | null {
  if (!file) return null;
  return chosenRoute(AGENT_SSH, parseRoute(fieldOf(file.text, "ssh"), file.path), "AGENT_SSH");
}

/** Throws CliError. */
export function readCredentials(path: string, environment: Environment = {}): CredentialsFile {
  if (/-----BEGIN|^# Argosy|^IyBBcmdvc3kg/.test(path)) {
    const message =
      "--credentials and AGENT_CREDENTIALS take a path; pass the content in AGENT_CREDENTIALS_DATA";
    throw unusableFile("", message);
  }
  const source = path === variablePath ? path : `--credentials: ${path}`;
  const unusable = (problem: string): CliError => unusableFile(path, `${source} ${problem}`);
  let text: string;
  try {
    text = path === variablePath ? decoded(environment.AGENT_CREDENTIALS_DATA ?? "") : readText(path);
  } catch (error) {
    throw unusable(errnoOf(error) === "ENOENT" ? "does not exist" : `cannot be read (${messageOf(error)})`);
  }
  if (text.includes("\0"))
    throw unusable("is not plain text, perhaps UTF-16; copy the original file unchanged");
  if (/\r[^\r\n]/.test(text))
    throw unusable("has lines that end in CR alone; copy the original file unchanged");
  const endpoints = fieldOf(text, "endpoints");
  if (!endpoints && path === variablePath)
    throw unusable("must hold a credentials file's content, with its line breaks or as base64");
  if (!endpoints)
    throw unusable('has no "# endpoints:" line; use a file written by agent credentials create --role');
  if (!/END PRIVATE KEY-----[\s\S]*END CERTIFICATE-----\s*$/.test(text))
    throw unusable("is incomplete; copy it again");
  return { path, text, endpoints };
}

/** Some CI systems mask only values of one line. */
function decoded(value: string): string {
  return /^[\w+/=\s]+$/.test(value) ? Buffer.from(value, "base64").toString() : value.replaceAll("\\n", "\n");
}

function readText(path: string): string {
  const stats = statSync(path);
  if (stats.isDirectory())
    throw new Error("it is a directory; pass an application's files with --cacert, --cert and --key");
  if (!stats.isFile() || stats.size > fileBytesMax)
    throw new Error(`expected a regular file of at most ${fileBytesMax} bytes`);
  return readFileSync(path, "utf8");
}

/** `given` has been completed by default-connection.ts. Throws CliError. */
export function credentialsInUse(given: Arguments, environment: Environment): CredentialsFile | null {
  const path = given.maybe("credentials");
  return path ? readCredentials(path, environment) : null;
}

/** Atomic, also when several commands run at once. Throws CliError. */
export function savePrivate(path: string, text: string, mode = 0o600): void {
  const temporary = `${path}.${process.pid}~`;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    try {
      writeFileSync(temporary, text, { mode, flag: "wx", flush: true });
      renameSync(temporary, path);
      syncPathBlocking(path);
    } finally {
      rmSync(temporary, { force: true });
    }
  } catch (cause) {
    throw unusableFile(path, `cannot write ${path} (${errnoOf(cause)})`, cause);
  }
}

/** Leaves a file alone that is read-only, another user's, or shared with a group. */
function update({ path }: CredentialsFile, change: (text: string) => string): void {
  if (path === variablePath) return;
  try {
    const target = realpathSync(path);
    const { uid, gid, mode } = statSync(target);
    const isShared = (mode & 0o044) === 0o040 && gid !== process.getegid?.();
    if (uid !== (process.geteuid?.() ?? uid) || !(mode & 0o200) || isShared) return;
    const text = readText(target);
    if (change(text) !== text) savePrivate(target, change(text), mode & 0o777);
  } catch {
    // The command itself does not depend on the update.
  }
}

/** Saves the servers that `reached` reported. It goes first, so that the next command does not wait for a server that is down. */
export function learnServers(file: CredentialsFile, reached: string, reported: string | undefined): void {
  const isAddress = (url: string): boolean =>
    /^https:\/\/[\d.]{7,15}:\d{1,5}$/.test(url) && URL.canParse(url);
  const known = file.endpoints.split(",").map((each) => each.trim());
  const servers = reported?.split(",") ?? known.filter(isAddress);
  if (servers.length > serversMax || !servers.every(isAddress)) return;
  // Names were added by hand.
  const endpoints = [...new Set([reached, ...known.filter((url) => !isAddress(url)), ...servers])].join();
  update(file, (text) => text.replace(/^# endpoints:.*/m, () => `# endpoints: ${endpoints}`));
}

/** Records or forgets a host's login, if the credentials use ssh. */
export function recordLogin(file: CredentialsFile | null, address: string, destination: string | null): void {
  if (!file) return;
  update(file, (text) => {
    const route = routeOf({ ...file, text });
    if (!route) return text;
    const hosts = new Map(route.hosts);
    if (destination !== null) hosts.set(address, destination);
    // An empty route would mean a direct connection.
    else if (hosts.size > 1 || route.user) hosts.delete(address);
    return withRoute(text, parseRoute(routeText({ ...route, hosts }), file.path));
  });
}
