/** The routes of images and registry logins. */
import type { Readable } from "node:stream";
import type { FastifyReply, FastifyRequest } from "fastify";
import { grantOf } from "../../../../host/connections/connection-user.ts";
import {
  admins,
  deployers,
  type Grant,
  operators,
  projectViewers,
  readsUnits,
  viewers,
} from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import {
  choice,
  flag,
  integer,
  list,
  object,
  optional,
  text,
  time,
  undescribed,
  view,
  where,
} from "../../../../host/routes/schema/schema.ts";
import { serviceErrors, withoutBody } from "../../../rollout/controller/api/errors.ts";
import { closed, host, name as service } from "../../../rollout/controller/api/schemas.ts";
import { assertProject, hasProject, projectOfImage, projectOfRepository } from "../../../spec/model/grant.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { ImageError, statusOfImageError } from "../core/errors.ts";
import { type RefreshedTool, tools } from "../core/tools.ts";
import type { ImageList, ImageView, LoginView, PruneResult } from "../core/views.ts";
import type { ImageServer } from "../shell/images.ts";

export interface ServerRouteModules {
  /** Loads the code at the first request. Rejects on a worker. */
  readonly server: () => Promise<ImageServer>;
}

const route = routesWith<ServerRouteModules>();
const problems = list(text("h3 is left out: it is down"));
const registry = text("ghcr.io");
const tag = text("shop:latest");
const login = { registry, username: text("ci"), updatedAt: time };

export const imageErrors = {
  ...serviceErrors,
  onError(reply: FastifyReply, error: unknown): FastifyReply {
    if (!(error instanceof ImageError)) return serviceErrors.onError(reply, error);
    const { code } = error.detail;
    return reply.code(statusOfImageError[code]).send({ error: { code, message: error.message } });
  },
};

/** A deployer sees the images that were pushed to its projects. */
function listFor(grant: Grant | undefined, all: ImageList): ImageList {
  if (!grant) return all;
  const isOwn = (name: string): boolean => hasProject(grant, projectOf(name));
  const images = all.images.map((image) => ({
    ...image,
    names: image.names.filter((name) => hasProject(grant, projectOfImage(name))),
    services: image.services.filter(isOwn),
    running: image.running.filter(isOwn),
  }));
  return { images: images.filter(({ names }) => names.length > 0), problems: [] };
}

