/** Requests from this host to the leader's client port, over one kept connection. */
import { securePool } from "../../../host/http-request.ts";
import { callLeader } from "../../../units/shell/call-leader.ts";
import { TrustError } from "../core/errors.ts";
import { callHost } from "../host/call.ts";
import type { CallLeader, SecurityModules } from "../security.ts";

const timeoutMs = 5000;

export function leaderCalls({
  leader,
  tls,
  scope,
}: Pick<SecurityModules, "leader" | "tls" | "scope">): CallLeader {
  const pool = securePool({ maxSockets: 4 });
  scope.defer(() => pool.destroy());
  return async (path, body, locally) => {
    const method = body ? "POST" : "GET";
    const response = await callLeader(leader, {
      locally,
      remotely: (url) =>
        callHost<never>(url, { method, path, body, tls, timeoutMs: timeoutMs * (leader.stretch ?? 1), pool }),
    });
    if (response !== null) return response;
    throw new TrustError("trust.unavailable", "no server is reachable, or the servers have no leader");
  };
}
