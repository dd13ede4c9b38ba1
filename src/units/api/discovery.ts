/** The description of fleet's API in the form of Google's discovery service, v1 (fleet.md 1.7): what client generators read. */

const text = { type: "string" };
const state = { type: "string", enum: ["inactive", "loaded", "launched"] };
const listOf = (schema: string): object => ({ type: "array", items: { $ref: schema } });

function schema(id: string, properties: Record<string, object>): [string, object] {
  return [id, { id, type: "object", properties }];
}

const schemas = Object.fromEntries([
  schema("Machine", {
    id: text,
    primaryIP: text,
    metadata: { type: "object", properties: {}, additionalProperties: text },
  }),
  schema("MachinePage", { machines: listOf("Machine"), nextPageToken: text }),
  schema("UnitOption", { section: text, name: text, value: text }),
  schema("Unit", {
    name: text,
    options: listOf("UnitOption"),
    desiredState: state,
    currentState: state,
    machineID: { ...text, required: true },
  }),
  schema("UnitPage", { units: listOf("Unit"), nextPageToken: text }),
  schema("UnitState", {
    name: text,
    hash: text,
    machineID: text,
    systemdLoadState: text,
    systemdActiveState: text,
    systemdSubState: text,
  }),
  schema("UnitStatePage", { states: listOf("UnitState"), nextPageToken: text }),
]);

interface Method {
  readonly id: string;
  readonly description: string;
  readonly httpMethod: string;
  readonly path: string;
  readonly query?: readonly string[];
  readonly request?: string;
  readonly response?: string;
}

function method({ query = [], request, response, ...rest }: Method): object {
  const inPath = [...rest.path.matchAll(/\{(\w+)\}/g)].map(([, name]) => name!);
  const parameters = Object.fromEntries([
    ...inPath.map((name) => [name, { ...text, location: "path", required: true }]),
    ...query.map((name) => [name, { ...text, location: "query" }]),
  ]);
  return {
    ...rest,
    parameters,
    ...(inPath.length > 0 ? { parameterOrder: inPath } : {}),
    ...(request === undefined ? {} : { request: { $ref: request } }),
    ...(response === undefined ? {} : { response: { $ref: response } }),
  };
}

const unit = "units/{unitName}";
const page = ["nextPageToken"];

const resources = {
  Machines: {
    methods: {
      List: method({
        id: "fleet.Machine.List",
        description: "List machines, one page at a time.",
        httpMethod: "GET",
        path: "machines",
        query: page,
        response: "MachinePage",
      }),
    },
  },
  Units: {
    methods: {
      List: method({
        id: "fleet.Unit.List",
        description: "List units, one page at a time.",
        httpMethod: "GET",
        path: "units",
        query: page,
        response: "UnitPage",
      }),
      Get: method({
        id: "fleet.Unit.Get",
        description: "Get a unit.",
        httpMethod: "GET",
        path: unit,
        response: "Unit",
      }),
      Delete: method({
        id: "fleet.Unit.Delete",
        description: "Stop and delete a unit.",
        httpMethod: "DELETE",
        path: unit,
      }),
      Set: method({
        id: "fleet.Unit.Set",
        description: "Create a unit or update its desired state.",
        httpMethod: "PUT",
        path: unit,
        request: "Unit",
      }),
    },
  },
  UnitState: {
    methods: {
      Get: method({
        id: "fleet.UnitState.Get",
        description: "Get the state of a unit as reported by one machine.",
        httpMethod: "GET",
        path: "state/{unitName}",
        response: "UnitState",
      }),
      List: method({
        id: "fleet.UnitState.List",
        description: "List reported unit states, one page at a time.",
        httpMethod: "GET",
        path: "state",
        query: [...page, "unitName", "machineID"],
        response: "UnitStatePage",
      }),
    },
  },
};

/** The body of GET /discovery. */
export const discoveryDocument = {
  kind: "discovery#restDescription",
  discoveryVersion: "v1",
  id: "fleet:v1",
  name: "schema",
  version: "v1",
  title: "fleet API",
  description: "",
  documentationLink: "http://github.com/coreos/fleet",
  protocol: "rest",
  icons: { x16: "", x32: "" },
  labels: [],
  baseUrl: "$ENDPOINT/fleet/v1/",
  basePath: "/fleet/v1/",
  rootUrl: "$ENDPOINT/",
  servicePath: "fleet/v1/",
  batchPath: "batch",
  parameters: {},
  auth: {},
  schemas,
  resources,
} as const;
