/** Pagination of the lists under /argosy/v1. A cursor holds the key of the last entry, so changes between pages shift nothing. */
import { crc32 } from "node:zlib";
import type { FastifyReply, FastifyRequest } from "fastify";
import { AgentApiError, replyWithError } from "../argosy-errors.ts";
import { type Json, list, object, optional, pageQuery, type Schema, text } from "./schema.ts";
import { loadValidator } from "./validation.ts";

interface PageQuery {
  readonly limit?: string;
  readonly cursor?: string;
}

export interface Paging {
  /** The field of the response that holds the list; null if the response is the list. */
  readonly field: string | null;
  /** Unique among the entries. */
  readonly keyOf: (item: never) => string;
  /** A malformed `limit` or `cursor` returns the whole list instead of an error. */
  readonly isLenient?: true;
}

/** The query, response and paging of a route that returns a list in `field`. */
export function pageOf<const Field extends string, Item>(
  field: Field,
  item: Schema<Item>,
  keyOf: (item: Item) => string,
): { query: typeof pageQuery; response: Schema<Page<Field, Item>>; paging: Paging } {
  const nextCursor = optional(text("a18ce788d2Vi", "Absent on the last page"));
  const response: Json = object({ [field]: list(item), nextCursor });
  return { query: pageQuery, response, paging: { field, keyOf } };
}

type Page<Field extends string, Item> = { readonly [F in Field]: readonly Item[] } & {
  readonly nextCursor?: string;
};

interface PageHooks {
  preValidation(request: FastifyRequest, reply: FastifyReply): Promise<unknown>;
  preSerialization(request: FastifyRequest, reply: FastifyReply, body: unknown): Promise<unknown>;
}

/** Route options for a handler that returns the whole list. */
export function paginated({ field, keyOf, isLenient }: Paging): PageHooks {
  return {
    async preValidation(request, reply) {
      const problem = isLenient ? null : problemOf(request, field);
      if (problem === null) return;
      return replyWithError(reply, new AgentApiError(problem, { code: "agent-api.invalid-request" }));
    },
    async preSerialization(request, reply, body) {
      if (reply.statusCode !== 200 || !wantsPage(request) || problemOf(request, field) !== null) return body;
      const query = request.query as PageQuery;
      const all = (field === null ? body : (body as Record<string, unknown>)[field]) as readonly never[];
      const { items, lastKey } = slice(all, keyOf, query);
      const nextCursor = lastKey === undefined ? undefined : cursorOf(lastKey, field);
      if (nextCursor) reply.header("link", `<?limit=${query.limit}&cursor=${nextCursor}>; rel="next"`);
      return field === null ? items : { ...(body as object), [field]: items, nextCursor };
    },
  };
}

function wantsPage({ query }: FastifyRequest): boolean {
  const { limit, cursor } = query as PageQuery;
  return limit !== undefined || cursor !== undefined;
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
