/** The calls of the JSON gateway that the dashboard makes. It shows and edits single keys, but not the cluster's secrets. */

import { isObject } from "../../base/json.ts";
import { contains, type Interval, intervalOf } from "../../store/state/interval.ts";

type Check = (value: unknown) => boolean;
type Fields = Readonly<Record<string, unknown>>;

/** An object with no other fields than these. A missing field is checked as undefined. */
function object(
  checks: Readonly<Record<string, Check>>,
  also: (fields: Fields) => boolean = () => true,
): Check {
  return (value) =>
    isObject(value) &&
    Object.keys(value).every((name) => Object.hasOwn(checks, name)) &&
    Object.entries(checks).every(([name, check]) => check(value[name])) &&
    also(value);
}

function oneOf(...values: unknown[]): Check {
  return (value) => values.includes(value);
}

function either(...checks: Check[]): Check {
  return (value) => checks.some((check) => check(value));
}

function matching(pattern: RegExp): Check {
  return (value) => typeof value === "string" && pattern.test(value);
}

function single(check: Check): Check {
  return (value) => Array.isArray(value) && value.length === 1 && check(value[0]);
}

const optional = (check: Check): Check => either(oneOf(undefined), check);
const number: Check = (value) => typeof value === "number";
const flag = optional(oneOf(true, false));
const bytesOf = (value: unknown = ""): Buffer => Buffer.from(String(value), "base64");
const base64: Check = (value) => typeof value === "string" && bytesOf(value).toString("base64") === value;

/** The encrypted secrets and the CA's key. The page lists their names, but never reads or changes their values. */
const reserved: Interval = { low: "/_argosy/", high: "/_argosy0" };

function avoidsReserved({ key, range_end }: Fields): boolean {
  const wanted = intervalOf(bytesOf(key), bytesOf(range_end));
  return !contains(wanted, reserved.low) && !contains(reserved, wanted.low);
}

const range = object(
  {
    ...{ key: base64, range_end: optional(base64), keys_only: flag, serializable: flag },
    ...{ limit: optional(number), revision: optional(number) },
  },
  (fields) => fields.keys_only === true || (fields.range_end === undefined && avoidsReserved(fields)),
);
const keyChange = object({
  compare: single(
    object({ key: base64, target: oneOf("MOD"), result: oneOf("EQUAL"), mod_revision: number }),
  ),
  success: single(
    either(
      object({ request_put: object({ key: base64, value: base64, ignore_lease: flag }, avoidsReserved) }),
      object({ request_delete_range: object({ key: base64 }, avoidsReserved) }),
    ),
  ),
});

/** The check of the body, by route. */
export const storeRequests: Readonly<Record<string, Check>> = {
  "POST /v3/kv/range": range,
  "POST /v3/kv/txn": keyChange,
  "POST /v3/lease/timetolive": object({ ID: matching(/^-?\d+$/) }),
  "POST /v3/watch": object({
    create_request: object(
      { key: base64, range_end: base64, start_revision: optional(number) },
      avoidsReserved,
    ),
  }),
};
