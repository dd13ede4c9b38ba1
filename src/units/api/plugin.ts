/**
 * fleet's HTTP API v1 (fleet.md 1) as a fastify plugin, under /fleet/v1 and the old /v1-alpha. It translates; the rules are
 * in units/ and units/shell.
 */
import type { FastifyInstance, FastifyPluginAsync, FastifyReply, FastifyRequest } from "fastify";
import { hidesValues } from "../../host/connections/connection-user.ts";
import type { UnitsService, UnitView } from "../core/service.ts";
import { discoveryDocument } from "./discovery.ts";
import { replyError, replyJson, replyThrown } from "./errors.ts";
import { Listings } from "./listings.ts";
import { LoweredUnits, tickMs } from "./lowered-units.ts";
import { patchMachines } from "./patch-machines.ts";
import { putUnit } from "./put-unit.ts";
import { machineResource, stateResource, unitResource } from "./resources.ts";

export interface FleetApiOptions {
  /** For the Server header; clients ignore it. */
  readonly version: string;
}

export interface FleetApiModules {
  readonly units: UnitsService;
}

/** For the fastify instance: unit names are longer than the parameters that it takes, up to three characters a byte. */
export const fleetRouter = { maxParamLength: 4096 } as const;

/** Register without a prefix. */
export function fleetApi(options: FleetApiOptions, modules: FleetApiModules): FastifyPluginAsync {
  return async (root) => {
    const own = { units: modules.units, listings: new Listings(), lowered: tickingLoweredUnits() };
    for (const prefix of ["/fleet/v1", "/v1-alpha"]) {
      await root.register(async (api) => routes(api, options, own), { prefix });
    }
  };
}

/** The timer runs only while there are lowered units. */
function tickingLoweredUnits(): LoweredUnits {
  let timer: NodeJS.Timeout | undefined;
  const lowered = new LoweredUnits(() => {
    clearInterval(timer);
    timer = setInterval(() => lowered.tick(performance.now()) || clearInterval(timer), tickMs).unref();
  });
  return lowered;
}

/** What fleet answers outside of its API, for a port that is fleet's alone. Call it on the root instance. */
export function answerAsFleet(root: FastifyInstance, options: FleetApiOptions): void {
  root.addHook("onRequest", async (_request, reply) => void reply.header("server", serverOf(options)));
  root.setNotFoundHandler(replyNotFound);
  root.all("/", async (_request, reply) => replyError(reply, 405));
}

const serverOf = (options: FleetApiOptions): string => `fleetd/${options.version}`;

/** A path with doubled slashes leads to the one without, as in Go's servers. */
async function replyNotFound(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
  const [, path, query] = /^([^?]*)(.*)$/s.exec(request.url)!;
  if (!path!.includes("//")) return replyError(reply, 404);
  return reply.redirect(`${path!.replaceAll(/\/{2,}/g, "/")}${query}`, 301);
}

type Query = Record<string, unknown>;
/** What a resource does for one method; undefined: the method is not supported. */
type Methods = Record<string, (request: FastifyRequest, reply: FastifyReply) => Promise<FastifyReply>>;

const unitBytesMax = 4 * 1024 * 1024;

interface RouteModules {
  readonly units: UnitsService;
  readonly listings: Listings;
  readonly lowered: LoweredUnits;
}

function routes(api: FastifyInstance, options: FleetApiOptions, modules: RouteModules): void {
  // Content types are checked by the handler, in fleet's order.
  api.removeAllContentTypeParsers();
  api.addContentTypeParser("*", { parseAs: "string", bodyLimit: unitBytesMax }, (_request, body, done) => {
    done(null, body);
  });
  api.addHook("onRequest", async (_request, reply) => void reply.header("server", serverOf(options)));
  api.setErrorHandler((error, _request, reply) => replyThrown(reply, error));
  api.setNotFoundHandler(replyNotFound);
  resource(api, "", "", {});
  unitRoutes(api, modules);
  machineRoutes(api, modules);
  stateRoutes(api, modules);
  const discovery: Methods = { GET: async (_request, reply) => replyJson(reply, discoveryDocument) };
  resource(api, "/discovery", "only HTTP GET supported against this resource", discovery, 400);
}

const onlyGet = "only GET supported against this resource";

