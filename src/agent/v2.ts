/** The v2 API of this agent: over its own member, or passed on to who has one (etcd.md 14). */
import type { FastifyInstance } from "fastify";
import { hex, MemberId } from "../base/ids.ts";
import type { Clock, Logger } from "../base/ports.ts";
import { HttpRelay } from "../host/http-relay.ts";
import type { Dialing } from "../host/tls/dialing.ts";
import { rawRoute } from "../store/api/ops/go-text.ts";
import { Keys } from "../store/api/v2/keys.ts";
import { KeysStatistics } from "../store/api/v2/keys-statistics.ts";
import { v2Plugin } from "../store/api/v2/plugin.ts";
import { certificateRequired, type UncertifiedRelay } from "../store/client/uncertified-relay.ts";
import { statsOf } from "../store/server/kv/v2-stats.ts";
import type { Server } from "../store/server/server-types.ts";
import { relayedHeader } from "../store/state/kv.ts";
import { certificateUserOf } from "./certificate-user.ts";
import type { AgentConfig } from "./config/config.ts";

export interface V2OfAgent {
  /** Ends requests that wait; before the port closes. */
  close(): void;
}

export interface V2Modules {
  readonly server: Server | null;
  /** How to reach the servers of an agent that is none. */
  readonly servers: Dialing;
  readonly uncertified: UncertifiedRelay | null;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Registers the routes, if the API is on. */
export async function openV2(
  http: FastifyInstance,
  config: AgentConfig,
  modules: V2Modules,
): Promise<V2OfAgent> {
  if (!config.v2) return { close: () => {} };
  const { server, servers, uncertified, logger } = modules;
  if (server !== null) return serveV2(http, config, { ...modules, server });
  const endpoints = config.store.type === "member" ? [] : config.store.endpoints;
  return relayV2(http, { endpoints }, { tls: uncertified?.tls ?? servers, uncertified, logger });
}

async function serveV2(
  http: FastifyInstance,
  config: AgentConfig,
  modules: V2Modules & { readonly server: Server },
): Promise<V2OfAgent> {
  const { server } = modules;
  const clusterId = hex(server.identity.clusterId);
  const statistics = new KeysStatistics();
  const keys = new Keys({ ...modules, v2: server.v2, callers: server.v2Callers, statistics });
  const certificateUser = certificateUserOf(config.tls);
  const stats = statsOf(config.name, { server, keys, statistics, clock: modules.clock });
  const plugin = {
    ...{ keys, certificateUser, stats },
    ...{ kv: server.kv, admin: server.admin, callers: server.v2Callers },
    leader: () => server.shell.leader,
    isRemoved: (id: bigint) => server.store.members.isRemoved(MemberId(id)),
  };
  await http.register(v2Plugin({ clusterId }, plugin));
  return keys;
}

/** For an agent whose store is elsewhere: all of /v2 is answered there. Returns what has to be closed before the port. */
export function relayV2(
  http: FastifyInstance,
  options: { readonly endpoints: readonly string[] },
  modules: { readonly tls: Dialing; readonly uncertified?: UncertifiedRelay | null; readonly logger: Logger },
): HttpRelay {
  // So that the server does not take every client for the one that this agent's certificate names.
  const relay = new HttpRelay({ ...options, headers: { [relayedHeader]: "true" } }, modules);
  rawRoute(http, "/v2/*", async (request, reply) => {
    if (await modules.uncertified?.isRejected()) {
      await reply.code(403).send({ message: certificateRequired });
      return;
    }
    reply.hijack();
    relay.relay(request.raw, reply.raw);
  });
  return relay;
}
