/** The JSON gateway of this agent: its flags, and what of it goes into the client port (etcd.md 12.7, 12.8). */
import type { FastifyInstance } from "fastify";
import { Access, type AccessOptions } from "../api/gateway/access.ts";
import { Gateway } from "../api/gateway/gateway.ts";
import { accessPlugin, gatewayPlugin } from "../api/gateway/plugin.ts";
import type { GrpcMethods, GrpcObserver } from "../api/transport/grpc-method.ts";
import type { Clock, Logger } from "../base/ports.ts";
import type { TurnBudget } from "../base/turn-budget.ts";
import { type AgentConfig, boolean, ConfigError, type RunFlags } from "../config/config.ts";
import { receiveLimit } from "../config/limits.ts";

export interface GatewayConfig extends AccessOptions {
  /** Whether /v3 is served at all. */
  readonly enabled: boolean;
}

/** Throws ConfigError. */
export function parseGateway(flags: RunFlags): GatewayConfig {
  return {
    enabled: boolean(flags, "enable-grpc-gateway", true),
    cors: origins(flags.cors),
    hostWhitelist: list("host-whitelist", flags["host-whitelist"]),
  };
}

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
  config: Pick<AgentConfig, "gateway" | "store">,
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
  const gateway = new Gateway({ methods, ...receiveLimit(config), ...limits }, rest);
  await http.register(gatewayPlugin(gateway, access));
  return gateway;
}

/** What a browser calls the place a page is from; anything else would never match. */
function origins(text: string | undefined): string[] {
  const given = list("cors", text);
  const wrong = given.find((origin) => origin !== "*" && !/^[a-z][a-z0-9+.-]*:\/\/[^/]+$/i.test(origin));
  if (wrong === undefined) return given;
  throw new ConfigError("cors", `"${wrong}" is not an origin such as https://example.com, or * for all`);
}

/** A comma list; absent is empty, which allows all. */
function list(flag: string, text: string | undefined): string[] {
  if (text === undefined) return [];
  const names = text.split(",").map((name) => name.trim());
  if (names.includes("")) throw new ConfigError(flag, `"${text}" has an empty name; give names with commas`);
  return names;
}
