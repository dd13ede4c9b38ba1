/** The routes for units and machines that fleet's API lacks. */
import { operators, readsUnits, viewers } from "../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../host/routes/route.ts";
import { empty, flag, integer, object, optional, text } from "../../host/routes/schema/schema.ts";
import type { HostsService, UnitsService } from "../core/service.ts";
import { replyError, replyThrown } from "./errors.ts";
import { explanation } from "./schemas.ts";

export interface UnitRoutesModules {
  readonly units: UnitsService;
}

const settledMsMax = 500;
const leaveWaitMs = 5_000;

const unitRoute = routesWith<UnitRoutesModules>();

/** Served wherever fleet's API is, including the Unix socket that fleetctl uses. */
export const unitRoutes = {
  tag: "Units",
  onError: replyThrown,
  routes: [
    unitRoute("GET /argosy/v1/units/:name/explain", {
      summary: "Explain a unit's placement",
      roles: viewers,
      permission: readsUnits,
      dashboard: {},
      response: explanation,
      errors: { 404: "The unit does not exist" },
      handle: async ({ params }, { units }, reply) =>
        (await units.explain(params.name)) ?? replyError(reply, 404, "unit does not exist"),
    }),
    unitRoute("GET /argosy/v1/units/:name/settled", {
      summary: "Wait until a unit has reached its desired state",
      description: "Also returns when the time is up; read the unit to find out which happened.",
      roles: viewers,
      permission: readsUnits,
      query: { within: optional(integer(500, "Milliseconds to wait; values above 500 count as 500")) },
      parsedByHandler: true,
      response: empty,
      handle: ({ params, query }, { units }) => settleWithin(units, params.name, query),
    }),
  ],
} satisfies RouteGroup<UnitRoutesModules>;

/** Resolves when the unit has settled, or after `within` milliseconds. */
export async function settleWithin(
  units: UnitsService,
  name: string,
  { within }: { within?: unknown },
): Promise<object> {
  await units.settled(name, Math.min(settledMsMax, Math.max(0, Number(within) || 0)));
  return {};
}

const machineRoute = routesWith<{ readonly hosts: HostsService }>();

export const machineRoutes = {
  tag: "Units",
  onError: replyThrown,
  routes: [
    machineRoute("POST /argosy/v1/leave", {
      summary: "Move this host's units elsewhere and stop its agent",
      roles: operators,
      onWorker: "local",
      query: { keepRunning: optional(text("", "If present, the agent keeps running")) },
      parsedByHandler: true,
      response: object({ left: flag(true, "False after 5 seconds; repeat the request to keep waiting") }),
      event: (_request, { left }) => (left ? "a host emptied with agent leave" : []),
      async handle({ query }, { hosts }) {
        const leaving = hosts.leave({ keepsRunning: query.keepRunning !== undefined });
        const late = Promise.withResolvers<boolean>();
        const timer = setTimeout(() => late.resolve(false), leaveWaitMs);
        try {
          return { left: await Promise.race([leaving.then(() => true), late.promise]) };
        } finally {
          clearTimeout(timer);
        }
      },
    }),
    machineRoute("DELETE /argosy/v1/machines/:id", {
      summary: "Forget a machine that is gone and release its units",
      roles: operators,
      response: object({ units: integer(3, "Number of units that were assigned to it") }),
      errors: { 409: "The machine is still running" },
      event: ({ params }) => `machine ${params.id} forgotten`,
      async handle({ params: { id } }, { hosts }, reply) {
        const units = await hosts.forgetMachine(id);
        if (units !== null) return { units };
        return replyError(reply, 409, `machine ${id} is not gone; drain it or stop its agent first`);
      },
    }),
  ],
} satisfies RouteGroup<{ readonly hosts: HostsService }>;
