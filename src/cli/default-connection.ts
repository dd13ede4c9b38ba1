/** How commands reach a secured cluster without flags: through the local socket, or with a credentials file. */

import { accessSync, constants, existsSync } from "node:fs";
import { join } from "node:path";
import { defaultAdminSocket } from "../agent/config/admin-socket.ts";
import type { Issued } from "../cluster/trust/core/messages.ts";
import { readOrEmpty } from "../host/read-file.ts";
import type { Arguments } from "./command.ts";
import { currentContext, existingContext } from "./context/contexts.ts";
import { readCredentials, variablePath } from "./context/credentials-file.ts";
import { CliError, unusableFile } from "./errors.ts";
import { serviceMark } from "./setup/procedures/core/service-unit.ts";
import type { Terminal } from "./terminal.ts";

export interface Connection {
  readonly endpoint?: string | undefined;
  readonly credentials?: string | undefined;
  readonly cacert?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

const enabledService = "/etc/systemd/system/multi-user.target.wants/argosy.service";

/** One PEM file that is valid as CA bundle, certificate and key, so that etcdctl and curl can use it too. */
export function credentialsText({ certificate, authorities, servers }: Issued, privateKey: string): string {
  return `# Argosy credentials. Keep this file secret.\n# endpoints: ${servers.join()}\n${certificate}${privateKey}${authorities.join("")}`;
}

/**
 * Fills in what `given` leaves open from its credentials file. If nothing at all is given, it uses the local socket if this user may open it,
 * or else the current context. Throws CliError.
 */
export function completeConnection(
  { credentials, ...given }: Connection,
  environment: Terminal["environment"],
): Connection {
  const set = Object.entries(given).filter(([, value]) => value !== undefined);
  const path = credentials ?? namedByVariable(environment);
  if (path !== undefined) return { ...fromFile(path, environment), ...Object.fromEntries(set) };
  if (set.length > 0) return given;
  const socket = environment.AGENT_ADMIN_SOCKET || defaultAdminSocket;
  const endpoint = `unix://${socket}`;
  if (isWritable(socket)) {
    const [cacert, identity] = [join(`${socket}.tls`, "ca.pem"), join(`${socket}.tls`, "host.pem")];
    return existsSync(identity) ? { endpoint, cacert, cert: identity, key: identity } : { endpoint };
  }
  const context = currentContext(environment);
  if (context) return fromFile(existingContext(context, environment), environment);
  if (!existsSync(socket)) {
    if (socket !== defaultAdminSocket || !isServiceOurs()) return given;
    const stopped =
      "argosy.service is not running, or is still starting; start it with systemctl start argosy, and see journalctl -u argosy";
    throw new CliError(stopped, { code: "cli.unreachable", endpoint });
  }
  const message = `permission denied on ${socket}; run the command as root, or pass --credentials`;
  throw unusableFile(socket, message);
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

function namedByVariable(environment: Terminal["environment"]): string | undefined {
  // A missing CI secret is empty, and must not fall back to other credentials.
  if (environment.AGENT_CREDENTIALS_DATA !== undefined) return variablePath;
  return environment.AGENT_CONTEXT ? existingContext(environment.AGENT_CONTEXT, environment) : undefined;
}

/** What commands use instead of the selected context, if anything. */
export function contextOverride(environment: Terminal["environment"]): string | undefined {
  const variables = ["AGENT_CREDENTIALS", "AGENT_CREDENTIALS_DATA", "AGENT_CONTEXT", "AGENT_ENDPOINT"];
  const isOnHost = isWritable(environment.AGENT_ADMIN_SOCKET || defaultAdminSocket);
  return (
    variables.find((name) => environment[name]) ??
    (isOnHost ? "unless AGENT_CONTEXT is set, this host's agent" : undefined)
  );
}

function fromFile(path: string, environment: Terminal["environment"]): Connection {
  const { endpoints } = readCredentials(path, environment);
  return { endpoint: endpoints, credentials: path, cacert: path, cert: path, key: path };
}
