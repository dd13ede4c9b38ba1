/**
 * What our command line asks of a unit beyond fleet's API: `units/U/explain`, why it is where it is, and `units/U/settled`, which is answered when it is
 * up. Under /argosy/v1, wherever fleet's API is served: also on the unix socket, where fleetctl looks.
 */
import type { FastifyPluginAsync, FastifyRequest } from "fastify";
import type { UnitsService } from "../core/service.ts";
import { replyError, replyThrown } from "./errors.ts";

/** Longest that a question may wait for its answer here. */
const settledMsMax = 500;

/** Register without a prefix. */
export function unitQuestionsApi({ units }: { readonly units: UnitsService }): FastifyPluginAsync {
  return async (root) => {
    await root.register(
      async (api) => {
        api.setErrorHandler((error, _request, reply) => replyThrown(reply, error));
        api.get("/:name/settled", (request) => settleWithin(units, request));
        api.get("/:name/explain", async (request, reply) => {
          const { name } = request.params as { name: string };
          return (await units.explain(name)) ?? replyError(reply, 404, "unit does not exist");
        });
      },
      { prefix: "/argosy/v1/units" },
    );
  };
}

/** Answers when the unit has settled, or after as long as the query says (`within`, in milliseconds). */
export async function settleWithin(units: UnitsService, request: FastifyRequest): Promise<object> {
  const { name } = request.params as { name: string };
  const { within } = request.query as { within?: string };
  await units.settled(name, Math.min(settledMsMax, Math.max(0, Number(within) || 0)));
  return {};
}