export const imageRoutes = {
  tag: "Images",
  ...imageErrors,
  onError: (reply, error) =>
    imageErrors.onError(reply, withoutBody(error, "a JSON object of at most 32 KiB")),
  routes: [
    route("GET /argosy/v1/images", {
      summary: "List the images of kept versions, and the pushed images",
      roles: projectViewers,
      permission: readsUnits,
      dashboard: {},
      response: view<ImageList>("ImageList", {
        images: list(
          view<ImageView>("Image", {
            digest: text(`sha256:${"5f".repeat(32)}`),
            source: choice("registry", "pushed"),
            names: list(tag),
            size: integer(48_000_000, "Bytes of one architecture's layers"),
            hosts: list(host, "The hosts whose podman has it"),
            copies: list(host, "The hosts that store all its layers"),
            services: list(service, "The services with a kept version that uses it"),
            running: list(service, "Those that run it"),
            tools: list(service, "haproxy or restic, if hosts run it in place of that program"),
          }),
        ),
        problems,
      }),
      handle: async (request, { server }) =>
        listFor(grantOf(request), await (await server()).commands.list()),
    }),
    route("DELETE /argosy/v1/images/:name", {
      summary: "Remove a pushed tag",
      description: "Versions that use the image keep it.",
      roles: deployers,
      response: object({ name: tag }),
      errors: { 404: "Not found" },
      event: (_request, { name }) => ({
        project: projectOfRepository(name),
        message: `image ${name} removed`,
      }),
      async handle(request, { server }) {
        const { name } = request.params;
        assertProject(grantOf(request), projectOfImage(name), `the image ${name}`);
        return (await server()).commands.remove(name);
      },
    }),
    route("POST /argosy/v1/images/prune", {
      summary: "Remove unused images from all hosts",
      roles: operators,
      bodyLimit: 32 * 1024,
      body: closed(
        { all: optional(flag(false, "Also remove the pushed tags that no kept version uses")) },
        { all: false },
      ),
      response: view<PruneResult>("PruneResult", {
        tags: list(tag),
        hosts: list(
          object({
            host,
            images: integer(2, "Removed from podman"),
            bytes: integer(48_000_000, "Of stored layers"),
          }),
        ),
        problems,
      }),
      event: () => "unused images removed",
      handle: async ({ body }, { server }) => (await server()).commands.prune(body.all === true),
    }),
    route("POST /argosy/v1/tool-images/refresh", {
      summary: "Look up the image of HAProxy or restic again, and have the hosts change to it",
      roles: admins,
      bodyLimit: 32 * 1024,
      body: closed({ tool: choice(...tools) }, { tool: "restic" }),
      response: object({
        images: list(
          view<RefreshedTool>("RefreshedTool", {
            tool: choice(...tools),
            image: text("docker.io/library/haproxy:3.2"),
            digest: text(`sha256:${"0".repeat(64)}`),
            refreshedAt: integer(
              1_800_000_000_000,
              "In milliseconds since 1970. Each proxy reports it once it has tried the image.",
            ),
          }),
        ),
      }),
      event: () => "images of HAProxy or restic refreshed",
      handle: async ({ body }, { server }) => ({ images: await (await server()).refreshTool(body.tool) }),
    }),
    route("GET /argosy/v1/registries", {
      summary: "List the registry logins, without their passwords",
      roles: viewers,
      response: object({ registries: list(view<LoginView>("RegistryLogin", login)) }),
      handle: async (_request, { server }) => ({ registries: await (await server()).commands.logins() }),
    }),
    route("PUT /argosy/v1/registries/:registry", {
      summary: "Check a login with the registry, and store it",
      roles: operators,
      bodyLimit: 32 * 1024,
      body: closed(
        {
          username: where(text("ci"), {
            pattern: "^[^:\\x00-\\x1f]{1,256}$",
            "x-error": 'the user name must have 1 to 256 characters, and no ":"',
          }),
          password: where(text("s3cret"), {
            minLength: 1,
            maxLength: 8192,
            "x-error": "the password must have 1 to 8192 characters",
          }),
        },
        { username: "ci", password: "s3cret" },
      ),
      response: object({ ...login, checked: flag(true, "False if the registry did not ask for a login") }),
      event: ({ params }) => `login for ${params.registry} stored`,
      handle: async ({ params, body }, { server }) => (await server()).commands.login(params.registry, body),
    }),
    route("DELETE /argosy/v1/registries/:registry", {
      summary: "Delete a registry login",
      roles: operators,
      response: object({ registry }),
      errors: { 404: "Not found" },
      event: ({ params }) => `login for ${params.registry} deleted`,
      handle: async ({ params }, { server }) => (await server()).commands.logout(params.registry),
    }),
  ],
} satisfies RouteGroup<ServerRouteModules>;

/** Images may hold private code, so a viewer cannot read them. */
const distribution = {
  roles: deployers,
  response: undescribed<unknown>(),
  description: "The OCI distribution protocol, for repositories below `argosy/`. Only on servers.",
  async handle(
    { raw, body }: FastifyRequest,
    { server }: ServerRouteModules,
    reply: FastifyReply,
  ): Promise<FastifyReply> {
    const { distribution, pushesWithin } = await server();
    const grant = grantOf(reply.request);
    await (grant ? distribution.to(pushesWithin(grant)) : distribution).serve({
      request: raw,
      body: (body as Readable | undefined) ?? [],
      response: reply.raw,
    });
    return reply.hijack();
  },
};

/** Clients such as podman send chunks without a content type. */
const anyBody = () => ({
  onRequest: async ({ raw }: FastifyRequest): Promise<void> => {
    raw.headers["content-type"] = "application/octet-stream";
  },
});
const writing = { ...distribution, options: anyBody, event: null };
const unaudited = { ...writing, audit: () => false };

export const distributionRoutes = {
  tag: "Images",
  ...imageErrors,
  hasStreamBodies: true,
  routes: [
    route("GET /v2/", { ...distribution, summary: "Check for the OCI distribution API" }),
    route("GET /v2/argosy/*", {
      ...distribution,
      summary: "Get a manifest, a blob, the tags or the state of an upload",
    }),
    route("POST /v2/argosy/*", { ...unaudited, summary: "Start an upload" }),
    route("PATCH /v2/argosy/*", { ...unaudited, summary: "Upload a chunk" }),
    route("PUT /v2/argosy/*", { ...writing, summary: "Finish an upload, or push a manifest" }),
    route("DELETE /v2/argosy/*", { ...unaudited, summary: "Cancel an upload" }),
  ],
} satisfies RouteGroup<ServerRouteModules>;
