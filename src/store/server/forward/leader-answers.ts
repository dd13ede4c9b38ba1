/**
 * What only the leader can answer, on the leader: its clock has the deadlines of leases. A quorum confirms first that this member still
 * leads, so that no deposed leader prolongs a lease that its successor lets expire. leader-calls.ts asks.
 */
import { LeaseId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import { KvError } from "../../state/errors.ts";
import type { Store } from "../../state/store.ts";
import * as wire from "../../state/wire/messages.ts";
import type { RaftShell } from "../replication/raft-shell.ts";
import type { LeaderMethod } from "./peer-calls.ts";

export interface LeaderAnswersModules {
  readonly store: Store;
  readonly shell: Pick<RaftShell, "term" | "role">;
  /** Until everything acknowledged before is applied here, which a quorum has to confirm. */
  readonly barrier: () => Promise<void>;
  /** A lease was renewed: its deadline moved. */
  readonly leasesChanged: () => void;
  /** Resolves when these leases may be renewed at once (lease-checkpoints.ts). */
  readonly beforeRenewal: (ids: readonly LeaseId[]) => Promise<void>;
  readonly clock: Clock;
}

export class LeaderAnswers {
  readonly #modules: LeaderAnswersModules;
  /** Leases renewed, for the metrics. */
  renewals = 0;

  constructor(modules: LeaderAnswersModules) {
    this.#modules = modules;
  }

  /**
   * Answers what only the leader can, on the leader: after a quorum has confirmed that this member still leads, so that
   * no deposed leader prolongs a lease that its successor lets expire.
   */
  async answer(method: LeaderMethod, body: Uint8Array): Promise<Buffer> {
    const { shell, store, clock, barrier, leasesChanged, beforeRenewal } = this.#modules;
    const { term } = shell;
    const arrived = clock.now();
    if (shell.role !== "leader") throw new KvError("kv.not-leader");
    await barrier();
    if (shell.role !== "leader" || shell.term !== term) throw new KvError("kv.leader-changed");
    const now = clock.now();
    if (!store.leases.primary) store.leases.promote(now, clock.wallMs());
    switch (method) {
      case "lease-renewals": {
        const ids = wire.LeaseRenewals.decode(body).IDs.map(LeaseId);
        await beforeRenewal(ids);
        if (shell.term !== term || !store.leases.primary) throw new KvError("kv.leader-changed");
        const TTLs = ids.map((id) => store.leases.renew(id, clock.now(), arrived) ?? 0);
        this.renewals += TTLs.length;
        leasesChanged();
        return wire.LeaseRenewed.encode({ TTLs });
      }
      case "lease-time-to-live":
        return wire.LeaseTimeToLiveResponse.encode(
          store.leaseTimeToLive(wire.LeaseTimeToLiveRequest.decode(body), now),
        );
      case "lease-leases":
        return wire.LeaseLeasesResponse.encode(store.leaseLeases());
    }
  }
}
