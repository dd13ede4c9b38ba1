/**
 * The overlay without the rest of an agent: no store of its own, no units, no client port. What the program flanneld runs. An operator
 * reaches it by a unix socket beside subnet.env, which speaks the agent's own API.
 */
import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import fastify, { type FastifyPluginAsync } from "fastify";
import { AgentError } from "../base/errors.ts";
import type { Clock, Logger } from "../base/ports.ts";
import { openInScope, type Scope } from "../base/scope.ts";
import { StatusGatherer } from "../cluster/status/gatherer.ts";
import { statusRoutes } from "../cluster/status/routes.ts";
import { assertListenable } from "../host/port-probe.ts";
import { serveRoutes, unknownRoutes } from "../host/routes/serve-routes.ts";
import { dialing } from "../host/tls/dialing.ts";
import { networkHealth } from "../network/api/network-health.ts";
import { networkRoutes } from "../network/api/routes.ts";
import { WriteOnceSubnetFile } from "../network/host/subnet-env-file.ts";
import { openCni } from "../network/shell/cni/open.ts";
import { openNetwork } from "../network/shell/open.ts";
import { NetworkOperator } from "../network/shell/operator.ts";
import type { ListenAddress } from "../store/api/listener.ts";
import type { Credentials } from "../store/client/login.ts";
import { RemoteKv } from "../store/client/remote-kv.ts";
import { machineIdOf } from "../store/server/identity.ts";
import type { KvClient } from "../store/state/kv.ts";
import type { Agent, AgentModules } from "./agent.ts";
import type { AgentConfig } from "./config/config.ts";
import { serveHttp } from "./ops.ts";
import type { StartAgent } from "./run-agent.ts";

export interface AloneOptions {
  /** Where /healthz and /readyz are served; null: nowhere. */
  readonly health: ListenAddress | null;
  /** Who this is to a store with users; null: nobody in particular. */
  readonly login: Credentials | null;
}

/** This host cannot carry an overlay, and there is nothing else to do. */
export class NoNetworkError extends AgentError<{ code: "network.impossible" }> {
  override readonly name = "NoNetworkError";
}

/** A request of the store, from here to the answer, at most. */
const requestTimeoutMs = 7000;
/** Of the health port, and of the operator's socket. */
const connectionsMax = 100;

/** For `runAgent`. Of the configuration it heeds store, TLS towards the store, network and data directory. */
export function networkAlone(options: AloneOptions): StartAgent {
  return async (config, modules) => {
    if (options.health) await assertListenable(options.health.flag ?? "", options.health);
    return openInScope((scope) => open(options, config, modules, scope));
  };
}

async function open(
  { health, login }: AloneOptions,
  config: AgentConfig,
  modules: AgentModules,
  scope: Scope,
): Promise<Agent> {
  const { logger, clock, random } = modules;
  const kv = openKv(config, login, modules, scope);
  const [place, ...others] = config.network.places;
  const subnetFile = new AwaitedFile(place.subnetFile);
  const options = { ...config.network, machineId: machineIdOf(config.dataDir) };
  // Several networks have a file each, and none that others would wait for.
  const openSubnetFile = (path: string): WriteOnceSubnetFile => new WriteOnceSubnetFile(path);
  const awaited = others.length === 0 ? { subnetFile } : { openSubnetFile };
  const network = await openNetwork(options, { ...modules, ...awaited, kv });
  scope.defer(() => network.close());
  // A network that begins has no problem yet.
  const { problem } = network.status();
  if (problem !== null) throw new NoNetworkError(problem, { code: "network.impossible" });

  const status = new StatusGatherer(
    { name: config.name, role: "worker" },
    { kv, server: null, units: null, network: () => network },
  );
  const operator = new NetworkOperator({ network: () => network, clock, random });
  const socket = { host: "", port: 0, path: join(config.dataDir, "argosy.sock") };
  await serve(socket, { logger, clock, scope }, [
    serveRoutes(statusRoutes, { status }),
    serveRoutes(networkRoutes, { kv, network: operator, networkPrefix: place.prefix }),
    unknownRoutes,
  ]);
  scope.defer(await openCni({ socket: config.cniSocket, subnetFile: place.subnetFile }, { clock, logger }));
  const isReady = (): boolean => subnetFile.isThere || others.length > 0;
  if (health) await serve(health, { logger, clock, scope }, [networkHealth(isReady)]);
  logger.info({ socket: socket.path }, "network started");
  return {
    kv,
    server: null,
    ready: others.length === 0 ? subnetFile.written : Promise.resolve(),
    clientAddresses: [],
    beforeStop: async () => {},
    reconfigure() {},
    status: () => status.status(scope.signal),
    close: () => scope.close(),
  };
}

function openKv(
  config: AgentConfig,
  login: Credentials | null,
  modules: AgentModules,
  scope: Scope,
): KvClient {
  const endpoints = config.store.type === "member" ? [] : config.store.endpoints;
  const tls = dialing(config.tls.servers, modules);
  const kv = new RemoteKv({ endpoints, requestTimeoutMs, tls, credentials: login ?? undefined }, modules);
  scope.defer(() => kv.close());
  return kv;
}

/** subnet.env, and when it was first written: from then on containers can be attached. */
class AwaitedFile extends WriteOnceSubnetFile {
  readonly #first = Promise.withResolvers<void>();
  readonly written: Promise<void> = this.#first.promise;
  isThere = false;

  override write(content: string): void {
    super.write(content);
    this.isThere = true;
    this.#first.resolve();
  }
}

async function serve(
  address: ListenAddress,
  { clock, logger, scope }: { clock: Clock; logger: Logger; scope: Scope },
  routes: readonly FastifyPluginAsync[],
): Promise<void> {
  // Only the health port listens on TCP. It takes no bodies, and anyone can reach it.
  const limits = address.path === undefined ? { bodyLimit: 1024 } : {};
  const app = fastify({ logger: false, forceCloseConnections: true, ...limits });
  for (const plugin of routes) await app.register(plugin);
  await app.ready();
  if (address.path !== undefined) {
    mkdirSync(dirname(address.path), { recursive: true, mode: 0o755 });
    // Takes away what a dead process left behind.
    await assertListenable("subnet-file", address);
  }
  const options = { listen: [address], connectionsMax, drainMs: 0 };
  scope.defer((await serveHttp(app, options, { tls: null, clock, logger })).close);
}
