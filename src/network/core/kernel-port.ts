/** The kernel as the network core needs it; network/host implements it over netlink. */
import type { Steps } from "../../base/steps.ts";
import type { AddressText, PerFamily, PrefixText } from "./address.ts";
import type { ActualState, Change, Device, EntryNews, Territory } from "./kernel-state.ts";

/** What became of one change that the kernel refused. The others were tried all the same. */
export interface FailedChange {
  readonly change: Change;
  readonly problem: string;
}

/** The interface that carries the encapsulated packets (flannel.md 5, "Interface selection"). */
export interface ExternalInterface {
  readonly name: string;
  readonly index: number;
  readonly mtu: number;
  /** The best address of each family; null where it has none. */
  readonly addresses: PerFamily<AddressText | null>;
  /** What is reached over it without a gateway, of both families. */
  readonly neighbourhood: readonly PrefixText[];
}

export type ExternalVerdict =
  | { readonly ok: true; readonly external: ExternalInterface }
  | { readonly ok: false; readonly problem: string };

/**
 * How to find the external interface, in this order: the names or addresses of `ifaces`, the patterns, the way to `reach`, the
 * public address if one of ours, the default route. What is given has to be found: then nothing that follows it counts.
 */
export interface ExternalChoice {
  readonly ifaces?: readonly string[];
  /** Each is tried on every interface: on its addresses, then on its name. */
  readonly patterns?: readonly RegExp[];
  readonly reach?: AddressText | undefined;
  readonly publicIp?: AddressText | undefined;
  /** What is in use: kept while the interface has it, whatever else it gets. */
  readonly inUse?: PerFamily<AddressText | null> | undefined;
}

/** What a burst of notifications may have been about; at least one of them. */
export interface KernelNews {
  /** Our devices or their addresses, or more than was told: look at all that is ours. */
  readonly own: boolean;
  /** Another link or its addresses, or a default route: the external interface may be another one. */
  readonly external: boolean;
  /** Single entries that changed; none beside `own`. */
  readonly entries: readonly EntryNews[];
}

/** The route that packets to an address take, whoever made it. */
export interface TakenRoute {
  readonly destination: PrefixText;
  /** Name of the device; null for one with several next hops. */
  readonly device: string | null;
  readonly gateway: AddressText | null;
  /** The address is this host's own. */
  readonly local: boolean;
}

/**
 * `read` and `apply` are synchronous: rtnetlink answers within the call, and our own entries are few (measurements in the
 * implementation). Both throw an operating error when the kernel cannot be asked at all.
 */
export interface KernelPort {
  /** Reads the whole table of routes: on a host with very many of them this is the expensive call. */
  external(choice: ExternalChoice): ExternalVerdict;
  /** The same with pauses. */
  externalSteps(choice: ExternalChoice): Steps<ExternalVerdict>;
  /** Why devices of this kind cannot be made here, in one line that says what to do; null if nothing is known against it. */
  lacks(kind: Device["kind"]): string | null;
  /** Null where no route leads there, or one that drops packets. */
  routeTo(destination: AddressText): TakenRoute | null;
  /** What there is of ours. */
  read(territory: Territory): ActualState;
  /** The same with pauses: a thousand peers take some 15 ms. */
  readSteps(territory: Territory): Steps<ActualState>;
  /** Tries every change in order; returns those that were refused. */
  apply(changes: readonly Change[]): FailedChange[];
  /** Calls back, some milliseconds later and once for a burst, when something that concerns us may have changed. */
  onChange(territory: Territory, changed: (news: KernelNews) => void): { close(): void };
  /** Ends what this process carries itself (udp); all else stays as it is. */
  close(): Promise<void>;
}
