/** Makes the routes that have `onLeader` run there, and adds the route by which agents forward them (shell/leader-commands.ts). */
import type { FastifyRequest } from "fastify";
import { isReadCall, methodCallIn } from "../../../../base/previous-release/forwarded-commands.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { connectionUser, grantOf, hidesValues } from "../../../../host/connections/connection-user.ts";
import { admins } from "../../../../host/routes/core/access.ts";
import {
  type CommandRequest,
  effectOf,
  type LeaderCommand,
} from "../../../../host/routes/core/leader-command.ts";
import { type Route, routesWith } from "../../../../host/routes/route.ts";
import { undescribed } from "../../../../host/routes/schema/schema.ts";
import type { ForwardedResult } from "../shell/forward.ts";
import { type ForwardedCommand, type LeaderCommands, unknownCommand } from "../shell/leader-commands.ts";

interface Modules {
  readonly leader: Pick<LeaderCommands<never>, "send" | "run" | "runMethod">;
}

interface Forwarding {
  /** Of a forwarded request. */
  readonly bodyLimit: number;
  /** The subsystem's commands that have no route. */
  readonly commands?: Readonly<Record<string, LeaderCommand>>;
}

/** For the routes of a group whose modules have the `leader` of that subject. */
export function withForwarding<const Subject extends string, Each extends Route>(
  subject: Subject,
  { bodyLimit, commands = {} }: Forwarding,
  routes: readonly Each[],
) {
  const declared = [...routes.filter(isCommand), ...Object.values(commands)];
  const byKey = new Map<string, LeaderCommand>(declared.map((command) => [command.key, command]));
  const sending = (route: Each): Each => {
    if (!isCommand(route)) return route;
    const handle = (request: FastifyRequest, { leader }: Modules): Promise<unknown> =>
      leader.send<CommandRequest, unknown>(route as never, requestFor(route, request));
    return { ...route, handle };
  };
  return [...routes.map(sending), forwardingRoute(subject, bodyLimit, byKey)];
}

function isCommand<Each extends Route>(route: Each): route is Each & LeaderCommand {
  return route.onLeader !== undefined;
}

/** Only what the route declares, and so has validated. */
function requestFor(
  route: Route,
  request: FastifyRequest,
): CommandRequest & { params: unknown; query: object } {
  const query = Object.entries(request.query as object).filter(([name]) =>
    Object.hasOwn(route.query ?? {}, name),
  );
  return {
    params: request.params,
    query: Object.fromEntries(query),
    body: route.body && request.body,
    user: connectionUser(request.raw.socket),
    grant: grantOf(request),
    hidesValues: hidesValues(request),
  };
}

function forwardingRoute<const Subject extends string>(
  subject: Subject,
  bodyLimit: number,
  commands: ReadonlyMap<string, LeaderCommand>,
) {
  const isRead = (body: unknown): boolean => {
    const call = methodCallIn(body);
    if (call) return isReadCall(subject, call);
    const forwarded = commandIn(body);
    const command = forwarded && commands.get(forwarded.command);
    return command ? effectOf(command, forwarded.request) === "read" : false;
  };
  return routesWith<Modules>()(`POST /argosy/v1/engine/${subject}` as const, {
    summary: `Forward a command about ${subject} to the leader`,
    internal: true,
    roles: admins,
    permission: "agent",
    audit: ({ body }) => !isRead(body),
    bodyLimit,
    parsedByHandler: true,
    response: undescribed<ForwardedResult>(),
    handle({ body }, { leader }) {
      const call = methodCallIn(body);
      if (call) return leader.runMethod(call);
      const forwarded = commandIn(body);
      if (!forwarded) throw new ServiceError("services.invalid", '"command" and "request" are required');
      const command = commands.get(forwarded.command);
      if (command) return leader.run(command, forwarded.request);
      return { error: { code: "services.unavailable" as const, message: unknownCommand().message } };
    },
  });
}

/** Null if the body is malformed. */
function commandIn(body: unknown): ForwardedCommand | null {
  const { command, request } = (body ?? {}) as Partial<ForwardedCommand>;
  return typeof command === "string" && typeof request === "object" && request !== null
    ? { command, request }
    : null;
}
