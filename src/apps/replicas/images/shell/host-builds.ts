/** Asks the hosts what their own podman has under a name. */
import { architectureIn, type HostBuild, isDigest, isImageId } from "../../../spec/model/image.ts";
import { declaredPaths } from "../../../spec/model/image-data.ts";
import type { Peer } from "./peers.ts";

interface HostCalls {
  call(peer: Peer, operation: string, argument: unknown, timeoutMs: number): Promise<unknown>;
}

/** A host that responds later is left out. It compares its image with the version's when it starts a replica. */
const responseMs = 10_000;

export async function buildsOnHosts(
  image: string,
  hosts: readonly Peer[],
  peers: HostCalls,
): Promise<HostBuild[]> {
  const ask = async (peer: Peer): Promise<HostBuild[]> => {
    const architecture = architectureIn(peer.features ?? []);
    if (!peer.isLive || !architecture || !peer.features?.includes("podman")) return [];
    const response = await peers.call(peer, "build", image, responseMs).catch(() => null);
    const { id, digest, createdAt, volumes } = (response ?? {}) as Record<string, unknown>;
    if (!isImageId(id) || !isDigest(digest) || typeof createdAt !== "number") return [];
    return [
      {
        machine: peer.id,
        host: peer.name,
        architecture,
        id,
        digest,
        createdAt,
        volumes: declaredPaths(volumes),
      },
    ];
  };
  return (await Promise.all(hosts.map(ask))).flat();
}
