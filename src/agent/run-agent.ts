/** The agent as the whole of a process: its log, the signals that end it, and what the service manager hears. */

import { availableParallelism } from "node:os";
import { AssertionFailure } from "../base/assert.ts";
import { ConfigError } from "../base/config-error.ts";
import { AgentError, messageOf } from "../base/errors.ts";
import { printableLines } from "../base/printable.ts";
import { SystemRandom, systemClock } from "../host/clock.ts";
import { paceCollector } from "../host/collector.ts";
import { CompilerPace } from "../host/compiler.ts";
import { openLogger } from "../host/logger.ts";
import { MemoryKeeper } from "../host/memory-keeper.ts";
import { memoryLimit } from "../host/memory-limit.ts";
import { lowerOwnOomScore } from "../host/oom-score.ts";
import { nameProcess } from "../host/process-name.ts";
import { ProcessMemory } from "../host/spare-memory.ts";
import { unblockSigusr1 } from "../host/unblock-signal.ts";
import { notifyReady } from "../units/systemd/notify.ts";
import { type Agent, type AgentModules, startAgent } from "./agent.ts";
import { asWorker } from "./as-worker.ts";
import type { AgentConfig } from "./config/config.ts";

/** Something to say as soon as there is a log. */
export interface Remark {
  readonly message: string;
  readonly fields: object;
}

/** The first words are those of etcd's log: scripts of charts wait for them. */
function removedAdvice({ adminSocket }: AgentConfig): string {
  const steps = adminSocket
    ? "run agent reset, then agent join with a new token"
    : "empty the data directory, add the member, and start it with --initial-cluster-state existing";
  return `the member has been permanently removed from the cluster; to rejoin, ${steps}`;
}

export interface Ending {
  /** 0 after a signal. */
  readonly code: number;
  /** The one that ended it. */
  readonly signal: "SIGTERM" | "SIGINT" | null;
  /** The process is to run the agent again. */
  readonly isRestart?: true;
}

/** Throws AgentError, and leaves nothing open then. */
export type StartAgent = (config: AgentConfig, modules: AgentModules) => Promise<Agent>;

/** Runs an agent until a signal or a failure ends it. Throws AgentError if it cannot start. */
export async function runAgent(
  config: AgentConfig,
  remarks: readonly Remark[] = [],
  /** Reads the configuration again, on SIGHUP. Throws ConfigError. Absent: SIGHUP ends the agent, as any program. */
  configure: (() => AgentConfig) | null = null,
  /** What is run: a whole agent, unless somebody wants a part of it. */
  start: StartAgent = startOrServe,
): Promise<Ending> {
  const { logger, setLevel } = openLog(config);
  for (const { message, fields } of remarks) logger.warn(fields, message);
  const ended = Promise.withResolvers<Ending>();
  const end = (code: number, signal: Ending["signal"] = null): void => ended.resolve({ code, signal });
  nameProcess();
  // The unit file of an earlier release lacks OOMScoreAdjust=.
  if (config.adminSocket && process.env.INVOCATION_ID) lowerOwnOomScore();
  const fatal = (error: unknown): void => {
    const bug = error instanceof AssertionFailure || !(error instanceof AgentError);
    const detail =
      bug && error instanceof Error ? { error: messageOf(error), stack: error.stack } : { error };
    logger.error(detail, "fatal error; stopping the agent");
    end(bug ? 70 : 1);
  };
  process.on("uncaughtException", fatal);
  process.on("unhandledRejection", fatal);
  let running: Agent | null = null;
  const stop = async (signal: "SIGTERM" | "SIGINT"): Promise<void> => {
    logger.info({ signal }, "stopping");
    await running
      ?.beforeStop()
      .catch((error: unknown) => logger.warn({ error }, "failed to hand over units"));
    end(0, signal);
  };
  // Once each: who asks again does not want to wait, and gets what the signal does by itself.
  for (const signal of ["SIGTERM", "SIGINT"] as const) process.once(signal, () => void stop(signal));
  let latest = config;
  const reconfigure = (): void => {
    try {
      latest = configure!();
      setLevel(latest.log.level);
      running?.reconfigure(latest);
      logger.info({ metadata: latest.metadata, logLevel: latest.log.level }, "reloaded configuration");
    } catch (error) {
      logger.error({ error }, "failed to reload configuration; keeping the current one");
    }
  };
  if (configure) process.on("SIGHUP", reconfigure);
  process.on("SIGUSR1", () => {
    const told = running?.status().then((status) => console.log(printableLines(JSON.stringify(status))));
    told?.catch((error: unknown) => logger.warn({ error }, "failed to dump agent status"));
  });
  // Not a failure, as in etcd: a service manager that starts what fails again would do so for ever.
  const removed = (): void => {
    logger.warn({ path: config.dataDir }, removedAdvice(config));
    end(0);
  };
  const random = new SystemRandom();
  const processMemory = new ProcessMemory();
  const workload = config.adminSocket ? "orchestrator" : "store";
  // Loading has read pages of the executable that the rest of the start does not need. With them, the start would be the peak of memory.
  if (workload === "store") await processMemory.release();
  const compilers = new CompilerPace(
    { workload, hasSpareCpu: availableParallelism() > membersOnHost(config) },
    { clock: systemClock },
  );
  const starting = start(config, {
    backlog: () => compilers.backlog(),
    clock: systemClock,
    random,
    logger,
    fatal,
    removed,
    left: () => end(0),
    restart: () => ended.resolve({ code: 0, signal: null, isRestart: true }),
  });
  // The last steps of a start ask the store, and would wait for ever for one that cannot go on.
  const early = await Promise.race([starting.then(() => null), ended.promise]);
  // A signal in the middle of a start is as good as a crash, from which the next start recovers; there may be nothing to close yet.
  if (early !== null && (early.code !== 0 || early.signal !== null || early.isRestart)) return early;
  const agent = await starting;
  running = agent;
  if (latest !== config) agent.reconfigure(latest);
  paceCollector(memoryLimit(config.memoryLimitBytes).bytes);
  compilers.start();
  unblockSigusr1(logger);
  const memory = new MemoryKeeper(workload, { clock: systemClock, host: processMemory });
  void agent.ready.then(() => notifyReady(logger));
  const ending = await ended.promise;
  memory.stop();
  if (ending.code === 0) await agent.close();
  return ending;
}

/** Each keeps a CPU busy. Several members share a host in a test cluster. */
function membersOnHost({ store }: AgentConfig): number {
  if (store.type !== "member") return 1;
  const hostOf = (urls: readonly string[]): string | undefined => URL.parse(urls[0] ?? "")?.hostname;
  const own = hostOf(store.server.advertisePeerUrls);
  return Math.max(1, store.server.initialCluster.filter(({ peerUrls }) => hostOf(peerUrls) === own).length);
}

/** A server that finds its new cluster complete may be meant to serve as a worker of it. */
async function startOrServe(config: AgentConfig, modules: AgentModules): Promise<Agent> {
  try {
    return await startAgent(config, modules);
  } catch (error) {
    const worker = await asWorker(config, error, modules);
    if (worker === null) throw error;
    modules.logger.warn({ error }, "the cluster is full; starting as a worker");
    return startAgent(worker, modules);
  }
}

function openLog(config: AgentConfig): ReturnType<typeof openLogger> {
  try {
    return openLogger(config.log);
  } catch (error) {
    throw new ConfigError("log-outputs", `cannot open the log output: ${messageOf(error)}`);
  }
}
