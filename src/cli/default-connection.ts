/** How commands reach a secured cluster without flags: through the local socket, or with a credentials file. */

import { accessSync, constants, existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { errnoOf, messageOf } from "../base/errors.ts";
import { defaultAdminSocket } from "../config/admin-socket.ts";
import { readOrEmpty } from "../host/read-file.ts";
import { serviceMark } from "../setup/core/service-unit.ts";
import type { Issued } from "../trust/core/messages.ts";
import type { Arguments } from "./command.ts";
import { CliError } from "./errors.ts";
import type { Terminal } from "./terminal.ts";

export interface Connection {
  readonly endpoint?: string | undefined;
  readonly cacert?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

const enabledService = "/etc/systemd/system/multi-user.target.wants/argosy.service";
const fileBytesMax = 64 * 1024;

/** One PEM file that is valid as CA bundle, certificate and key, so that etcdctl and curl can use it too. */
export function credentialsText({ certificate, authorities, servers }: Issued, privateKey: string): string {
  return `# Argosy credentials. Keep this file secret.\n# endpoints: ${servers.join()}\n${certificate}${privateKey}${authorities.join("")}`;
}

/**
 * Fills in what `given` leaves open from its credentials file. If nothing at all is given, it uses the local socket if this user may open it,
 * or else ~/.config/argosy/credentials. Throws CliError.
 */
export function completeConnection(
  { credentials, ...given }: Connection & { readonly credentials?: string | undefined },
  environment: Terminal["environment"],
): Connection {
  const set = Object.entries(given).filter(([, value]) => value !== undefined);
  if (credentials !== undefined) return { ...fromFile(credentials), ...Object.fromEntries(set) };
  if (set.length > 0) return given;
  const socket = environment.AGENT_ADMIN_SOCKET || defaultAdminSocket;
  const endpoint = `unix://${socket}`;
  if (isWritable(socket)) {
    const [cacert, identity] = [join(`${socket}.tls`, "ca.pem"), join(`${socket}.tls`, "host.pem")];
    return existsSync(identity) ? { endpoint, cacert, cert: identity, key: identity } : { endpoint };
  }
  const configHome = environment.XDG_CONFIG_HOME || (environment.HOME && join(environment.HOME, ".config"));
  const usual = configHome && join(configHome, "argosy", "credentials");
  if (usual && existsSync(usual)) return fromFile(usual);
  if (!existsSync(socket)) {
    if (socket !== defaultAdminSocket || !isServiceOurs()) return given;
    const stopped =
      "argosy.service is not running, or is still starting; start it with systemctl start argosy, and see journalctl -u argosy";
    throw new CliError(stopped, { code: "cli.unreachable", endpoint });
  }
  const message = `permission denied on ${socket}; run the command as root, or pass --credentials`;
  throw new CliError(message, { code: "cli.file", path: socket });
}

/** `completeConnection` for a command's flags. Throws CliError. */
export function withDefaultConnection(given: Arguments, environment: Terminal["environment"]): Arguments {
  if (given.maybe("tunnel")) return given;
  const named = ["endpoint", "credentials", "cacert", "cert", "key"].map((flag) => [flag, given.maybe(flag)]);
  return given.with({ ...completeConnection(Object.fromEntries(named), environment) });
}

/** A hand-written service of that name runs plain `agent run`, which has no socket. */
function isServiceOurs(): boolean {
  return readOrEmpty(enabledService).startsWith(serviceMark);
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

function fromFile(path: string): Connection {
  const unusable = (problem: string): CliError =>
    new CliError(`--credentials: ${path} ${problem}`, { code: "cli.file", path });
  let bytes: Buffer;
  try {
    const stats = statSync(path);
    if (stats.isDirectory())
      throw new Error("it is a directory; pass an application's files with --cacert, --cert and --key");
    if (!stats.isFile() || stats.size > fileBytesMax)
      throw new Error(`expected a regular file of at most ${fileBytesMax} bytes`);
    bytes = readFileSync(path);
  } catch (error) {
    throw unusable(errnoOf(error) === "ENOENT" ? "does not exist" : `cannot be read (${messageOf(error)})`);
  }
  if (bytes.includes(0))
    throw unusable("is not plain text, perhaps UTF-16; copy the original file unchanged");
  const endpoint = /^# endpoints:(.+)$/m.exec(bytes.toString())?.[1]?.trim();
  if (!endpoint)
    throw unusable('has no "# endpoints:" line; use a file written by agent credentials create --role');
  if (!/END PRIVATE KEY-----[\s\S]*END CERTIFICATE-----\s*$/.test(bytes.toString()))
    throw unusable("is incomplete; copy it again");
  return { endpoint, cacert: path, cert: path, key: path };
}
