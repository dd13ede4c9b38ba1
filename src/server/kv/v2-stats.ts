/** What /v2/stats shows of a server (etcd.md 14.7). */
import type { Keys } from "../../api/v2/keys.ts";
import type { KeysStatistics } from "../../api/v2/keys-statistics.ts";
import type { StatsFacts } from "../../api/v2/stats-routes.ts";
import { hex } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { Server } from "../server-types.ts";

export function statsOf(
  name: string,
  modules: {
    readonly server: Server;
    readonly keys: Keys;
    readonly statistics: KeysStatistics;
    readonly clock: Clock;
  },
): StatsFacts {
  const { server, keys, statistics, clock } = modules;
  const { shell, appends } = server;
  const startedMs = clock.wallMs();
  let leaderSinceMs = startedMs;
  shell.onLeaderChange(() => {
    leaderSinceMs = clock.wallMs();
  });
  return {
    self: { name, id: hex(server.identity.memberId) },
    leader: () => ({ id: shell.leader === null ? "" : hex(shell.leader), sinceMs: leaderSinceMs }),
    isLeader: () => shell.role === "leader",
    startedMs,
    nowMs: () => clock.wallMs(),
    appends: () => appends,
    followers: () => appends.followers().map(({ peer, ...follower }) => ({ ...follower, id: hex(peer) })),
    store: () => ({
      ...statistics.all(),
      expireCount: server.leasesExpired(),
      watchers: keys.watchers,
    }),
  };
}
