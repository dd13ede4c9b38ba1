/** The agent's own API, /argosy/v1: what the CLI needs beyond etcd's, fleet's and flannel's interfaces. */
import type { FastifyInstance, FastifyPluginAsync } from "fastify";
import { replyUnknownRoute, replyWithError } from "../api/argosy-errors.ts";
import { keyRotationRoutes } from "../network/api/key-rotation.ts";
import { type NetworkSource, networkRoutes } from "../network/api/network.ts";
import { type NetworkConfigOptions, networkConfigRoutes } from "../network/api/network-config.ts";
import { patience } from "../network/api/patience.ts";
import type { KvClient } from "../store/kv.ts";
import type { StatusSource } from "./status-document.ts";

export interface AgentApiModules {
  readonly kv: KvClient;
  readonly status: StatusSource;
  readonly network: NetworkSource;
}

/** The plugin; register it without a prefix. */
export function agentApi(options: NetworkConfigOptions, modules: AgentApiModules): FastifyPluginAsync {
  return async (root: FastifyInstance) => {
    await root.register(
      async (api) => {
        // The text is stored as it came, so it is read as text whatever the client calls it.
        api.removeAllContentTypeParsers();
        api.addContentTypeParser("*", { parseAs: "string" }, (_request, body, done) => done(null, body));
        api.setNotFoundHandler(replyUnknownRoute);

        api.get("/status", async (request, reply) => {
          try {
            return reply.send(await modules.status.status(patience(request)));
          } catch (error) {
            return replyWithError(reply, error);
          }
        });

        networkRoutes(api, modules.network);

        networkConfigRoutes(api, options, modules.kv);

        keyRotationRoutes(api, options, modules.kv);
      },
      { prefix: "/argosy/v1" },
    );
  };
}
