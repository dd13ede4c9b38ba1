/** Connects images to the rest of the agent. Their code is loaded when a request, a replica or a stored image needs it. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import type { FastifyPluginAsync, FastifyRequest } from "fastify";
import { serveRoutes } from "../../api/serve-routes.ts";
import { hostImageRoutes, hostImageUploadRoutes } from "./api/host-routes.ts";
import { distributionRoutes, imageRoutes } from "./api/routes.ts";
import type { ImageServer, Images, ServerModules } from "./shell/images.ts";
import type { Peer, Peers } from "./shell/peers.ts";
import type { LocalBuilds } from "../replicas/host/builds.ts";
import { hostArchitecture } from "../replicas/host/offer.ts";
import type { ImageLookup } from "../services/core/image-choice.ts";
import { ServiceError } from "../spec/errors.ts";
import type { HostBuild, LocalBuild } from "../spec/image.ts";
import { AgentError } from "../../base/errors.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import type { Scope } from "../../base/scope.ts";
import { SharedRun } from "../../base/shared-run.ts";
import { Commands } from "../../host/command/commands.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import type { Server } from "../../server/server-types.ts";
import type { KvClient } from "../../store/kv.ts";
import type { Security } from "../../trust/security.ts";
import type { LeaderLocator, PassHolder } from "../../units/shell/ports.ts";
import type { UnitsModule } from "../../units/shell/units.ts";

interface ImagesModules extends ServerModules {
  readonly kv: KvClient;
  readonly server: Server | null;
  readonly units: UnitsModule;
  readonly security: Security | null;
  readonly leader: LeaderLocator;
  /** The token from the store, because workers cannot verify the token of a server. */
  readonly pass: PassHolder;
  readonly tls: Dialing;
  readonly scope: Scope;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Identity {
  readonly name: string;
  readonly machineId: string;
  readonly dataDir: string;
}

export interface ImagesOfAgent {
  readonly images: () => Promise<Images>;
  /** These two reject with ServiceError on a worker. */
  readonly lookUp: ImageServer["resolver"]["lookUp"];
  readonly backUp: ImageServer["copies"]["backUp"];
  /** For `agent status`. */
  problems(): Promise<string[]>;
  readonly routes: readonly FastifyPluginAsync[];
}

export function openImagesOfAgent(config: Identity, modules: ImagesModules): ImagesOfAgent {
  const { units, security } = modules;
  const directory = resolve(config.dataDir, "images");
  let loaded: Promise<Images> | null = null;
  const images = (): Promise<Images> => (loaded ??= load({ ...config, directory }, modules));
  const server = async (): Promise<ImageServer> => {
    if (modules.server) return (await images()).server!;
    throw new ServiceError(
      "services.conflict",
      "this host is not a server; run the command on one, or pass --credentials or --endpoint",
    );
  };
  if (existsSync(directory)) void images();
  // Every server keeps copies, and any may have to pin a version.
  if (modules.server)
    units.view.onChange(({ records }) => {
      if (
        !loaded &&
        [...records].some((key) => mentionsImage(key, units.view.registry.records.get(key)?.value))
      )
        void images();
    });
  security?.onRemoval?.(async (host) => loaded && (await server()).commands.removalProblem(host));
  const workerOf = async (request: FastifyRequest): Promise<string | null> => {
    if (security?.roleOf(request) !== "worker") return null;
    // No replica is assigned to an empty ID.
    return (await security.machineOf(request)) ?? "";
  };
  let localBuilds: LocalBuilds | undefined;
  const findBuild = async (image: string): Promise<LocalBuild | null> => {
    const { LocalBuilds } = await import("../replicas/host/builds.ts");
    localBuilds ??= new LocalBuilds(new Commands());
    return localBuilds.find(image);
  };
  let peers: Peers | undefined;
  const buildsOf = async (image: string): Promise<HostBuild[]> => {
    const { buildsOnHosts } = await import("./shell/host-builds.ts");
    const { Peers } = await import("./shell/peers.ts");
    peers ??= new Peers(modules.pass);
    return buildsOnHosts(image, await listHosts(modules), peers);
  };
  const routes = [
    serveRoutes(imageRoutes, { server }),
    ...(modules.server ? [serveRoutes(distributionRoutes, { server })] : []),
    ...[hostImageRoutes, hostImageUploadRoutes].map((group) =>
      serveRoutes(group, { images, server, workerOf, findBuild }),
    ),
  ];
  return {
    images,
    routes,
    problems: async () => (await loaded)?.server?.copies.problems() ?? [],
    async lookUp(image, pull, isDryRun) {
      // A name that only a host's own podman has needs no registry client.
      const lookup: ImageLookup =
        !loaded && image.startsWith("localhost/")
          ? { type: "hosts", problem: null }
          : await (await server()).resolver.lookUp(image, pull, isDryRun);
      return lookup.type === "hosts" ? { ...lookup, builds: await buildsOf(image) } : lookup;
    },
    backUp: async (wanted, save) =>
      wanted.length > 0 ? (await server()).copies.backUp(wanted, save) : undefined,
  };
}

function mentionsImage(key: string, value = ""): boolean {
  return (
    /^images\/(tags|tools)\//.test(key) ||
    (key.startsWith("versions/") && /"container":\{"image":"(?!localhost\/)|"digest"/.test(value))
  );
}

async function load(
  { name, machineId, directory }: Identity & { readonly directory: string },
  modules: ImagesModules,
): Promise<Images> {
  const { openImages } = await import("./shell/images.ts");
  const { ContentStore } = await import("./shell/content-store.ts");
  const { HostSettings } = await import("./shell/host-settings.ts");
  const { ImageRecords } = await import("./shell/image-records.ts");
  const { Peers } = await import("./shell/peers.ts");
  const { kv, units, clock, scope } = modules;
  let known: readonly Peer[] = [];
  const listing = new SharedRun(async () => {
    known = await listHosts(modules).catch((error: unknown) =>
      error instanceof AgentError ? known : Promise.reject(error),
    );
    return known;
  });
  const host = {
    ...{ name, machineId, clock, architecture: hostArchitecture, signal: scope.signal },
    store: new ContentStore({ directory, host: name }, clock),
    records: new ImageRecords({ kv, view: units.view }),
    settings: new HostSettings(),
    peers: new Peers(modules.pass),
    hosts: () => listing.run(),
    joinedCount: async () => (await modules.security?.hostAddresses())?.length ?? 0,
    leader: () => modules.leader.leader(),
    commands: new Commands(),
    logger: modules.logger.child({ module: "images" }),
  };
  return openImages(host, modules.server && modules);
}

/** On a secured cluster, the leader has replaced the address and the role in each report with those of the host's record. */
async function listHosts({ units, security, tls }: ImagesModules): Promise<Peer[]> {
  const [machines, addresses] = await Promise.all([
    units.machines({ withLost: true }),
    security?.hostAddresses(),
  ]);
  return machines.map(({ id, name, clientUrl, memberId, condition, offer }) => ({
    ...{ id, name, url: clientUrl ?? "", isServer: Boolean(memberId) },
    tls: addresses?.find(({ machineId }) => machineId === id)?.tls ?? tls,
    isLive: condition === "live" && clientUrl !== undefined,
    features: offer?.features ?? (clientUrl === undefined ? [] : null),
  }));
}
