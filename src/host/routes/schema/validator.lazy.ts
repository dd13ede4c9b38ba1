/** Checks requests against their schemas. */
import { Ajv, type ErrorObject } from "ajv";
import { type Json, type Operation, object, type Properties, pageQuery } from "./schema.ts";

/** Returns the error message for a request that does not match, or null. */
export type RequestCheck = (request: { readonly query: unknown; readonly body: unknown }) => string | null;

// The tests check the schemas themselves. Compiling the meta-schema here would block the event loop.
const ajv = new Ajv({ strict: false, meta: false, validateSchema: false });

export function compile({ query, body }: Pick<Operation, "query" | "body">): RequestCheck {
  const checkQuery = query && compileObject(object(query), "parameter");
  const checkBody = body && compileObject(body, "request field");
  return (request) =>
    checkQuery?.(withTypes(request.query as object, query!)) ?? checkBody?.(request.body ?? {}) ?? null;
}

export const checkPageQuery: RequestCheck = compile({ query: pageQuery });

function compileObject(schema: Json, noun: string): (value: unknown) => string | null {
  const fields = Object.entries(schema.properties ?? {});
  const skipped = fields.filter(([, field]) => field["x-checked-by-handler"]).map(([name]) => name);
  const validate = ajv.compile({
    ...schema,
    properties: Object.fromEntries(fields.map(([name, field]) => [name, skipped.includes(name) || field])),
    required: ((schema.required ?? []) as string[]).filter((name) => !skipped.includes(name)),
  });
  return (value) => (validate(value) ? null : messageOf(validate.errors![0]!, schema, noun));
}

/** Never quotes a value, which may be a secret. */
function messageOf({ instancePath, params }: ErrorObject, { properties = {} }: Json, noun: string): string {
  const name: string | undefined = instancePath.split("/")[1] ?? params.missingProperty;
  if (name !== undefined)
    return String(properties[name]?.["x-error"] ?? `the ${noun} "${name}" is missing or malformed`);
  const unknown: string | undefined = params.additionalProperty;
  if (unknown === undefined) return "the request body must be a JSON object";
  const known = Object.keys(properties).join(", ");
  return `unknown field ${JSON.stringify(unknown.slice(0, 100))}; the fields are ${known}`;
}

/** Ajv's own coercion would also accept "1e3" and "0x10". */
function withTypes(query: object, schemas: Properties): object {
  const entries = Object.entries(query).map(([name, value]) => {
    const type = Object.hasOwn(schemas, name) && schemas[name]!.type;
    if (type === "boolean" && (value === "true" || value === "false")) return [name, value === "true"];
    return [name, type === "integer" && /^\d{1,15}$/.test(String(value)) ? Number(value) : value];
  });
  return Object.fromEntries(entries);
}
