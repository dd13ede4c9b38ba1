/** Puts together one host's part of the subsystem, and runs its periodic work. */
import { AgentError } from "../../../../base/errors.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import type { LeaderAccess } from "../../../deploy/services/shell/leader-access.ts";
import { knownImages } from "../core/records.ts";
import type { RefreshedTool, Tool } from "../core/tools.ts";
import { LocalImages } from "../host/local-images.ts";
import { HostOperations } from "../host/operations.ts";
import { Puller } from "../host/puller.ts";
import { ToolImages } from "../host/tool-images.ts";
import { ImageCache } from "./cache.ts";
import { ImageCommands } from "./commands.ts";
import { Copies } from "./copies.ts";
import { Distribution } from "./distribution.ts";
import { grantedPushes } from "./granted-pushes.ts";
import { type InternalSecrets, Logins } from "./logins.ts";
import type { ImageHost } from "./ports.ts";
import { Pushes } from "./pushes.ts";
import { RegistryClient } from "./registry-client.ts";
import { Resolver } from "./resolver.ts";
import { type FindBackup, Restores } from "./restores.ts";
import { type ChosenImages, pinTool, refreshTool } from "./tool-pins.ts";
import { Updates } from "./updates.ts";

export interface ServerModules {
  readonly secrets: InternalSecrets;
  readonly services: LeaderAccess;
  readonly findBackup: FindBackup;
  readonly chosenImages: ChosenImages;
}

export interface ImageServer {
  readonly cache: ImageCache;
  readonly resolver: Resolver;
  readonly commands: ImageCommands;
  readonly distribution: Distribution;
  readonly pushesWithin: ReturnType<typeof grantedPushes>;
  readonly copies: Copies;
  readonly updates: Updates;
  pinTool(tool: Tool, name: string): Promise<number>;
  refreshTool(tool: Tool): Promise<RefreshedTool[]>;
}

export interface Images {
  readonly host: ImageHost;
  readonly puller: Puller;
  readonly tools: ToolImages;
  readonly operations: HostOperations;
  /** Null on a worker. */
  readonly server: ImageServer | null;
}

/** Between two checks. The registry does not show that a host is down, or that this server has become the leader. */
const checkMs = { min: 3000, max: 15_000 } as const;
/** A replica's container outlives its version by the time that it takes to stop, so a cleanup is repeated at these intervals. */
const cleanupMs = [6000, 12_000, 60_000, 300_000];
/** After a failure, and to notice a missing file. */
const repairMs = { failed: 15_000, idle: 600_000 } as const;

export function startImages(host: ImageHost, modules: ServerModules | null): Images {
  const images = new LocalImages(host.commands, async () => (await host.imageChecker()).storage());
  const server = modules && openServer(host, modules);
  const operations = new HostOperations(host, images);
  let cleanups = 0;
  let cleaned = "";
  let usage = { revision: -1, text: "" };
  const usageOf = (): string => {
    const { registry, catalog } = host.records;
    if (usage.revision !== registry.revision)
      usage = { revision: registry.revision, text: JSON.stringify([...knownImages(catalog).values()]) };
    return usage.text;
  };
  keepRunning(
    host,
    async () => usageOf(),
    async (state) => {
      cleanups = state === cleaned ? Math.min(cleanups + 1, cleanupMs.length - 1) : 0;
      cleaned = state;
      await operations.prune({ isPeriodic: true });
      return cleanupMs[cleanups]!;
    },
  );
  if (server) {
    const state = async (): Promise<string> =>
      usageOf() === "[]"
        ? ""
        : usageOf() + (await host.hosts()).flatMap(({ id, isLive }) => (isLive ? id : []));
    keepRunning(host, state, async () => ((await server.copies.repair()) ? repairMs.idle : repairMs.failed));
    keepRunning(
      host,
      async () => `${host.records.registry.revision}`,
      async () => Math.min(checkMs.max, await server.updates.run()),
    );
    host.signal.addEventListener("abort", () => void server.distribution.close());
  }
  const puller = new Puller(host, { images, cache: server?.cache ?? null });
  return { host, operations, server, puller, tools: new ToolImages(host, { images, puller }) };
}

function openServer(
  host: ImageHost,
  { secrets, services, findBackup, chosenImages }: ServerModules,
): ImageServer {
  const logins = new Logins(host.records, secrets);
  const registry = new RegistryClient({
    settings: host.settings,
    loginFor: (endpoint) => logins.find(endpoint),
  });
  const restores = new Restores(host, findBackup);
  const cache = new ImageCache(host, registry, restores);
  const resolver = new Resolver(host, { cache, registry });
  const pushes = new Pushes(host, { cache, resolver });
  const modules = { records: host.records, resolver, chosenImages };
  // With the first route, all hosts ask at once.
  const lookups = new Map<string, Promise<number>>();
  return {
    ...{ cache, resolver },
    commands: new ImageCommands(host, { logins, registry }),
    distribution: new Distribution(host.store, pushes),
    pushesWithin: grantedPushes(pushes, host.records, chosenImages),
    copies: new Copies(host, { cache, pushes, restores }),
    pinTool(tool, name) {
      const key = `${tool} ${name}`;
      if (!lookups.has(key))
        lookups.set(
          key,
          pinTool({ tool, name }, modules).finally(() => lookups.delete(key)),
        );
      return lookups.get(key)!;
    },
    refreshTool: (tool) => refreshTool(tool, host.clock.wallMs(), modules),
    updates: new Updates(host, { resolver, cache, services }),
  };
}

/** Runs `work` when `state` changes, and when the time that it returned has passed. */
function keepRunning(
  host: ImageHost,
  state: () => Promise<string>,
  work: (state: string) => Promise<number>,
): void {
  const { clock, logger, signal } = host;
  let [seen, dueAt] = ["", 0];
  const step = async (): Promise<number> => {
    const current = await state();
    if (current !== seen || clock.now() >= dueAt) {
      seen = current;
      const waitMs = await work(current).catch((error: unknown) => {
        signal.throwIfAborted();
        // Neither a full disk nor an unexpected output of podman may stop the agent.
        logger[error instanceof AgentError ? "debug" : "error"](
          { error },
          "image maintenance failed; will retry",
        );
        return repairMs.failed;
      });
      dueAt = clock.now() + waitMs;
    }
    return Math.min(checkMs.max, dueAt - clock.now());
  };
  const loop = new TaskLoop({ action: "maintain images", gapMs: checkMs.min, step }, host);
  host.records.onChange(() => loop.wake());
}
