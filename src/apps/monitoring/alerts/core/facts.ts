/** What the leader derives the problems from. */
import type { HostView } from "../../../../cluster/trust/core/messages.ts";
import type { CredentialRecord } from "../../../../cluster/trust/core/records.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import type { Acknowledgement } from "./state.ts";
import type { AlertView, ClusterProblem } from "./views.ts";

export interface Facts {
  readonly cluster: Cluster;
  readonly hosts: readonly Pick<HostView, "name" | "machineId" | "state" | "lastContactMs">[];
  /** False unless the cluster was created by `agent init`. */
  readonly keepsHosts?: boolean;
  /** Those of cluster/status/shared-problems.ts. */
  readonly shared?: readonly (Pick<ClusterProblem, "id" | "kind" | "advice" | "command"> & {
    readonly problem: string;
  })[];
  readonly acknowledged?: readonly Acknowledgement[] | undefined;
  readonly credentials?: readonly Pick<CredentialRecord, "name" | "lifetimeMs" | "expires">[] | undefined;
  readonly webhooks?: readonly Pick<AlertView, "name" | "lastError">[];
  readonly announced?: readonly ClusterProblem[];
  /** Why an upgrade of the cluster has stopped, if one has. */
  readonly upgradeProblem?: string | undefined;
  /** Present while an upgrade runs. `host` may restart its agent now. */
  readonly upgrade?: { readonly host: string | null } | undefined;
}
