/** Opens sessions for the commands and for `agent ui`. */
import { dial } from "../../apps/replicas/exec/shell/dial.ts";
import type { Link } from "../../apps/replicas/exec/shell/link.ts";
import type { ApiClient } from "../client.ts";
import { ofService } from "../service/names.ts";

/** Longer than a server waits for a replica's host, so that its more exact error comes first. */
const silenceMs = 25_000;

/** Throws CliError. */
export function openSession(client: ApiClient, name: string): Promise<Link> {
  return client.upgrade("GET /argosy/v1/services/:name/session", ofService(name), (destination) =>
    dial(destination, silenceMs),
  );
}

export function lostText(client: ApiClient, reason: string): string {
  return `lost the connection to ${client.endpoint} (${reason}); the agent has stopped or is unreachable, or the credentials were revoked`;
}
