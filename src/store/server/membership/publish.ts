/** How the cluster learns a member's name and client URLs: an entry of the log (etcd.md 7). */
import { messageOf } from "../../../base/errors.ts";
import type { Logger } from "../../../base/ports.ts";
import { KvError } from "../../state/errors.ts";
import type { Store } from "../../state/store.ts";
import type { ClusterIdentity } from "../identity.ts";
import type { Member } from "../kv/member.ts";
import type { CatchUp } from "./catch-up.ts";

/** Publishes name and client URLs, as soon as there is a leader; tries until it succeeds or the member stops. */
export async function publish(
  options: { readonly name: string; readonly advertiseClientUrls: readonly string[] },
  modules: {
    readonly kv: Member;
    readonly identity: ClusterIdentity;
    readonly store: Store;
    readonly catchUp: CatchUp;
    readonly signal: AbortSignal;
    readonly logger: Logger;
  },
): Promise<void> {
  const { kv, identity, store, catchUp, signal, logger } = modules;
  const attributes = {
    ID: identity.memberId,
    name: options.name,
    clientURLs: [...options.advertiseClientUrls],
  };
  while (!signal.aborted) {
    try {
      await kv.barrier(signal);
      catchUp.hasReachedQuorum = true;
      const known = store.members.get(identity.memberId);
      const same =
        known?.name === attributes.name && known.clientURLs.join() === attributes.clientURLs.join();
      if (!same) await kv.proposals.publish(attributes);
      logger.info(
        { name: options.name, clientUrls: attributes.clientURLs },
        "ready to serve client requests",
      );
      return;
    } catch (error) {
      if (signal.aborted || (error instanceof KvError && error.code === "kv.stopped")) return;
      logger.warn({ error: messageOf(error) }, "waiting for a leader");
    }
  }
}
