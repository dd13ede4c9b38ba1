import type { AgentContext } from "../../../cluster/context.ts";
import type { UnitsModule } from "../../../units/shell/units.ts";
import type { LeaderAccess } from "../services/shell/leader-access.ts";

export interface RebootContext extends AgentContext {
  readonly services: LeaderAccess;
  readonly units: UnitsModule;
}
