/** What a migration of the store's records is. See docs/internals/format-cluster.md. */
import type { Catalog } from "../../apps/rollout/controller/core/catalog.ts";
import type { ValuesCipher } from "../../apps/rollout/controller/core/sealed-values.ts";
import type { Init, RequestOp } from "../../store/state/kv.ts";

export interface StoredCluster {
  readonly catalog: Catalog;
  readonly cipher: ValuesCipher;
  readonly wallMs: number;
  /** Undefined for a machine that the leader does not know. */
  hostName(machine: string): string | undefined;
}

/** The new value of a record. The key is relative to the services' prefix. */
export interface Rewrite {
  readonly key: string;
  /** Null deletes the record. */
  readonly value: unknown;
  /** Changes of other keys, in the same transaction. */
  readonly operations?: readonly Init<RequestOp>[];
}

/**
 * Returns rewrites of different records, or none once the store is migrated. The leader writes them one at a time, and then calls the
 * migration again. It may die after any write, so the final result must not depend on which of them were written.
 */
export type Migration = (cluster: StoredCluster) => Rewrite[];
