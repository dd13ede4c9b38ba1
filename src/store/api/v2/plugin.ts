/** The v2 API as a fastify plugin (etcd.md 14). */
import type { FastifyPluginAsync, FastifyRequest } from "fastify";
import type { Caller } from "../../state/kv.ts";
import { type AuthRoutesModules, authRoutes } from "./auth/routes.ts";
import type { Callers } from "./keys.ts";
import { credentialsOf, type KeysRoutesModules, keysRoutes } from "./keys-routes.ts";
import { type MembersRoutesModules, membersRoutes } from "./members-routes.ts";
import { type Stats, statsRoutes } from "./stats-routes.ts";

export type V2PluginModules = KeysRoutesModules &
  Omit<AuthRoutesModules & MembersRoutesModules, "callerOf"> & {
    readonly callers: Callers;
    readonly stats: Stats;
  };

/** What a client may send to make a member, a user or a role. */
const bodyBytesMax = 1024 * 1024;

/** Register without a prefix. `clusterId` in hex. */
export function v2Plugin(
  options: { readonly clusterId: string },
  modules: V2PluginModules,
): FastifyPluginAsync {
  const callerOf = (request: FastifyRequest): Caller | Promise<Caller> =>
    modules.callers.identify(credentialsOf(request.raw, modules));
  return async (app) => {
    keysRoutes(app, options, modules);
    statsRoutes(app, modules.stats);
    await app.register(async (api) => {
      api.removeAllContentTypeParsers();
      // Content types are looked at where etcd does.
      api.addContentTypeParser(
        "*",
        { parseAs: "string", bodyLimit: bodyBytesMax },
        (_request, body, done) => {
          done(null, body);
        },
      );
      api.addHook("onRequest", (_request, reply, done) => {
        reply.header("x-etcd-cluster-id", options.clusterId);
        done();
      });
      authRoutes(api, { ...modules, callerOf });
      membersRoutes(api, { ...modules, callerOf });
    });
  };
}
