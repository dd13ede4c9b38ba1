/** Freezes the replicas of a project with a standby when their lease ends. See apps/data/volumes/standby/FAILOVER.md. */
import type { Instant } from "../../../../base/ids.ts";

export interface ProjectFreezer {
  /** If not, the replicas stay behind the fence of `Lost=stop`. */
  readonly canFreeze: boolean;
  /**
   * The project's leased replicas run until then, and are frozen afterwards, even if the agent is dead. Resolves when that holds, also
   * for an earlier time than before. The deadline outlasts the agent. Without one, no such replica starts.
   */
  allow(project: string, until: Instant): Promise<void>;
  /** Call it when this host is no longer the project's primary. Replicas that are left stay frozen. */
  release(project: string): Promise<void>;
}
