/** Routes and plain-text errors that behave as in Go's net/http, which is what clients of etcd see (etcd.md section 13). */
import type {
  FastifyInstance,
  FastifyReply,
  FastifyRequest,
  HTTPMethods,
  RouteHandlerMethod,
  RouteShorthandOptions,
} from "fastify";

/** Methods that a path answers itself, if only with 405. OPTIONS is left to whoever answers cross-origin requests. */
const everyMethod: HTTPMethods[] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"];

export const plainText = "text/plain; charset=utf-8";

/** An error: the text and a line feed. */
export function goError(reply: FastifyReply, status: number, text: string): FastifyReply {
  return reply.code(status).header("x-content-type-options", "nosniff").type(plainText).send(`${text}\n`);
}

/** Registers `handler` for every method of a path. */
export function anyMethodRoute(
  app: FastifyInstance,
  url: string,
  handler: RouteHandlerMethod,
  hooks: RouteShorthandOptions = {},
): void {
  app.route({ method: everyMethod, url, exposeHeadRoute: false, ...hooks, handler });
}

/** Serves every method of a path from a hook, which runs before fastify reads the body or rejects its type. */
export function rawRoute(
  app: FastifyInstance,
  url: string,
  onRequest: Required<RouteShorthandOptions>["onRequest"],
): void {
  anyMethodRoute(app, url, () => {}, { onRequest });
}

/** Answers anything but GET with 405, before a body is read: as etcd does, whatever that body is. */
export function getRoute(app: FastifyInstance, url: string, handler: RouteHandlerMethod): void {
  anyMethodRoute(app, url, handler, {
    onRequest: async ({ method }, reply) =>
      method === "GET" ? undefined : goError(reply.header("allow", "GET"), 405, "Method Not Allowed"),
  });
}

/** All values of a query parameter; none if it is absent. */
export function queryValues(request: FastifyRequest, name: string): string[] {
  const value = (request.query as Record<string, string | string[] | undefined>)[name];
  return value === undefined ? [] : [value].flat();
}
