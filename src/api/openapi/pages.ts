/** Pagination of the lists under /argosy/v1. A cursor holds the key of the last entry, so changes between pages shift nothing. */
import { crc32 } from "node:zlib";
import type { FastifyReply, FastifyRequest } from "fastify";
import { AgentApiError, replyWithError } from "../argosy-errors.ts";
import { loadValidator } from "./validation.ts";

interface PageQuery {
  readonly limit?: string;
  readonly cursor?: string;
}

export interface PageHooks {
  preValidation(request: FastifyRequest, reply: FastifyReply): Promise<unknown>;
  preSerialization(request: FastifyRequest, reply: FastifyReply, body: unknown): Promise<unknown>;
}

/** Route options for a handler that returns the whole list: in `field`, or as the body if that is null. Keys must be unique. */
export function paginated<Item>(field: string | null, keyOf: (item: Item) => string): PageHooks {
  return {
    async preValidation(request, reply) {
      const problem = problemOf(request, field);
      if (problem === null) return;
      return replyWithError(reply, new AgentApiError(problem, { code: "agent-api.invalid-request" }));
    },
    async preSerialization(request, reply, body) {
      if (reply.statusCode !== 200 || !wantsPage(request) || problemOf(request, field) !== null) return body;
      const query = request.query as PageQuery;
      const all = (field === null ? body : (body as Record<string, unknown>)[field]) as readonly Item[];
      const { items, lastKey } = slice(all, keyOf, query);
      const nextCursor = lastKey === undefined ? undefined : cursorOf(lastKey, field);
      if (nextCursor) reply.header("link", `<?limit=${query.limit}&cursor=${nextCursor}>; rel="next"`);
      return field === null ? items : { ...(body as object), [field]: items, nextCursor };
    },
  };
}

function wantsPage({ query, method }: FastifyRequest): boolean {
  const { limit, cursor } = query as PageQuery;
  return method !== "POST" && (limit !== undefined || cursor !== undefined);
}

function problemOf(request: FastifyRequest, field: string | null): string | null {
  if (!wantsPage(request)) return null;
  const problem = loadValidator().checkPageQuery(request);
  const { cursor } = request.query as PageQuery;
  if (problem !== null || cursor === undefined || cursor === cursorOf(keyIn(cursor), field)) return problem;
  return 'the parameter "cursor" must be the nextCursor of the previous page';
}

const checksumLength = 8;

/** Any text decodes to some key, so a checksum exposes a cursor that is mistyped, truncated or from another kind of list. */
function cursorOf(key: string, field: string | null): string {
  const checksum = crc32(`${field} ${key}`).toString(16).padStart(checksumLength, "0");
  return checksum + Buffer.from(key).toString("base64url");
}

function keyIn(cursor: string): string {
  return Buffer.from(cursor.slice(checksumLength), "base64url").toString();
}

function slice<Item>(
  all: readonly Item[],
  keyOf: (item: Item) => string,
  { limit, cursor }: PageQuery,
): { items: Item[]; lastKey: string | undefined } {
  const after = cursor === undefined ? null : keyIn(cursor);
  const rest = all
    .map((item) => ({ item, key: keyOf(item) }))
    .filter(({ key }) => after === null || key > after)
    .sort((a, b) => (a.key < b.key ? -1 : 1));
  const page = rest.slice(0, Number(limit ?? rest.length));
  const last = page.length < rest.length ? page.at(-1) : undefined;
  return {
    items: page.map(({ item }) => item),
    lastKey: last?.key,
  };
}
