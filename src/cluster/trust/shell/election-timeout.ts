/** Raises a server's election timeout with the number of hosts. Their leader has longer pauses, and an election makes all of them reconnect. */
import { type Follower, followPrefix, isDelete } from "../../../store/client/follow-prefix.ts";
import type { Server } from "../../../store/server/server-types.ts";
import { stretchFor } from "../../../units/core/pace.ts";
import { trustPrefix } from "../core/records.ts";
import type { SecurityModules } from "../security.ts";

type Modules = Pick<SecurityModules, "scope" | "clock" | "logger"> & {
  readonly server: Pick<Server, "kv" | "raft" | "shell">;
};

export function stretchElections({ server, scope, clock, logger }: Modules): void {
  const configuredMs = server.raft.limits.electionMs;
  let hosts = 0;
  const count = (next: number): void => {
    hosts = next;
    const stretch = stretchFor(hosts);
    const electionMs = stretch === 1 ? configuredMs : Math.max(configuredMs, 1000 * stretch);
    if (electionMs !== server.raft.limits.electionMs)
      server.shell.post({ type: "set-election-timeout", now: clock.now(), electionMs });
  };
  const follower: Follower = {
    reset: (pairs) => count(pairs.length),
    change: (events) =>
      count(
        events.reduce((sum, event) => sum + (isDelete(event) ? -1 : Number(event.kv!.version === 1)), hosts),
      ),
    failed() {},
  };
  const following = followPrefix(
    { prefix: `${trustPrefix}hosts/`, recovery: "list", backoffMs: { first: 100, max: 1000 } },
    { kv: server.kv, clock, logger, follower },
  );
  scope.defer(() => following.close());
}
