/** Asks a member on its peer port who is in its cluster. */
import type { Logger } from "../../../base/ports.ts";
import { callAgent, StatusError, TransportError } from "../../../host/agent-client.ts";
import { type Dialing, dialing } from "../../../host/tls/dialing.ts";
import type { PeerTls } from "../../../host/tls/port-tls.ts";
import { type ClusterView, clusterViewPath, confirmedViewPath, parseClusterView } from "./cluster-view.ts";

/** For the whole answer of one member; a confirmed one takes an answer of a quorum too, which may be busy. */
const askMs = 3000;
const askConfirmedMs = 8000;
/** A view of a thousand members fits. */
const viewBytesMax = 1 << 20;

/**
 * What the member at this peer URL says, at one of the paths of cluster-view.ts; null if it is no answer of a member. Rejects if nobody
 * answers there.
 */
export async function askMember(
  url: string,
  path: string = clusterViewPath,
  tls?: Dialing,
): Promise<ClusterView | null> {
  const timeoutMs = path === confirmedViewPath ? askConfirmedMs : askMs;
  try {
    return parseClusterView(
      await callAgent(url, { method: "GET", path, tls, timeoutMs, bytesMax: viewBytesMax }),
    );
  } catch (error) {
    if (error instanceof StatusError) return null;
    throw error instanceof TransportError ? error.cause : error;
  }
}

/** `askMember` with this server's certificate, where its peers speak TLS. */
export function memberAsker(
  tls: PeerTls | undefined,
  modules: { readonly logger: Logger },
): (url: string, path?: string) => Promise<ClusterView | null> {
  const secure = tls && dialing(tls.dial, modules);
  return (url, path) => askMember(url, path, secure);
}
