/** Starting a member that already has data: what its directory adds to the flags, and where the two disagree. */
import type { Logger } from "../../../base/ports.ts";
import { isLoopback } from "../../../host/urls.ts";
import type { Member } from "../../state/kv.ts";
import { inspect } from "../../storage/data-dir/data-directory.ts";
import type { ClusterIdentity } from "../identity.ts";
import type { ServerConfig } from "../options.ts";

/** The peer URLs of this member's first start; null if the directory holds no member of that name. Throws DataDirError. */
export async function storedPeerUrls(dataDir: string, name: string): Promise<readonly string[] | null> {
  const found = await inspect(dataDir);
  if (found === null || found.name !== name) return null;
  return found.start?.members.find((member) => member.id === found.memberId)?.peerUrls ?? null;
}

/** Warns rather than refuses: a tunnel may lead to loopback, and a service file may have outdated `--initial-*` flags. */
export function warnOfMismatch(
  { listenPeer, initialCluster }: Pick<ServerConfig, "listenPeer" | "initialCluster">,
  { identity, members }: { identity: ClusterIdentity; members: readonly Pick<Member, "ID" | "peerURLs">[] },
  logger: Logger,
): void {
  const urls = members.find((member) => member.ID === identity.memberId)?.peerURLs ?? [];
  const isExternal = urls.some((url) => !isLoopback(new URL(url).hostname));
  if (members.length > 1 && isExternal && listenPeer.every(({ host }) => isLoopback(host))) {
    logger.warn(
      { urls },
      "this member listens for peers on loopback only, so the others cannot reach its peer URL; set --listen-peer-urls",
    );
  }
  if (initialCluster.length > 1 && identity.members.length === 1 && members.length === 1) {
    logger.warn(
      { urls },
      "the data directory belongs to a single-member cluster, so the other members in --initial-cluster are ignored; add them with " +
        "agent member add, or run snapshot restore on every member with that --initial-cluster",
    );
  }
}
