/** Requests from this host to the leader's client port, over one kept connection. */
import { securePool } from "../../host/http-request.ts";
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
    const found = await leader.leader();
    if (found === null)
      throw new TrustError("trust.unavailable", "no server is reachable, or the servers have no leader");
    if (found.self && locally) return locally();
    return callHost(found.url, {
      method: body ? "POST" : "GET",
      path,
      ...(body && { body }),
      tls,
      timeoutMs,
      pool,
    });
  };
}
