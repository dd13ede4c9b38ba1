/** Connects images to the rest of the agent. Their code is loaded when a request, a replica or a stored image needs it. */

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import type { FastifyRequest } from "fastify";
import { ConcurrencyLimit } from "../../../base/concurrency-limit.ts";
import { AgentError } from "../../../base/errors.ts";
import { ExtensionPoint } from "../../../base/extension-point.ts";
import { jsonOrNull } from "../../../base/json.ts";
import { lazy } from "../../../base/lazy.ts";
import { SharedRun } from "../../../base/shared-run.ts";
import { conflict, unavailable } from "../../../cluster/records/core/service-error.ts";
import { Commands } from "../../../host/command/commands.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import type { ImageLookup } from "../../deploy/services/core/image-choice.ts";
import type { DeployExtensions } from "../../deploy/services/open.ts";
import type { Version } from "../../rollout/controller/core/records.ts";
import type { HostBuild, LocalBuild } from "../../spec/model/image.ts";
import type { LocalBuilds } from "../driver/host/builds.ts";
import { hostArchitecture } from "../driver/host/offer.ts";
import type { AppsContext } from "../runtime/open.ts";
import { hostImageRoutes, hostImageUploadRoutes } from "./api/host-routes.ts";
import { distributionRoutes, imageRoutes } from "./api/routes.ts";
import type { FetchTool, Tool } from "./core/tools.ts";
import type { ImageServer, Images, ServerModules } from "./shell/images.ts";
import type { Peer } from "./shell/peers.ts";
import { imageQueriesMax } from "./shell/ports.ts";
import type { FindBackup } from "./shell/restores.ts";

type Context = AppsContext & DeployExtensions & Pick<ServerModules, "secrets">;

export interface OpenImages {
  /** Rejects with ServiceError on a worker. */
  readonly backUp: ImageServer["copies"]["backUp"];
  readonly findBackup: ExtensionPoint<FindBackup>;
  /** `chosenImages` lists the images that an operator has chosen for the tool. Hosts may fetch no other. */
  addTool(tool: Tool, chosenImages: () => readonly string[]): FetchTool;
  problems(): string[];
}

export function openImages(context: Context): { images: OpenImages } {
  const { units, security, secrets, services } = context;
  const directory = resolve(context.config.dataDir, "images");
  const tools = new Map<Tool, () => readonly string[]>();
  const findBackup = new ExtensionPoint<FindBackup>();
  const serverModules: ServerModules = {
    secrets,
    services,
    findBackup: (digest) => findBackup.get()(digest),
    chosenImages: (tool) => tools.get(tool)?.() ?? [],
  };
  const keepsImages = context.server !== null && !security?.isWitness;
  let loaded: Images | undefined;
  const images = lazy(async () => {
    loaded = await load(directory, context, serverModules);
    return loaded;
  });
  const server = async (): Promise<ImageServer> => {
    if (keepsImages) return (await images()).server!;
    if (context.server)
      throw unavailable("this host is a witness, which stores no images; run the command on another server");
    throw conflict("this host is not a server; run the command on one, or pass --credentials or --endpoint");
  };
  if (existsSync(directory)) void images();
  // Every server keeps copies, and any may have to pin a version.
  if (keepsImages)
    units.view.onChange(({ records }) => {
      if (
        !images.opened &&
        [...records].some((key) => mentionsImage(key, units.view.registry.records.get(key)?.value))
      )
        void images();
    });
  // A witness cannot tell which images would be lost, so `server` refuses.
  const lossProblem = async (host: string): Promise<string | null> =>
    images.opened || !keepsImages ? (await server()).commands.removalProblem(host) : null;
  security?.onRemoval?.(lossProblem);
  security?.onRoleChange?.(async ({ host, role, isForced }) =>
    role === "worker" && !isForced ? lossProblem(host.name) : null,
  );
  const workerOf = async (request: FastifyRequest): Promise<string | null> => {
    if (security?.roleOf(request) !== "worker") return null;
    // No replica is assigned to an empty ID.
    return (await security.machineOf(request)) ?? "";
  };
  let localBuilds: LocalBuilds | undefined;
  const findBuild = async (image: string): Promise<LocalBuild | null> => {
    const { LocalBuilds } = await import("../driver/host/builds.ts");
    localBuilds ??= new LocalBuilds(new Commands());
    return localBuilds.find(image);
  };
  const buildsOf = async (image: string): Promise<HostBuild[]> => {
    const { buildsOnHosts } = await import("./shell/host-builds.ts");
    const { Peers } = await import("./shell/peers.ts");
    return buildsOnHosts(image, await listHosts(context), new Peers(context.storePass));
  };
  context.serve(
    serveRoutes(imageRoutes, { server }),
    ...(context.server ? [serveRoutes(distributionRoutes, { server })] : []),
    ...[hostImageRoutes, hostImageUploadRoutes].map((group) =>
      serveRoutes(group, { images, server, workerOf, findBuild }),
    ),
  );
  context.runtime.images.provide(async () => (await images()).puller);
  context.toolImages.provide(() => [...tools.values()].flatMap((chosenImages) => chosenImages()));
  const hostQueries = new ConcurrencyLimit(imageQueriesMax);
  context.imageLookup.provide(async (image, pull, isDryRun, access) => {
    // A name that only a host's own podman has needs no registry client.
    const lookup: ImageLookup =
      !images.opened && image.startsWith("localhost/")
        ? { type: "hosts", problem: null }
        : await (await server()).resolver.lookUp(image, pull, isDryRun, access);
    return lookup.type === "hosts"
      ? { ...lookup, builds: await hostQueries.run(() => buildsOf(image)) }
      : lookup;
  });
  return {
    images: {
      findBackup,
      addTool(tool, chosenImages) {
        tools.set(tool, chosenImages);
        return async (image, signal, tryOut) => (await images()).tools.fetch(tool, image, signal, tryOut);
      },
      problems: () => loaded?.server?.copies.problems() ?? [],
      backUp: async (wanted, save) =>
        wanted.length > 0 ? (await server()).copies.backUp(wanted, save) : undefined,
    },
  };
}

