/** The JSON of users and roles as clients send it; what is absent, or null, is empty. */
import { parseLimitedJson } from "../../../../base/json.ts";
import { ProblemError } from "../json-answer.ts";
import type { Patterns } from "./patterns.ts";
import type { RoleBody } from "./roles.ts";
import type { UserBody } from "./users.ts";

type Json = Readonly<Record<string, unknown>>;

/** Throws ProblemError. `name` is what the URL says. */
export function readUserBody(text: string, name: string): UserBody {
  const body = objectOf(text);
  const user = textOf(body.user);
  if (user !== name) throw new ProblemError(400, "User JSON name does not match the name in the URL");
  const [roles, grant, revoke] = [body.roles, body.grant, body.revoke].map(textsOf);
  return { user, password: textOf(body.password), roles: roles!, grant: grant!, revoke: revoke! };
}

export function readRoleBody(text: string, name: string): RoleBody {
  const body = objectOf(text);
  const role = textOf(body.role);
  if (role !== name) throw new ProblemError(400, "Role JSON name does not match the name in the URL");
  const [permissions, grant, revoke] = [body.permissions, body.grant, body.revoke].map(patternsOf);
  return { role, permissions: permissions!, grant: grant!, revoke: revoke! };
}

function patternsOf(value: unknown): Patterns {
  const kv = memberOf(memberOf(value).kv);
  return { read: textsOf(kv.read), write: textsOf(kv.write) };
}

function objectOf(text: string): Json {
  try {
    return memberOf(parseLimitedJson(text));
  } catch {
    throw invalid();
  }
}

function memberOf(value: unknown): Json {
  if (value === undefined || value === null) return {};
  if (typeof value !== "object" || Array.isArray(value)) throw invalid();
  return value as Json;
}

function textOf(value: unknown): string {
  if (value === undefined || value === null) return "";
  if (typeof value !== "string") throw invalid();
  return value;
}

function textsOf(value: unknown): readonly string[] {
  if (value === undefined || value === null) return [];
  if (!Array.isArray(value)) throw invalid();
  return value.map(textOf);
}

function invalid(): ProblemError {
  return new ProblemError(400, "Invalid JSON in request body.");
}
