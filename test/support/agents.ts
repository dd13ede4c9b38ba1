/**
 * Whole agents inside the test's own process: real log, real level, real sockets on loopback. No units, no network. They
 * can be stopped in good order and started again on the same directories and ports.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Agent, startAgent } from "../../src/agent/agent.ts";
import { parseConfig } from "../../src/agent/config/config.ts";
import type { RunFlags } from "../../src/agent/config/flags.ts";
import type { Logger } from "../../src/base/ports.ts";
import { SystemRandom, systemClock } from "../../src/host/clock.ts";
import { freePorts } from "./ports.ts";

export { freePorts };

export interface TestAgent {
  readonly name: string;
  /** host:port for clients. */
  readonly endpoint: string;
  readonly peerUrl: string;
  readonly dataDir: string;
  /** Messages of what it has logged at info and above, in order. */
  readonly said: readonly string[];
  /** The running agent; throws while it is stopped. */
  readonly agent: Agent;
  /** `more` flags count for this start only. */
  start(more?: RunFlags): Promise<void>;
  stop(): Promise<void>;
}

export interface TestCluster {
  readonly agents: readonly TestAgent[];
  /**
   * A further agent that is to join, with ports of its own; not started. It must be let in first (MemberAdd). `beside` are the
   * members then, and later newcomers; unless given, all that there ever were.
   */
  newcomer(name: string, beside?: readonly TestAgent[]): Promise<TestAgent>;
  /** Stops all and removes their directories. */
  close(): Promise<void>;
}

/** Of URLs; with https the flags must name certificates. */
export interface Schemes {
  readonly client?: "http" | "https";
  readonly peer?: "http" | "https";
}

/** Starts `count` servers of one cluster and waits until each has told the others who it is. */
export async function startCluster(
  count: number,
  flags: RunFlags = {},
  { client = "http", peer = "http" }: Schemes = {},
): Promise<TestCluster> {
  const directory = await mkdtemp(join(tmpdir(), "argosy-agents-"));
  const ports = await freePorts(2 * count);
  const names = Array.from({ length: count }, (_, i) => `m${i + 1}`);
  const initial = names.map((name, i) => `${name}=${peer}://127.0.0.1:${ports[2 * i]}`).join(",");
  const agents = names.map((name, i) =>
    testAgent(name, ports[2 * i + 1]!, {
      name,
      "initial-cluster": initial,
      "data-dir": join(directory, name),
      "listen-client-urls": `${client}://127.0.0.1:${ports[2 * i + 1]}`,
      units: "off",
      "bcrypt-cost": "4",
      network: "off",
      ...flags,
    }),
  );
  await Promise.all(agents.map((agent) => agent.start()));
  await Promise.all(agents.map(({ agent }) => agent.server?.published));
  let known = names.map((name, i) => `${name}=${peer}://127.0.0.1:${ports[2 * i]}`);
  return {
    agents,
    async newcomer(name, beside) {
      if (beside) known = beside.map((agent) => `${agent.name}=${agent.peerUrl}`);
      const [peerPort, clientPort] = (await freePorts(2)) as [number, number];
      known.push(`${name}=${peer}://127.0.0.1:${peerPort}`);
      const agent = testAgent(name, clientPort, {
        name,
        "initial-cluster": known.join(","),
        "initial-cluster-state": "existing",
        "data-dir": join(directory, name),
        "listen-client-urls": `${client}://127.0.0.1:${clientPort}`,
        units: "off",
        "bcrypt-cost": "4",
        network: "off",
        ...flags,
      });
      agents.push(agent);
      return agent;
    },
    async close() {
      await Promise.all(agents.map((agent) => agent.stop()));
      await rm(directory, { recursive: true, force: true });
    },
  };
}

/** One agent, not started; its client port is in `flags`, too. */
export function testAgent(name: string, port: number, flags: RunFlags): TestAgent {
  let running: Agent | null = null;
  const said: string[] = [];
  const listen = (_fields: object, message: string): void => void said.push(message);
  const logger: Logger = { debug() {}, info: listen, warn: listen, error: listen, child: () => logger };
  return {
    name,
    said,
    endpoint: `127.0.0.1:${port}`,
    peerUrl: peerUrlOf(name, flags),
    dataDir: flags["data-dir"]!,
    get agent() {
      if (!running) throw new Error(`${name} is stopped`);
      return running;
    },
    async start(more = {}) {
      const fatal = (error: unknown): never => {
        throw error;
      };
      const modules = { clock: systemClock, random: new SystemRandom(), logger, fatal };
      running = await startAgent(parseConfig({ ...flags, ...more }), modules);
    },
    async stop() {
      const agent = running;
      running = null;
      await agent?.close();
    },
  };
}

/** What --initial-cluster says of it. */
function peerUrlOf(name: string, flags: RunFlags): string {
  const own = (flags["initial-cluster"] ?? `${name}=`).split(",").find((part) => part.startsWith(`${name}=`));
  return own!.slice(name.length + 1);
}
