/** What compare.ts is given, and what it finds. */

import type { Grant } from "../../../../../host/routes/core/access.ts";
import type { Application } from "../../../../spec/model/application.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import type { DataChange } from "../views/views.ts";
import type { PathSearch } from "./first-hosts.ts";
import type { Placement, SlotMount } from "./placement.ts";

/** What is known of the files of a deploy. A plain API call has neither. */
export interface Files {
  readonly application?: Application | undefined;
  /** The services that they no longer define. */
  readonly orphans?: readonly string[] | undefined;
}

export interface Command extends Files {
  readonly placement: Placement;
  /** All services of the command, as it leaves them. */
  readonly specs: readonly ServiceSpec[];
  readonly paths?: PathSearch;
  /** Of the deployer that gave the command. Its warnings name no other project. */
  readonly grant?: Grant | undefined;
  /** It deploys a stored version, with the volumes that were bound back then. The orphans are removed afterwards. */
  readonly isRollback?: boolean;
  /** For a stopped service, the number of replicas that a start gives it after this command. */
  readonly stoppedFrom?: ServiceSpec["replicas"] | undefined;
  /** The user's --force: healthy members of a replica set may stop although others are down. */
  readonly skipsDownMembers?: boolean;
  /** The user's word that data may stay unused (losses.ts). A deploy has it in `application.startEmpty`. */
  readonly leavesData?: boolean | undefined;
  readonly dryRun?: boolean;
  /** It replaces no replica. */
  readonly onlyScales?: boolean;
}

/** One directory, with the slots of the service that mount it. */
export interface Entry extends SlotMount {
  readonly id: string;
  readonly slots: number[];
  readonly machine: string | undefined;
  readonly outcome: DataChange["outcome"];
  /** The service did not mount it before. */
  readonly isGained: boolean;
}

export interface Comparison {
  readonly before: ServiceSpec | undefined;
  readonly after: ServiceSpec;
  readonly entries: readonly Entry[];
}
