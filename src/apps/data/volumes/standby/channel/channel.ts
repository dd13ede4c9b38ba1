/**
 * Carries calls between any two hosts, on long-lived WebSockets to their client ports. Nothing on the way needs a majority of the servers.
 * Each lane has a connection of its own, so a transfer delays no grant.
 */
import type { FastifyReply, FastifyRequest } from "fastify";
import { WebSocketServer } from "ws";
import { AgentError } from "../../../../../base/errors.ts";
import { unlessAborted } from "../../../../../base/unless-aborted.ts";
import { conflict, ServiceError, unavailable } from "../../../../../cluster/records/core/service-error.ts";
import type { AgentHost } from "../../../../../host/agent-client.ts";
import { claimOf } from "../../../../../host/connections/http-memory.ts";
import { upgradeHeadOf } from "../../../../../host/routes/upgrades.ts";
import { onHost } from "../../shell/host-calls.ts";
import { Connection, type Outgoing } from "./connection.ts";
import { type Serve, socketOptions } from "./messages.ts";
import { Session } from "./session.ts";

export interface ChannelModules {
  /** Null if the machine is not in the cluster. Rejects with AgentError. */
  readonly findHost: (machine: string) => Promise<AgentHost | null>;
  readonly serve: Serve;
}

interface Lane {
  readonly host: AgentHost;
  readonly connection: Connection;
  /** Since the last sweep. */
  isUsed: boolean;
}

/** Connections that were not used for this long are closed, and so are those to removed hosts. */
const defaultSweepMs = 30_000;
const stopping = "this agent is stopping; try again";

export class Channel {
  readonly #machineId: string;
  readonly #modules: ChannelModules;
  readonly #server = new WebSocketServer({
    ...socketOptions,
    noServer: true,
    // A chunk full of tiny messages would be handled in one iteration of the event loop.
    allowSynchronousEvents: false,
  });
  readonly #lanes = new Map<string, Lane>();
  /** Also those that get no new calls. */
  readonly #connections = new Set<Connection>();
  readonly #sweeper: NodeJS.Timeout;
  #isClosed = false;

  constructor(
    { machineId, sweepMs = defaultSweepMs }: { machineId: string; sweepMs?: number },
    modules: ChannelModules,
  ) {
    this.#machineId = machineId;
    this.#modules = modules;
    this.#sweeper = setInterval(() => void this.#sweep(), sweepMs).unref();
  }

  /** The result is not validated. Rejects with ServiceError, or with the signal's reason. */
  async call(machine: string, laneName: string, outgoing: Outgoing): Promise<unknown> {
    const key = `${machine} ${laneName}`;
    const lane = this.#usable(key) ?? (await this.#connect(key, machine, outgoing.signal));
    lane.isUsed = true;
    try {
      return await lane.connection.call(outgoing);
    } catch (error) {
      outgoing.signal.throwIfAborted();
      throw onHost(lane.host.name, error);
    } finally {
      if (!lane.connection.isUsable && lane.connection.isIdle) this.#connections.delete(lane.connection);
    }
  }

  /** Takes over the connection of an authorized request. Throws ServiceError before the handshake. */
  accept({ raw, query }: FastifyRequest, reply: FastifyReply): void {
    const head = upgradeHeadOf(raw);
    if (!head) throw new ServiceError("services.invalid", "this route needs a WebSocket");
    if (this.#isClosed) throw unavailable(stopping);
    // A host that advertises a loopback address would otherwise get its own grants.
    if ((query as { machine?: unknown }).machine !== this.#machineId)
      throw conflict("its client URL leads to another host; set --advertise-client-urls on it");
    reply.hijack();
    const memory = claimOf(raw);
    this.#server.handleUpgrade(raw, raw.socket, head, (socket) => {
      // The session limits what is kept of the input.
      raw.socket.on("data", (chunk: Buffer) => memory.consumed(chunk.length));
      new Session(socket, this.#modules.serve);
    });
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#sweeper);
    for (const connection of this.#connections) connection.close(stopping);
    for (const socket of this.#server.clients) socket.terminate();
  }

  #usable(key: string): Lane | undefined {
    const lane = this.#lanes.get(key);
    return lane?.connection.isUsable ? lane : undefined;
  }

  async #connect(key: string, machine: string, signal: AbortSignal): Promise<Lane> {
    try {
      const host = await unlessAborted(this.#modules.findHost(machine), signal);
      if (!host) throw unavailable(`the address of machine ${machine} is unknown; see agent machine list`);
      if (this.#isClosed) throw unavailable(stopping);
      const lane = this.#usable(key) ?? { host, connection: new Connection(host), isUsed: true };
      this.#lanes.set(key, lane);
      this.#connections.add(lane.connection);
      return lane;
    } catch (error) {
      signal.throwIfAborted();
      throw error instanceof AgentError && !(error instanceof ServiceError)
        ? unavailable(error.message)
        : error;
    }
  }

  async #sweep(): Promise<void> {
    for (const [key, lane] of [...this.#lanes]) {
      const { host, connection } = lane;
      const present = await this.#modules.findHost(host.machineId).catch(() => host);
      if (present?.url !== host.url) connection.close("it has left the cluster");
      else if (!lane.isUsed && connection.isIdle) connection.close("the connection was idle");
      lane.isUsed = false;
      if (!connection.isUsable && this.#lanes.get(key) === lane) this.#lanes.delete(key);
    }
    for (const connection of this.#connections)
      if (!connection.isUsable && connection.isIdle) this.#connections.delete(connection);
  }
}
