/** The HTTP server behind a port for etcd's clients, with the limits that they know from etcd. */
import { parse } from "node:querystring";
import fastify, { errorCodes, type FastifyInstance, type FastifyServerOptions } from "fastify";
import { jsonExcess } from "../../base/json.ts";
import { isWebSocketUpgrade } from "./gateway/web-socket.ts";

/** Of the URL and the headers, as in Go's net/http. Clients of v2 send the whole former value of a compare-and-swap in the query. */
const headBytesMax = 1 << 20;

/** Without routes. It does not listen itself: listener.ts hands it connections. */
export function clientHttp(options: Pick<FastifyServerOptions, "routerOptions"> = {}): FastifyInstance {
  const http = { shouldUpgradeCallback: isWebSocketUpgrade, maxHeaderSize: headBytesMax };
  // Node's parser stops after a thousand parameters; fastify's own would hold the loop over a megabyte of them.
  const routerOptions = { ...options.routerOptions, querystringParser: (query: string) => parse(query) };
  // No plugin waits for anything, and a timeout would cost a timer for each route.
  const app = fastify({ routerOptions, logger: false, forceCloseConnections: true, http, pluginTimeout: 0 });
  app.server.keepAliveTimeout = 0; // they do not expect an idle connection to be closed
  limitJsonBodies(app);
  return app;
}

function limitJsonBodies(app: FastifyInstance): void {
  const parseBody = app.getDefaultJsonParser("error", "error");
  app.addContentTypeParser("application/json", { parseAs: "string" }, (request, body: string, done) => {
    const message = jsonExcess(body);
    if (message) done(Object.assign(new errorCodes.FST_ERR_CTP_INVALID_JSON_BODY(), { message }));
    else void parseBody(request, body, done);
  });
}
