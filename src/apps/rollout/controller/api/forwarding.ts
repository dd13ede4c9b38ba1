/** The route by which an agent forwards commands to the leader (shell/leader-commands.ts). */

import { withCurrentNames } from "../../../../base/previous-release/forwarded-commands.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { admins } from "../../../../host/routes/core/access.ts";
import { routesWith } from "../../../../host/routes/route.ts";
import { undescribed } from "../../../../host/routes/schema/schema.ts";
import {
  commandOf,
  type ForwardedCall,
  type ForwardedResult,
  readCommands,
} from "../shell/leader-commands.ts";

interface Forwarding<Modules> {
  readonly bodyLimit: number;
  readonly commands: (modules: Modules) => { perform(call: ForwardedCall): Promise<ForwardedResult> };
}

/** Null if the body is malformed. */
function callOf(body: unknown): ForwardedCall | null {
  const call = body as ForwardedCall | null;
  return typeof call?.operation === "string" && Array.isArray(call.args) ? withCurrentNames(call) : null;
}

export function forwardingRoute<const Subject extends string, Modules>(
  subject: Subject,
  { bodyLimit, commands }: Forwarding<Modules>,
) {
  return routesWith<Modules>()(`POST /argosy/v1/engine/${subject}` as const, {
    summary: `Forward a command about ${subject} to the leader`,
    internal: true,
    roles: admins,
    permission: "agent",
    audit: ({ body }) => !readCommands[subject]?.includes(commandOf(callOf(body))),
    bodyLimit,
    parsedByHandler: true,
    response: undescribed<ForwardedResult>(),
    handle({ body }, modules) {
      const call = callOf(body);
      if (call) return commands(modules).perform(call);
      throw new ServiceError("services.invalid", '"operation" and "args" are required');
    },
  });
}
