/** `agent token`. */

import { type RoleName, roleNameOf } from "../../cluster/trust/core/records.ts";
import { parseToken } from "../../cluster/trust/core/token.ts";
import type { ApiClient } from "../client.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { durationMs } from "../duration.ts";
import { usageError } from "../errors.ts";
import { show, showList, timeText } from "../output.ts";
import { showEach } from "../unit/each.ts";

export async function createToken(
  client: ApiClient,
  body: { role: RoleName; ttlMs?: number },
): Promise<string> {
  return (await client.call("POST /argosy/v1/tokens", { body })).token;
}

export const handleCreate: Handler = async (given, terminal) => {
  const body = { role: given.text("role") as RoleName, ttlMs: durationMs("ttl", given.text("ttl")) };
  const token = await createToken(await connect(given, terminal), body);
  return show(given, terminal, { token, role: body.role }, () => `${token}\n`);
};

export const handleList: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const tokens = (await client.call("GET /argosy/v1/tokens")).tokens.toSorted(
    (a, b) => a.expires - b.expires,
  );
  return showList(given, terminal, tokens, {
    ID: ({ id }) => id,
    ROLE: roleNameOf,
    STATE: ({ usedBy, expires, caRetired }) => {
      if (usedBy) return `used by ${usedBy}`;
      if (expires <= Date.now()) return "expired";
      return caRetired ? "CA retired" : "valid";
    },
    EXPIRES: ({ expires }) => timeText(expires),
    "CREATED BY": ({ createdBy }) => createdBy,
  });
};

export const handleRevoke: Handler = async (given, terminal) => {
  const ids = given.list("token").map((word) => (word.startsWith("argosy") ? parseToken(word).id : word));
  if (!ids.every((id) => /^[0-9a-f]{12}$/.test(id)))
    throw usageError("agent token revoke: pass a token, or its ID from agent token list");
  const client = await connect(given, terminal);
  return showEach(ids, { given, terminal }, async (id) => {
    await client.call("DELETE /argosy/v1/tokens/:id", { params: { id } });
    return { text: `Revoked token ${id}`, json: { id } };
  });
};
