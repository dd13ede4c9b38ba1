/** How a command reaches its cluster. It decides which advice helps: a cluster created by `agent init` is not started with `agent run`. */
import { defaultAdminSocket } from "../agent/config/admin-socket.ts";
import type { Arguments } from "./command.ts";
import type { Terminal } from "./terminal.ts";

/** `socket` and `credentials` exist only for clusters created by `agent init`. `flags` may be any cluster. */
export type Access = "socket" | "credentials" | "flags";

/** `given` has been completed by default-connection.ts, which passes a credentials file as CA, certificate and key. */
export function accessOf(given: Arguments, environment: Terminal["environment"]): Access {
  const socket = environment.AGENT_ADMIN_SOCKET || defaultAdminSocket;
  if (given.maybe("endpoint") === `unix://${socket}`) return "socket";
  const key = given.maybe("key");
  return key !== undefined && key === given.maybe("cacert") ? "credentials" : "flags";
}

/** What to do if nothing listens at `endpoint`. */
export function startAdvice(endpoint: string, access: Access): string {
  if (access === "socket") return "start the agent with systemctl start argosy, and see journalctl -u argosy";
  if (access === "credentials")
    return "check that this machine can reach the servers, and that argosy.service runs there; pass --endpoint if their addresses have changed, and save the new ones with agent credentials renew NAME";
  if (/^https?:\/\/(?!127\.|localhost\b|\[::1\])/.test(endpoint))
    return "check the address, that the agent runs on that host, and that no firewall blocks the port";
  if (/^http:.*:2379$/.test(endpoint))
    return "start this host's agent, pass --credentials FILE or --endpoint URL for a cluster elsewhere, or create a cluster with agent init";
  // Only `agent run` serves plain HTTP.
  return endpoint.startsWith("http:")
    ? 'start the agent with "agent run", or check --endpoint'
    : "start this host's agent, or check --endpoint";
}
