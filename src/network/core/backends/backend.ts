/**
 * The contract of a backend: how to read its options, what to tell the peers, and what the kernel should look like. One
 * file a backend, one row in table.ts. All of it is pure: what a backend needs of the host comes in `BackendSelf`.
 */
import type { AddressText, PerFamily, PrefixText } from "../address.ts";
import type { ExternalInterface } from "../kernel-port.ts";
import type { KernelState } from "../kernel-state.ts";
import type { SubnetLease } from "../lease.ts";
import type { Options } from "../options.ts";

/** What is known of this host before it has a lease. A family that is not in use is null everywhere. */
export interface BackendHost {
  readonly machineId: string;
  /** Which of this process's networks it is, from 0: for names of devices that nothing else tells apart. */
  readonly order: number;
  readonly external: ExternalInterface;
  /** Under which peers reach us. */
  readonly publicIps: PerFamily<AddressText | null>;
  /** Network and IPv6Network of the configuration. */
  readonly networks: PerFamily<PrefixText | null>;
  /** What came of the backend's `needs`. */
  readonly prepared?: string | null | undefined;
}

/** This host with its lease. */
export interface BackendSelf extends BackendHost {
  readonly subnets: PerFamily<PrefixText | null>;
}

/** What has to be made on the host first: a key pair, whose public key is the result, or a command's output. */
export type BackendNeed =
  | { readonly type: "wireguard-key"; readonly rotation?: KeyRotation }
  | { readonly type: "command"; readonly command: string };

/** A request to replace the hosts' keys. A host replaces its key once for each `id`. */
export interface KeyRotation {
  readonly network: string;
  readonly id: string;
}

/** What a lease's value says of the backend (flannel.md 2). */
export interface BackendAttributes {
  /** BackendType; empty where flannel leaves it out (udp, alloc). */
  readonly type: string;
  /** BackendData and BackendV6Data; undefined leaves the field out. */
  readonly data: PerFamily<unknown>;
}

export interface Backend<Config extends { readonly type: string }> {
  /** As in the configuration's Backend.Type, lower case. */
  readonly type: Config["type"];
  /** Reads the Backend object; refuses what cannot be used (options.ts). */
  parse(options: Options): Config;
  /** For containers and subnet.env (flannel.md 4). */
  mtu(config: Config, host: Pick<BackendHost, "external" | "networks" | "publicIps">): number;
  /** Absent or null: nothing. */
  needs?(config: Config): BackendNeed | null;
  /** Why this backend cannot work on this host, in one line that says what to do. Absent or null: it can. */
  refusal?(config: Config, host: BackendHost): string | null;
  attributes(config: Config, host: BackendHost): BackendAttributes;
  /**
   * The whole kernel state of this host. A lease's entries depend on that lease and `self` alone, so that a changed lease can be dealt
   * with by itself.
   */
  desired(config: Config, self: BackendSelf, leases: readonly SubnetLease[]): KernelState;
}
