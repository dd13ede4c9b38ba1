/** The routes on which hosts exchange image content. See docs/internals/format-images.md. */
import type { Readable } from "node:stream";
import type { FastifyReply, FastifyRequest } from "fastify";
import { admins, hosts, unlessFromHost } from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import { empty, undescribed } from "../../../../host/routes/schema/schema.ts";
import { isDigest, type LocalBuild } from "../../../spec/model/image.ts";
import { ImageError } from "../core/errors.ts";
import { tools } from "../core/tools.ts";
import type { Content } from "../shell/cache.ts";
import type { Images } from "../shell/images.ts";
import { imageErrors, type ServerRouteModules } from "./routes.ts";

interface Modules extends ServerRouteModules {
  readonly images: () => Promise<Images>;
  readonly findBuild: (image: string) => Promise<LocalBuild | null>;
  /** The machine ID of the calling host if it is a worker of a secured cluster. */
  readonly workerOf: (request: FastifyRequest) => Promise<string | null>;
}

const route = routesWith<Modules>();
const fromServer = {
  internal: true,
  roles: admins,
  onWorker: "server",
  permission: "agent",
  audit: unlessFromHost,
} as const;

function checkedDigest(digest: unknown): string {
  if (isDigest(digest)) return digest;
  throw new ImageError("images.invalid", "invalid SHA-256 digest");
}

function countOf(text: unknown): number {
  if (/^\d{1,15}$/.test(`${text ?? 0}`)) return Number(text ?? 0);
  throw new ImageError("images.invalid", "a parameter is not a whole number");
}

async function send(content: Content, offsetText: unknown, reply: FastifyReply): Promise<FastifyReply> {
  const { sendContent, whileOpen } = await import("../shell/transfer.ts");
  const offset = countOf(offsetText);
  if (offset > content.size) throw new ImageError("images.invalid", "the offset is beyond the end");
  await sendContent(reply.raw, { size: content.size, offset }, content.read(offset, whileOpen(reply.raw)));
  return reply.hijack();
}

export const hostImageRoutes = {
  tag: "Images",
  ...imageErrors,
  routes: [
    route("POST /argosy/v1/host-images/:operation", {
      summary: "Inspect or clean up one host's images",
      ...fromServer,
      parsedByHandler: true,
      response: undescribed<{ result: unknown }>(),
      async handle({ params: { operation }, body }, { images, findBuild }) {
        const argument = (body as { argument?: unknown } | null)?.argument ?? {};
        // A host that runs only its own images needs none of the other code.
        if (operation === "build")
          return { result: typeof argument === "string" ? await findBuild(argument) : null };
        const { operations } = await images();
        const method =
          operation !== "constructor" &&
          Object.getOwnPropertyDescriptor(Object.getPrototypeOf(operations), operation)?.value;
        if (!method) throw new ImageError("images.invalid", "unknown operation; upgrade this host");
        return { result: await method.call(operations, argument) };
      },
    }),
    route("GET /argosy/v1/host-images/content/:digest", {
      summary: "Get a layer or manifest that this host stores",
      ...fromServer,
      response: undescribed<unknown>(),
      async handle({ params, query }, { images }, reply) {
        const digest = checkedDigest(params.digest);
        const { store } = (await images()).host;
        const size = await store.sizeOf(digest);
        if (size === null) throw new ImageError("images.missing", `${store.host} no longer has a layer`);
        return send({ size, read: (offset) => store.read(digest, offset) }, query.offset, reply);
      },
    }),
    route("POST /argosy/v1/tool-images", {
      summary: "Look up the image of HAProxy or restic for the calling host",
      internal: true,
      roles: hosts,
      permission: "agent",
      audit: unlessFromHost,
      parsedByHandler: true,
      response: undescribed<{ result: number }>(),
      async handle({ body }, { server }) {
        const given = (body ?? {}) as Record<string, unknown>;
        const tool = tools.find((each) => each === given.tool);
        if (!tool || typeof given.name !== "string")
          throw new ImageError("images.invalid", "expected a tool and the name of its image");
        return { result: await (await server()).pinTool(tool, given.name) };
      },
    }),
    route("GET /argosy/v1/image-parts/:digest", {
      summary: "Get a part of the image of a replica on the calling host",
      internal: true,
      roles: hosts,
      permission: "agent",
      response: undescribed<unknown>(),
      async handle(request, { images, server, workerOf }, reply) {
        const { service, version, manifest, revision, relayed, offset } = request.query;
        const part = {
          ...{
            service: `${service}`,
            version: countOf(version),
            digest: checkedDigest(request.params.digest),
          },
          manifest: manifest === undefined ? undefined : checkedDigest(manifest),
        };
        const [{ cache }, machine] = [await server(), await workerOf(request)];
        await (await images()).host.records.reached(countOf(revision));
        return send(
          await cache.part(part, { machine, isRelayed: machine === null && relayed !== undefined }),
          offset,
          reply,
        );
      },
    }),
  ],
} satisfies RouteGroup<Modules>;

export const hostImageUploadRoutes = {
  tag: "Images",
  ...imageErrors,
  hasStreamBodies: true,
  routes: [
    route("PUT /argosy/v1/host-images/content/:digest", {
      summary: "Store a copy of a layer or manifest on this host",
      ...fromServer,
      response: empty,
      async handle({ params, body }, { images }) {
        await (await images()).host.store
          .add(checkedDigest(params.digest), (body as Readable | undefined) ?? [])
          .catch((error: unknown) => {
            throw error instanceof ImageError
              ? error
              : new ImageError("images.invalid", "the upload is incomplete");
          });
        return {};
      },
    }),
  ],
} satisfies RouteGroup<Modules>;
