/** The leader's changes to the pairing of ../FAILOVER.md. */
import { formats } from "../../../../../base/format.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { hostName } from "../../../../rollout/controller/core/observe.ts";
import { fastFailoverObstacle } from "../../../../rollout/controller/core/standby/fast-failover.ts";
import { isRunning, type Pairing } from "../../../../spec/model/volumes.ts";
import type { Change } from "../../core/tasks.ts";
import { pooledVolumes } from "./project.ts";

export interface PairingRequest extends Omit<Pairing, "revoked"> {
  readonly project: string;
  readonly subvolume: number;
}

export interface PairingResponse {
  readonly isAccepted: boolean;
  readonly pairing?: Pairing | undefined;
}

/** The request's `turn` is the one that it replaces. Throws ServiceError if the machine is not the primary. */
export function decidePairing(
  { cluster, records, write }: Change,
  machine: string,
  { project, subvolume, turn, standby, keyHash, isPaired, canFreeze }: PairingRequest,
): PairingResponse {
  const record = records.standby(project);
  if (record?.primary !== machine || record.subvolume !== subvolume)
    throw conflict(`this host is not the primary of ${project}`);
  const before = record.pairing;
  if (![null, record.standby, before?.standby].includes(standby))
    throw conflict(`that host is not the standby of ${project}`);
  const isBeingReplaced =
    before?.revoked && pooledVolumes(project, cluster.catalog).some(({ task }) => isRunning(task));
  if (isBeingReplaced || turn !== (before?.turn ?? 0)) return { isAccepted: false, pairing: before };
  const pairing = { turn: turn + 1, standby, keyHash, isPaired, canFreeze };
  records.putStandby(project, { ...record, pairing });
  if (before?.isPaired && !isPaired && record.isGated && standby !== null && standby === before.standby)
    write.projectEvent(
      project,
      `the standby ${hostName(standby, cluster)} is slow or unreachable; responses no longer wait for it`,
    );
  return { isAccepted: true, pairing };
}

/** Step 1 of replacing the primary. A revocation keeps its kind, because the replicas that decided it may have been removed since. */
export function revoke({ cluster, records }: Change, project: string): void {
  const record = records.standby(project);
  if (!record || record.pairing?.revoked || cluster.catalog.registry.format < formats.pairs) return;
  const before = record.pairing ?? { turn: 0, standby: null, keyHash: "", isPaired: false, canFreeze: false };
  const revoked = fastFailoverObstacle(project, cluster.catalog) === null ? "fast" : "slow";
  records.putStandby(project, { ...record, pairing: { ...before, turn: before.turn + 1, revoked } });
}
