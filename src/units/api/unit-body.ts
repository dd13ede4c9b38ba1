/** The body of PUT /units/{name} (fleet.md 1.5). */
import type { UnitOption } from "../core/unit-file.ts";
import { firstJson, lowerCased, textOf } from "./json-body.ts";

export interface UnitBody {
  readonly name: string | undefined;
  readonly options: readonly UnitOption[];
  readonly desiredState: string | undefined;
  /** Not in fleet: also stop a loaded unit that another unit has started. */
  readonly stop: boolean;
}

/** Reads the first JSON value; field names in any case, unknown ones ignored. Throws Error with a text for the 400. */
export function readUnitBody(text: string): UnitBody {
  const value = firstJson(text);
  if (value === null) return { name: undefined, options: [], desiredState: undefined, stop: false };
  const fields = lowerCased(value, "Unit");
  const options = fields.options ?? [];
  if (!Array.isArray(options)) throw new Error("options is not a list");
  return {
    name: textOf(fields, "name"),
    options: options.map(readOption),
    desiredState: textOf(fields, "desiredstate"),
    stop: fields.stop === true,
  };
}

function readOption(value: unknown): UnitOption {
  const fields = lowerCased(value, "UnitOption");
  return {
    section: textOf(fields, "section") ?? "",
    name: textOf(fields, "name") ?? "",
    value: textOf(fields, "value") ?? "",
  };
}
