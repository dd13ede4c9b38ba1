/** The routes that agents call on the leader: reports, and what only the engine knows. */
import { type Readable, Transform } from "node:stream";
import type { FastifyRequest } from "fastify";
import { admins, hosts, unlessFromHost } from "../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../host/routes/route.ts";
import { undescribed } from "../../host/routes/schema/schema.ts";
import { readReport } from "../core/report.ts";
import type { MachineView } from "../core/service.ts";
import { replyError, replyThrown } from "./errors.ts";
import { settleWithin, type UnitRoutesModules } from "./routes.ts";

const route = routesWith<UnitRoutesModules>();

/** Room for a report of some ten thousand units. */
const reportBytesMax = 16 * 1024 * 1024;

const elsewhere = "the unit engine is not running on this agent";

/** Fails with status 413 before an oversized body is held in memory. */
function limited({ headers }: FastifyRequest, body: Readable, bytesMax: number): Readable {
  const tooLarge = (): Error =>
    Object.assign(new Error(`report exceeds this machine's limit of ${bytesMax} bytes`), { statusCode: 413 });
  if (Number(headers["content-length"]) > bytesMax) throw tooLarge();
  if (headers["content-length"] !== undefined) return body;
  let bytes = 0;
  const counter = new Transform({
    transform(chunk: Buffer, _encoding, done) {
      bytes += chunk.length;
      done(bytes > bytesMax ? tooLarge() : null, chunk);
    },
  });
  return body.on("error", (error) => counter.destroy(error)).pipe(counter);
}

const engine = {
  internal: true,
  roles: admins,
  permission: { read: ["units"], orAgent: true },
  response: undescribed<object>(),
} as const;

export const engineRoutes = {
  tag: "Units",
  onError: replyThrown,
  routes: [
    route("POST /argosy/v1/machines/:id/report", {
      summary: "Report a machine's state to the leader",
      internal: true,
      // A machine that reports is given units, with all that is in their files.
      roles: hosts,
      ownMachine: "id",
      permission: "agent",
      audit: unlessFromHost,
      bodyLimit: reportBytesMax,
      parsedByHandler: true,
      response: undescribed<object>(),
      options: ({ units }) => ({
        preParsing: async (request, _reply, body) =>
          limited(request, body, units.reportBytesMax((request.params as { id: string }).id)),
      }),
      handle({ params, body }, { units }, reply) {
        const report = readReport(body);
        if (report?.machine.id === params.id) return units.report(report);
        return replyError(reply, 400, "report is malformed or does not match the machine ID in the URL");
      },
    }),
    route("GET /argosy/v1/engine/machines", {
      summary: "List the machines that the leader knows",
      ...engine,
      roles: hosts,
      response: undescribed<{ machines: readonly MachineView[] }>(),
      async handle({ query }, { units }, reply) {
        const machines = await units.access.ownMachines({ withLost: "lost" in query });
        if (!machines) return replyError(reply, 503, elsewhere);
        if (!("addresses" in query)) return { machines };
        return reply.send({ machines: machines.map(({ name, primaryIp }) => ({ name, primaryIp })) });
      },
    }),
    route("GET /argosy/v1/engine/states", {
      summary: "List the unit states that the leader knows",
      ...engine,
      async handle({ query }, { units }, reply) {
        const { list, from } = query as { list?: string; from?: string };
        const piece = await units.access.ownStates(
          list === undefined ? null : Number(list),
          Number(from ?? 0),
        );
        return piece ?? replyError(reply, 503, elsewhere);
      },
    }),
    route("GET /argosy/v1/engine/units", {
      summary: "Get the leader's state of named units",
      ...engine,
      async handle({ query }, { units }, reply) {
        const { names } = query as { names?: unknown };
        // Commas cannot be in names.
        const facts = await units.access.ownUnitFacts(typeof names === "string" ? names.split(",") : []);
        return facts ?? replyError(reply, 503, elsewhere);
      },
    }),
    route("GET /argosy/v1/engine/units/:name/explanation", {
      summary: "Get the leader's explanation of a placement",
      ...engine,
      handle: async ({ params }, { units }, reply) =>
        (await units.access.ownExplanation(params.name)) ?? replyError(reply, 503, elsewhere),
    }),
    route("GET /argosy/v1/engine/units/:name/settled", {
      summary: "Wait on the leader until a unit has settled",
      ...engine,
      async handle({ params, query }, { units }, reply) {
        // Two agents that each take the other for the leader must not ask in a circle.
        if (!(await units.access.ownUnitFacts([params.name]))) return replyError(reply, 503, elsewhere);
        return settleWithin(units, params.name, query);
      },
    }),
  ],
} satisfies RouteGroup<UnitRoutesModules>;