function mentionsImage(key: string, value: string | undefined): boolean {
  if (!key.startsWith("versions/")) return /^images\/(tags|tools)\//.test(key);
  const { spec, image, builds }: Partial<Version> = jsonOrNull(value) ?? {};
  const name = spec?.container?.image;
  return Boolean(image ?? builds?.[0]) || (typeof name === "string" && !name.startsWith("localhost/"));
}

async function load(directory: string, context: Context, serverModules: ServerModules): Promise<Images> {
  const { startImages } = await import("./shell/images.ts");
  const { ContentStore } = await import("./shell/content-store.ts");
  const { HostSettings } = await import("./shell/host-settings.ts");
  const { ImageRecords } = await import("./shell/image-records.ts");
  const { Peers } = await import("./shell/peers.ts");
  const { machineId, kv, units, clock, scope } = context;
  const { name } = context.config;
  let known: readonly Peer[] = [];
  const listing = new SharedRun(async () => {
    known = await listHosts(context).catch((error: unknown) =>
      error instanceof AgentError ? known : Promise.reject(error),
    );
    return known;
  });
  const host = {
    name,
    machineId,
    clock,
    architecture: hostArchitecture,
    signal: scope.signal,
    store: new ContentStore({ directory, host: name }, clock),
    records: new ImageRecords({ kv, view: units.view, clock }),
    settings: new HostSettings(),
    peers: new Peers(context.storePass),
    hosts: () => listing.run(),
    joinedCount: async () =>
      (await context.security?.hostAddresses())?.filter(({ isWitness }) => !isWitness).length ?? 0,
    leader: () => context.leader.leader(),
    commands: new Commands(),
    imageChecker: context.runtime.imageChecker,
    logger: context.logger.child({ module: "images" }),
  };
  return startImages(host, context.server && !context.security?.isWitness ? serverModules : null);
}

/** On a secured cluster, the leader has replaced the address and the role in each report with those of the host's record. */
async function listHosts({ units, security, tls }: Context): Promise<Peer[]> {
  const [machines, addresses] = await Promise.all([
    units.machines({ withLost: true }),
    security?.hostAddresses(),
  ]);
  return machines.map(({ id, name, clientUrl, memberId, condition, offer }) => ({
    ...{ id, name, url: clientUrl ?? "", isServer: Boolean(memberId) },
    tls: addresses?.find(({ machineId }) => machineId === id)?.tls ?? tls,
    isLive: condition === "live" && clientUrl !== undefined,
    features: offer?.features ?? null,
  }));
}