function unitRoutes(api: FastifyInstance, modules: RouteModules): void {
  const { units, listings, lowered } = modules;
  resource(api, "/units", onlyGet, {
    GET: (request, reply) =>
      replyPage(listings, request, reply, {
        name: "units",
        read: () => units.unitNames(),
        shown: async (names) =>
          (await units.unitsNamed(names)).map((unit) => unitResource(unit, hidesValues(request))),
      }),
  });
  resource(api, "/units/:name", "only GET, PUT and DELETE supported against this resource", {
    GET: async (request, reply) => {
      // Our own commands always request the true state.
      const isExact = (request.query as Query).exact !== undefined;
      const endRequest = isExact ? null : lowered.beginRequest(nameOf(request), performance.now());
      let unit: UnitView | null = null;
      try {
        unit = await units.unit(nameOf(request));
      } finally {
        endRequest?.(unit !== null && !request.socket.destroyed, performance.now());
      }
      if (!unit) return replyError(reply, 404, "unit does not exist");
      const isShownLaunched = endRequest !== null && unit.currentState === "loaded";
      const currentState = isShownLaunched ? "launched" : unit.currentState;
      return replyJson(reply, unitResource({ ...unit, currentState }, hidesValues(request)));
    },
    PUT: (request, reply) => putUnit(modules, request, reply, nameOf(request)),
    DELETE: async (request, reply) => {
      const change = await units.deleteUnit(nameOf(request));
      lowered.delete(nameOf(request));
      if (change.type === "missing") return replyError(reply, 404, "unit does not exist");
      if (change.type === "refused") return replyError(reply, change.status, change.message);
      return reply.code(204).send();
    },
  });
  withoutName(api, "/units/");
}

function machineRoutes(api: FastifyInstance, { units, listings }: RouteModules): void {
  resource(api, "/machines", "only GET and PATCH supported against this resource", {
    GET: (request, reply) =>
      replyPage(listings, request, reply, {
        name: "machines",
        read: () => units.machines(),
        shown: (machines) => machines.map(machineResource),
      }),
    PATCH: (request, reply) => patchMachines(units, request, reply),
  });
}

function stateRoutes(api: FastifyInstance, { units, listings }: RouteModules): void {
  resource(api, "/state", onlyGet, {
    GET: (request, reply) => {
      const { machineID, unitName } = request.query as Query;
      const read = async () => {
        const states = await (typeof unitName === "string" && unitName
          ? units.statesOf([unitName])
          : units.states());
        return machineID ? states.filter((state) => state.machineId === machineID) : states;
      };
      return replyPage(listings, request, reply, {
        name: "states",
        read,
        shown: (states) => states.map(stateResource),
      });
    },
  });
  resource(api, "/state/:name", onlyGet, {
    GET: async (request, reply) => {
      const [state] = await units.statesOf([nameOf(request)]);
      // A 404 would make fleetctl crash (fleet.md 1.2).
      return replyJson(reply, state ? stateResource(state) : {});
    },
  });
  withoutName(api, "/state/");
}

/** `refusal` answers the methods that it does not have. */
function resource(
  api: FastifyInstance,
  url: string,
  refusal: string,
  methods: Methods,
  refusalCode = 405,
): void {
  api.all(url, { bodyLimit: unitBytesMax }, async (request, reply) => {
    const handler = Object.hasOwn(methods, request.method) ? methods[request.method] : undefined;
    return handler ? handler(request, reply) : replyError(reply, refusalCode, refusal);
  });
}

/** The router takes an empty name for one. */
function withoutName(api: FastifyInstance, url: string): void {
  api.all(url, async (_request, reply) => replyError(reply, 404));
}

interface List<Item> {
  readonly name: string;
  readonly read: () => Promise<readonly Item[]>;
  /** Makes the entries, of those of the page alone. */
  readonly shown: (items: readonly Item[]) => Promise<object[]> | object[];
}

async function replyPage<Item>(
  listings: Listings,
  request: FastifyRequest,
  reply: FastifyReply,
  list: List<Item>,
): Promise<FastifyReply> {
  const { nextPageToken, machineID, unitName } = request.query as Query;
  const what = JSON.stringify([list.name, machineID, unitName]);
  const page = await listings.page(request.raw.socket, what, nextPageToken, list.read);
  if ("problem" in page) return replyError(reply, 400, page.problem);
  const items = await list.shown(page.items);
  const body = {
    ...(items.length > 0 ? { [list.name]: items } : {}),
    ...(page.next === undefined ? {} : { nextPageToken: page.next }),
  };
  return replyJson(reply, body);
}

function nameOf(request: FastifyRequest): string {
  return (request.params as { name: string }).name;
}
