/** What /v2/stats shows of a server (etcd.md 14.7). */

import { hex } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import type { Keys } from "../../api/v2/keys.ts";
import type { KeysStatistics } from "../../api/v2/keys-statistics.ts";
import type { Stats } from "../../api/v2/stats-routes.ts";
import type { Server } from "../server-types.ts";

export function statsOf(
  name: string,
  modules: {
    readonly server: Server;
    readonly keys: Keys;
    readonly statistics: KeysStatistics;
    readonly clock: Clock;
  },
): Stats {
  const { server, keys, statistics, clock } = modules;
  const { shell, appends } = server;
  const startedMs = clock.wallMs();
  let leaderSinceMs = startedMs;
  shell.onLeaderChange(() => {
    leaderSinceMs = clock.wallMs();
  });
  const id = hex(server.identity.memberId);
  return {
    self: () => ({
      name,
      id,
      state: shell.role === "leader" ? "StateLeader" : "StateFollower",
      startTime: new Date(startedMs).toISOString(),
      leaderInfo: {
        leader: shell.leader === null ? "" : hex(shell.leader),
        uptime: `${(clock.wallMs() - leaderSinceMs) / 1000}s`,
        startTime: new Date(leaderSinceMs).toISOString(),
      },
      recvAppendRequestCnt: appends.received,
      sendAppendRequestCnt: appends.sent,
    }),
    leader: () => (shell.role === "leader" ? { leader: id, followers: appends.followers() } : null),
    store: () => ({
      ...statistics.all(),
      expireCount: server.leasesExpired(),
      watchers: keys.watchers,
    }),
  };
}
