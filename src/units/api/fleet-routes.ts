/** The declarations of fleet's API. plugin.ts registers it, because fleet has its own responses to other methods and paths. */
import { type Access, isReading, operators, readsUnits, viewers } from "../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../host/routes/route.ts";
import {
  choice,
  either,
  flag,
  list,
  machineId,
  object,
  optional,
  type Schema,
  type TypeOf,
  text,
  where,
} from "../../host/routes/schema/schema.ts";
import { drainingKey } from "../core/report.ts";
import { firstJson, lowerCased, textOf } from "./json-body.ts";
import { pageSize } from "./page.ts";
import { readPatch } from "./patch-machines.ts";
import { machine, options, state, unit, unitName, unitState } from "./schemas.ts";

/** Matches the routes of the API under both of its prefixes. */
export const fleetUrls = /^\/(?:fleet\/v1|v1-alpha)(?:\/|$)/;

const route = routesWith<never>();
const reading: Access = { roles: viewers, permission: readsUnits };
const changing: Access = { roles: operators };
const noUnit = { 404: "The unit does not exist" };
const nextPageToken = optional(text("ZAACAA==", `Continues a list after a page of ${pageSize} entries`));
const listing = { ...reading, query: { nextPageToken }, errors: { 400: "The page token is malformed" } };

const entries = <Item>(item: Schema<Item>): Schema<readonly Item[] | undefined> => optional(list(item));

export const fleetRoutes = {
  tag: "fleet",
  otherRoutes: (method, url) => (fleetUrls.test(url) ? (isReading(method) ? reading : changing) : undefined),
  routes: [
    route("GET /fleet/v1/discovery", {
      summary: "Get fleet's discovery document",
      ...reading,
      response: where(object({ name: text("fleet") }), { additionalProperties: true }),
    }),
    route("GET /fleet/v1/units", {
      summary: "List units",
      ...listing,
      response: object({ units: entries(unit), nextPageToken }),
    }),
    route("GET /fleet/v1/units/:name", {
      summary: "Get a unit",
      ...reading,
      dashboard: {},
      query: {
        exact: optional(
          text("", "If present, skip the workaround that lets `fleetctl stop` see a unit as launched"),
        ),
      },
      response: unit,
      errors: noUnit,
    }),
    route("PUT /fleet/v1/units/:name", {
      summary: "Create a unit or set its desired state",
      ...changing,
      dashboard: { accepts: isStartOrStop },
      body: object({
        name: optional(unitName),
        desiredState: optional(state),
        options,
        stop: optional(
          flag(true, "With `loaded`: also stop a loaded unit that another unit has started. Not in fleet."),
        ),
      }),
      response: null,
      statuses: [201, 204],
      event: ({ params, body }) =>
        `unit ${params.name} set to ${textOf(lowerCased(firstJson(String(body)), "unit"), "desiredstate") || "inactive"}`,
      errors: {
        409: "The request conflicts with the stored unit",
        415: "The content type is not application/json",
      },
    }),
    route("DELETE /fleet/v1/units/:name", {
      summary: "Destroy a unit",
      ...changing,
      response: null,
      statuses: [204],
      errors: noUnit,
      event: ({ params }) => `unit ${params.name} destroyed`,
    }),
    route("GET /fleet/v1/machines", {
      summary: "List machines",
      ...listing,
      response: object({ machines: entries(machine), nextPageToken }),
    }),
    route("PATCH /fleet/v1/machines", {
      summary: "Change machine metadata",
      ...changing,
      dashboard: { accepts: isDrainChange },
      body: list(
        object({
          op: choice("add", "replace", "remove"),
          path: text("/5f2c0e8a7b1d4c39a6e4d0b8c1f37a92/metadata/region"),
          value: optional(either(text("eu-west"), object({ value: text("eu-west") }))),
        }),
      ),
      response: null,
      statuses: [204],
      event: ({ body }) =>
        readPatch(String(body)).map(({ machine, key, value }) => ({
          message: metadataEvent(machine, key, value),
        })),
    }),
    route("GET /fleet/v1/state", {
      summary: "List the systemd states of units",
      ...listing,
      query: { nextPageToken, machineID: optional(machineId), unitName: optional(unitName) },
      response: object({
        states: entries<TypeOf<typeof unitState> & { readonly name: string }>(unitState),
        nextPageToken,
      }),
    }),
    route("GET /fleet/v1/state/:name", {
      summary: "Get the systemd state of a unit",
      description: "Returns an empty object if no machine reports the unit.",
      ...reading,
      response: unitState,
    }),
  ],
} satisfies RouteGroup;

function metadataEvent(machine: string, key: string, value: string): string {
  if (key === drainingKey) return `drain of the machine ${machine} ${value === "true" ? "started" : "ended"}`;
  return `metadata ${key} of the machine ${machine} ${value === "" ? "removed" : "set"}`;
}

function isStartOrStop(body: unknown): boolean {
  return ["loaded", "launched"].some(
    (desiredState) => JSON.stringify(body) === JSON.stringify({ desiredState }),
  );
}

/** Whether the patch only drains or undrains one machine. */
function isDrainChange(body: unknown): boolean {
  const path = `/ID/metadata/${drainingKey}`;
  const given = JSON.stringify(body).replace(/"path":"\/[\w-]+\//, '"path":"/ID/');
  return [
    { op: "add", path, value: { value: "true" } },
    { op: "remove", path, value: { value: "" } },
  ].some((patch) => given === JSON.stringify([patch]));
}
