/** The part of the hosts' state that outlasts a leader. See docs/internals/format-services.md. Times are milliseconds since 1970. */
import { isObject, jsonOrNull } from "../../base/json.ts";
import type { DiskFault, LinkFault } from "./host-checks.ts";
import type { Registry, StoredRecord } from "./registry.ts";

export const hostStatesKey = "host-states";

/** The members that a service with Primary= has on a faulty host. */
export interface CutOff {
  readonly service: string;
  readonly addresses: readonly string[];
}

export interface StoredFault {
  readonly kind: DiskFault | LinkFault;
  /** The cause and the remedy. */
  readonly message: string;
  /** A directory on the faulty disk. */
  readonly path?: string | undefined;
  /** Present if only these services use the faulty disk. An eviction then affects no others. */
  readonly services?: readonly string[] | undefined;
  /** With a broken link, the services on a disk that has a fault too. They are evicted in any case. */
  readonly diskUsers?: readonly string[] | undefined;
  /** The replica that has filled the disk. */
  readonly filledBy?: string | undefined;
  /** The public IPs at the other ends of its failing links. */
  readonly peers: readonly string[];
  readonly since: number;
  /** The registry's revision at that time. */
  readonly revision: number;
  /** The checks pass again, but have not done so for long enough. */
  readonly isRecovering: boolean;
  /** False if the fault is only reported. */
  readonly isEvicted: boolean;
  /** The projects whose replicas on this host keep their traffic. */
  readonly keeps: readonly string[];
  /** A project would be served worse if the ingress address left. */
  readonly keepsAddress?: boolean | undefined;
  readonly cutOff: readonly CutOff[];
  /** The services that did not work without their member, which is not cut off again. */
  readonly reconnected: readonly string[];
}

export interface StoredHost {
  readonly id: string;
  readonly address: string;
  /** `answered`: its kernel answered a probe after its agent fell silent. */
  readonly gone?: { readonly since: number; readonly answered: boolean } | undefined;
  readonly fault?: StoredFault | undefined;
  /** How many faults it has recovered from lately, and when the last one ended. */
  readonly recoveries?: { readonly count: number; readonly at: number } | undefined;
}

export interface HostStates {
  /** Faults are only reported. */
  readonly reportOnly: boolean;
  readonly hosts: readonly StoredHost[];
}

const noStates: HostStates = { reportOnly: false, hosts: [] };
/** A StoredRecord is immutable, so this cache changes no result. */
const parsed = new WeakMap<StoredRecord, HostStates>();

/** A record of a later format counts as empty, and an entry that was damaged by hand as absent. */
export function hostStatesIn(records: ReadonlyMap<string, StoredRecord> | undefined): HostStates {
  const stored = records?.get(hostStatesKey);
  if (!stored) return noStates;
  if (!parsed.has(stored)) {
    const { format = 1, reportOnly, hosts } = jsonOrNull(stored.value) ?? {};
    const isReadable = format === 1 && Array.isArray(hosts);
    parsed.set(
      stored,
      isReadable ? { reportOnly: reportOnly === true, hosts: hosts.filter(isHost) } : noStates,
    );
  }
  return parsed.get(stored)!;
}

/** The states that hosts act on. Without an engine there are none, because nothing would end a cut-off. */
export function currentHostStates({ engine, records }: Registry): HostStates {
  return engine ? hostStatesIn(records) : noStates;
}

function isHost(host: StoredHost): boolean {
  if (!isObject(host) || typeof host.id !== "string") return false;
  if (!host.fault) return true;
  const { peers, keeps, cutOff, reconnected, services = [], diskUsers = [] } = host.fault;
  return (
    [peers, keeps, cutOff, reconnected, services, diskUsers].every(Array.isArray) &&
    cutOff.every((each) => Array.isArray(each?.addresses))
  );
}
