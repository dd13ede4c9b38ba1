/** PATCH /machines: metadata that is set while a machine runs (fleet.md 1.6). */
import type { FastifyReply, FastifyRequest } from "fastify";
import { messageOf } from "../../base/errors.ts";
import type { MetadataChange, UnitsService } from "../core/service.ts";
import { replyError } from "./errors.ts";
import { firstJson, lowerCased, textOf } from "./json-body.ts";

export async function patchMachines(
  units: UnitsService,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  let changes: readonly MetadataChange[];
  try {
    changes = readPatch(typeof request.body === "string" ? request.body : "");
  } catch (error) {
    return replyError(reply, 400, messageOf(error));
  }
  await units.setMetadata(changes);
  return reply.code(204).header("content-type", "application/json").send();
}

/** All operations, or an Error with the text of a 400 for the first one that is none. */
export function readPatch(text: string): MetadataChange[] {
  const value = firstJson(text);
  if (value === null) return [];
  if (!Array.isArray(value)) throw new Error("request body must be a list of operations");
  return value.map((operation) => readOperation(lowerCased(operation, "operation")));
}

function readOperation(fields: Record<string, unknown>): MetadataChange {
  const op = textOf(fields, "op") ?? "";
  if (!["add", "replace", "remove"].includes(op))
    throw new Error("invalid op: expect add, remove, or replace");
  const path = /^\/([^/]+)\/metadata\/([A-Za-z0-9_.-]+)$/.exec(textOf(fields, "path") ?? "");
  if (!path) throw new Error("machine metadata path invalid");
  const [, machine, key] = path;
  // Removed is an empty value, which hides what the machine itself says.
  if (op === "remove") return { machine: machine!, key: key!, value: "" };
  const text = newValue(fields.value);
  if (text === "") throw new Error("invalid value: add and replace require a value");
  return { machine: machine!, key: key!, value: text };
}

/** Documented as a text, implemented as an object with a text in it: both are taken. */
function newValue(value: unknown): string {
  if (value === undefined || value === null) return "";
  if (typeof value === "string") return value;
  return textOf(lowerCased(value, "value"), "value") ?? "";
}
