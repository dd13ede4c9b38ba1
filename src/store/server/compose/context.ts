import type { TurnBudget } from "../../../base/turn-budget.ts";
import type { AuthBase } from "../auth/open.ts";
import type { ClusterIdentity } from "../identity.ts";
import type { ServerParts } from "../server-parts.ts";
import type { ServerModules, ServerOptions } from "../server-types.ts";

export interface ComposeModules extends ServerModules {
  readonly identity: ClusterIdentity;
  readonly authBase: AuthBase;
}

export interface ServerContext extends ComposeModules {
  readonly options: ServerOptions;
  /** Without the recovered log: its entries belong to raft, and must be freed when the log is compacted. */
  readonly parts: Omit<ServerParts, "recovered">;
  readonly turn: TurnBudget;
  readonly etcdVersion: string;
  /** How long a request may wait for the cluster. */
  readonly timeoutMs: number;
}
