import type { FastifyInstance } from "fastify";
import type { Clock, Logger } from "../base/ports.ts";
import type { TurnBudget } from "../base/turn-budget.ts";
import { Access } from "../store/api/gateway/access.ts";
import { Gateway } from "../store/api/gateway/gateway.ts";
import { accessPlugin, gatewayPlugin } from "../store/api/gateway/plugin.ts";
import type { GrpcMethods, GrpcObserver } from "../store/api/transport/grpc-method.ts";
import { type AgentConfig, receiveLimit } from "./config/config.ts";

/** Who may use the HTTP side. The names under which the other agents know this one are its own, whatever the whitelist says. */
export function accessOf({
  gateway,
  advertiseClientUrls,
}: Pick<AgentConfig, "gateway" | "advertiseClientUrls">): Access {
  const { cors, hostWhitelist } = gateway;
  const own = advertiseClientUrls.map((url) => new URL(url).hostname.replace(/^\[|\]$/g, ""));
  return new Access({ cors, hostWhitelist: hostWhitelist.length > 0 ? [...hostWhitelist, ...own] : [] });
}

/** Registers access rules and gateway; must come before the other plugins. Gives what has to be closed before the port. */
export async function registerGateway(
  http: FastifyInstance,
  config: Pick<AgentConfig, "gateway" | "store" | "adminSocket">,
  modules: {
    methods: GrpcMethods;
    access: Access;
    observer: GrpcObserver;
    clock: Clock;
    turn?: TurnBudget;
    logger: Logger;
  },
): Promise<Gateway | undefined> {
  const { methods, access, ...rest } = modules;
  await http.register(accessPlugin(access));
  if (!config.gateway.enabled) return undefined;
  const { store } = config;
  const limits = store.type === "member" ? { txnOperationsMax: store.server.limits.txnOperationsMax } : {};
  const gateway = new Gateway(
    { methods, ...receiveLimit(config), ...limits, knowsUsers: Boolean(config.adminSocket) },
    rest,
  );
  await http.register(gatewayPlugin(gateway, access));
  return gateway;
}
