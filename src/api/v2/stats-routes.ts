/** /v2/stats (etcd.md 14.7), which tells about this server and is open as /metrics is. */
import type { FastifyInstance, FastifyReply } from "fastify";
import { getRoute } from "../ops/go-text.ts";
import { goJson } from "./go-json.ts";

/** The body of each route, with etcd's field names. */
export interface Stats {
  store(): object;
  self(): object;
  /** Null unless this server is the leader. */
  leader(): object | null;
}

export function statsRoutes(app: FastifyInstance, stats: Stats): void {
  getRoute(app, "/v2/stats/store", (_request, reply) => send(reply, 200, stats.store()));
  getRoute(app, "/v2/stats/self", (_request, reply) => send(reply, 200, stats.self()));
  getRoute(app, "/v2/stats/leader", (_request, reply) => {
    const leader = stats.leader();
    return leader ? send(reply, 200, leader) : send(reply, 403, { message: "not current leader" });
  });
}

function send(reply: FastifyReply, status: number, value: object): FastifyReply {
  return reply
    .code(status)
    .header("content-type", "application/json")
    .send(Buffer.from(goJson(value)));
}
