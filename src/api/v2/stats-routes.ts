/** /v2/stats (etcd.md 14.7), which tells about this server and is open as /metrics is. */
import type { FastifyInstance } from "fastify";
import { getRoute } from "../ops/go-text.ts";
import { goJson } from "./go-json.ts";

/** A follower as the leader sees it; milliseconds. */
export interface FollowerFacts {
  readonly id: string;
  readonly successes: number;
  readonly failures: number;
  readonly currentMs: number;
  readonly averageMs: number;
  readonly standardDeviationMs: number;
  readonly minimumMs: number;
  readonly maximumMs: number;
}

export interface StatsFacts {
  /** Ids in hex; `leader` is empty where there is none. */
  readonly self: { readonly name: string; readonly id: string };
  readonly leader: () => { readonly id: string; readonly sinceMs: number };
  readonly isLeader: () => boolean;
  /** Wall clock. */
  readonly startedMs: number;
  readonly nowMs: () => number;
  readonly appends: () => { readonly sent: number; readonly received: number };
  readonly followers: () => readonly FollowerFacts[];
  /** For /v2/stats/store, by etcd's names. */
  readonly store: () => Readonly<Record<string, number>>;
}

export function statsRoutes(app: FastifyInstance, facts: StatsFacts): void {
  const route = (name: string, answer: () => { readonly status?: number; readonly value: object }): void => {
    getRoute(app, `/v2/stats/${name}`, (_request, reply) => {
      const { status = 200, value } = answer();
      return reply
        .code(status)
        .header("content-type", "application/json")
        .send(Buffer.from(goJson(value)));
    });
  };
  route("store", () => ({ value: facts.store() }));
  route("self", () => ({ value: self(facts) }));
  route("leader", () => {
    if (!facts.isLeader()) return { status: 403, value: { message: "not current leader" } };
    const followers = facts.followers().map((follower) => [follower.id, shown(follower)]);
    return { value: { leader: facts.self.id, followers: Object.fromEntries(followers) } };
  });
}

function self(facts: StatsFacts): object {
  const { id, sinceMs } = facts.leader();
  const { sent, received } = facts.appends();
  return {
    ...facts.self,
    state: facts.isLeader() ? "StateLeader" : "StateFollower",
    startTime: new Date(facts.startedMs).toISOString(),
    leaderInfo: {
      leader: id,
      uptime: `${(facts.nowMs() - sinceMs) / 1000}s`,
      startTime: new Date(sinceMs).toISOString(),
    },
    recvAppendRequestCnt: received,
    sendAppendRequestCnt: sent,
  };
}

function shown(follower: FollowerFacts): object {
  return {
    latency: {
      current: follower.currentMs,
      average: follower.averageMs,
      standardDeviation: follower.standardDeviationMs,
      minimum: follower.minimumMs,
      maximum: follower.maximumMs,
    },
    counts: { fail: follower.failures, success: follower.successes },
  };
}
