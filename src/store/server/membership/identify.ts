/**
 * Who this process is in its cluster: what its data directory says, where it holds a member; else what the flags make of it, or
 * what the cluster says that it joins (etcd.md 15.4, 17.4). A directory's word counts, whatever --initial-* flags say later.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Clock, Logger } from "../../../base/ports.ts";
import { inspect } from "../../storage/data-dir/data-directory.ts";
import { findCluster } from "../bootstrap/find-cluster.ts";
import { type ClusterIdentity, clusterIdentity } from "../identity.ts";
import type { ServerConfig } from "../options.ts";
import { memberAsker } from "./ask-member.ts";
import { confirmedViewPath } from "./cluster-view.ts";
import { assertFirstStart } from "./first-start.ts";
import { nothingToForce } from "./force-new-cluster.ts";
import { joinCluster } from "./join.ts";

/** Throws DataDirError, BootstrapError, JoinError or ForceError; writes nothing but what findCluster remembers. */
export async function identifySelf(
  options: ServerConfig & { readonly name: string },
  modules: { readonly clock: Clock; readonly logger: Logger },
): Promise<ClusterIdentity> {
  const { name } = options;
  const { logger } = modules;
  const ask = memberAsker(options.peerTls, modules);
  const found = await inspect(options.dataDir);
  const { initialCluster, clusterToken } = found === null ? await findCluster(options, modules) : options;
  const byFlags = clusterIdentity(name, initialCluster, clusterToken);
  if (found === null) {
    if (options.membership.clusterState === "existing") {
      return joinCluster(name, initialCluster, {
        ask: (url) => ask(url, confirmedViewPath),
        pause,
        waiting: (urls) =>
          logger.warn({ urls }, "failed to fetch the member list of the cluster to join; retrying"),
      });
    }
    if (options.membership.forceNewCluster) throw nothingToForce(options.dataDir);
    await assertFirstStart(name, initialCluster, byFlags, { ask });
    return byFlags;
  }
  if (found.start === undefined) return byFlags;
  const { clusterId, memberId, start } = found;
  // Another name and another id: rather somebody else's directory than a member that was renamed or moved.
  if (memberId !== byFlags.memberId && found.name !== name) return byFlags;
  if (memberId !== byFlags.memberId) {
    logger.info({ name }, "using the member stored in the data directory; --initial-* flags have no effect");
  }
  return { clusterId, memberId, ...start };
}
