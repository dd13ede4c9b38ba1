/** What an operator asks of hosts, beyond fleet's API: under /argosy/v1. */
import type { FastifyPluginAsync } from "fastify";
import type { HostsService } from "../core/service.ts";
import { replyError, replyThrown } from "./errors.ts";

/** A caller who waits for a host to leave hears after so long that it is not through yet, and asks again. */
const waitMs = 5_000;

/** Register without a prefix. */
export function hostsApi(modules: { readonly hosts: HostsService }): FastifyPluginAsync {
  const { hosts } = modules;
  return async (root) => {
    await root.register(
      async (api) => {
        api.setErrorHandler((error, _request, reply) => replyThrown(reply, error));
        api.post<{ Querystring: { keepRunning?: string } }>("/leave", async ({ query }) => {
          const leaving = hosts.leave({ keepsRunning: query.keepRunning !== undefined });
          const late = Promise.withResolvers<boolean>();
          const timer = setTimeout(() => late.resolve(false), waitMs);
          try {
            return { left: await Promise.race([leaving.then(() => true), late.promise]) };
          } finally {
            clearTimeout(timer);
          }
        });
        api.delete("/machines/:id", async (request, reply) => {
          const { id } = request.params as { id: string };
          const units = await hosts.forgetMachine(id);
          if (units === null)
            return replyError(reply, 409, `machine ${id} is not gone; drain it or stop its agent first`);
          return { units };
        });
      },
      { prefix: "/argosy/v1" },
    );
  };
}
