/** /v2/stats (etcd.md 14.7), which tells about this server and is open as /metrics is. */
import type { FastifyInstance } from "fastify";
import { getRoute } from "../ops/go-text.ts";
import { goJson } from "./go-json.ts";
import { sendJsonText, sendProblem } from "./json-answer.ts";

/** The body of each route, with etcd's field names. */
export interface Stats {
  store(): object;
  self(): object;
  /** Null unless this server is the leader. */
  leader(): object | null;
}

export function statsRoutes(app: FastifyInstance, stats: Stats): void {
  getRoute(app, "/v2/stats/store", (_request, reply) => sendJsonText(reply, 200, goJson(stats.store())));
  getRoute(app, "/v2/stats/self", (_request, reply) => sendJsonText(reply, 200, goJson(stats.self())));
  getRoute(app, "/v2/stats/leader", (_request, reply) => {
    const leader = stats.leader();
    if (!leader) return sendProblem(reply, { status: 403, message: "not current leader" });
    return sendJsonText(reply, 200, goJson(leader));
  });
}
