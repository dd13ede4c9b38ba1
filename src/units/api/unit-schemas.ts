/** The schemas of fleet's API and of the unit routes under /argosy/v1. The handlers parse requests themselves. */
import {
  apiError,
  choice,
  dictionary,
  either,
  empty,
  flag,
  integer,
  internal,
  list,
  machineId,
  nullable,
  object,
  optional,
  type Schema,
  type Section,
  text,
  view,
  where,
} from "../../api/openapi/schema.ts";
import type { UnitExplanation } from "../core/explain.ts";
import type { UnitOption } from "../core/unit-file.ts";
import { pageSize } from "./page.ts";

const unitName = text("hello.service");
const state = choice("launched", "loaded", "inactive");
const noUnit = { 404: "The unit does not exist" };

export const unitOption = view<UnitOption>("UnitOption", {
  section: text("Service"),
  name: text("ExecStart"),
  value: text("/bin/sleep infinity"),
});

const explanation = view<UnitExplanation>("UnitExplanation", {
  unit: unitName,
  desiredState: state,
  global: flag(false),
  lost: choice("run", "stop", "wait"),
  machineId: nullable(machineId),
  reason: text("least loaded machine"),
  machines: list(
    object({
      id: machineId,
      name: text("h1"),
      units: integer(3),
      obstacle: nullable(text("draining", "Why the machine cannot run the unit")),
    }),
  ),
});

export const unitsSection: Section = {
  name: "Units",
  description: "Operations on units and machines that fleet's API lacks.",
  error: apiError,
  operations: {
    "GET /argosy/v1/units/:name/explain": {
      summary: "Explain a unit's placement",
      responses: { 200: explanation },
      errors: noUnit,
    },
    "GET /argosy/v1/units/:name/settled": {
      summary: "Wait until a unit has reached its desired state",
      description: "Also returns when the time is up; read the unit to find out which happened.",
      query: { within: optional(integer(500, "Milliseconds to wait; values above 500 count as 500")) },
      responses: { 200: empty },
    },
    "POST /argosy/v1/leave": {
      summary: "Move this host's units elsewhere and stop its agent",
      query: { keepRunning: optional(text("", "If present, the agent keeps running")) },
      responses: {
        200: object({ left: flag(true, "False after 5 seconds; repeat the request to keep waiting") }),
      },
    },
    "DELETE /argosy/v1/machines/:id": {
      summary: "Forget a machine that is gone and release its units",
      responses: { 200: object({ units: integer(3, "Number of units that were assigned to it") }) },
      errors: { 409: "The machine is still running" },
    },
    "POST /argosy/v1/machines/:id/report": internal("Report a machine's state to the leader"),
    "GET /argosy/v1/engine/machines": internal("List the machines that the leader knows"),
    "GET /argosy/v1/engine/states": internal("List the unit states that the leader knows"),
    "GET /argosy/v1/engine/units": internal("Get the leader's state of named units"),
    "GET /argosy/v1/engine/units/:name/explanation": internal("Get the leader's explanation of a placement"),
    "GET /argosy/v1/engine/units/:name/settled": internal("Wait on the leader until a unit has settled"),
  },
};

const options = optional(list(unitOption));
const unit = object(
  {
    name: unitName,
    options,
    desiredState: state,
    currentState: optional(state),
    machineID: optional(machineId),
  },
  "FleetUnit",
);
const machine = object(
  { id: machineId, primaryIP: optional(text("192.0.2.1")), metadata: optional(dictionary(text("eu-west"))) },
  "FleetMachine",
);
const unitState = object(
  {
    name: optional(unitName),
    hash: optional(text("0d1c4e6e0f4a2d7c8b9a5f3e1d2c3b4a5f6e7d8c")),
    machineID: optional(machineId),
    systemdLoadState: optional(text("loaded")),
    systemdActiveState: optional(text("active")),
    systemdSubState: optional(text("running")),
    restarts: optional(integer(1)),
    exitStatus: optional(integer(0)),
  },
  "FleetUnitState",
);
const nextPageToken = optional(text("ZAACAA==", `Continues a list after a page of ${pageSize} entries`));

function page(field: string, item: Schema) {
  return {
    query: { nextPageToken },
    responses: { 200: object({ [field]: optional(list(item)), nextPageToken }) },
    errors: { 400: "The page token is malformed" },
  };
}

export const fleetSection: Section = {
  name: "fleet",
  description: "fleet's API, also served under /v1-alpha. Responses omit empty strings, lists and maps.",
  error: apiError,
  operations: {
    "GET /fleet/v1/discovery": {
      summary: "Get fleet's discovery document",
      responses: { 200: where(object({ name: text("fleet") }), { additionalProperties: true }) },
    },
    "GET /fleet/v1/units": { summary: "List units", ...page("units", unit) },
    "GET /fleet/v1/units/:name": {
      summary: "Get a unit",
      query: {
        exact: optional(
          text("", "If present, skip the workaround that lets `fleetctl stop` see a unit as launched"),
        ),
      },
      responses: { 200: unit },
      errors: noUnit,
    },
    "PUT /fleet/v1/units/:name": {
      summary: "Create a unit or set its desired state",
      body: object({ name: optional(unitName), desiredState: optional(state), options }),
      responses: { 201: null, 204: null },
      errors: {
        409: "The request conflicts with the stored unit",
        415: "The content type is not application/json",
      },
    },
    "DELETE /fleet/v1/units/:name": { summary: "Destroy a unit", responses: { 204: null }, errors: noUnit },
    "GET /fleet/v1/machines": { summary: "List machines", ...page("machines", machine) },
    "PATCH /fleet/v1/machines": {
      summary: "Change machine metadata",
      body: list(
        object({
          op: choice("add", "replace", "remove"),
          path: text("/5f2c0e8a7b1d4c39a6e4d0b8c1f37a92/metadata/region"),
          value: optional(either(text("eu-west"), object({ value: text("eu-west") }))),
        }),
      ),
      responses: { 204: null },
    },
    "GET /fleet/v1/state": {
      summary: "List the systemd states of units",
      ...page("states", unitState),
      query: { nextPageToken, machineID: optional(machineId), unitName: optional(unitName) },
    },
    "GET /fleet/v1/state/:name": {
      summary: "Get the systemd state of a unit",
      description: "Returns an empty object if no machine reports the unit.",
      responses: { 200: unitState },
    },
  },
};
