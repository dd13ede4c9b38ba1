/** Connects sessions to this host's replicas and to the other hosts. Their code is loaded at the first use. */
import { readdir } from "node:fs/promises";
import type { FastifyPluginAsync, FastifyReply, FastifyRequest } from "fastify";
import { connectionUser } from "../../../api/connection-user.ts";
import { serveRoutes } from "../../../api/serve-routes.ts";
import type { Start } from "../core/protocol.ts";
import { sessionRoutes } from "../routes.ts";
import type { Link } from "./link.ts";
import { embeddedOptions, replicaOptions, usesSystemd } from "../../replicas/host/open-driver.ts";
import type { LeaderAccess } from "../../services/shell/leader-access.ts";
import { messageOf } from "../../../base/errors.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import type { AgentConfig } from "../../../config/config.ts";
import { openChildCalls } from "../../../host/command/child-calls.ts";
import { Commands } from "../../../host/command/commands.ts";
import type { Dialing } from "../../../host/tls/dialing.ts";
import type { Security } from "../../../trust/security.ts";
import type { PassHolder } from "../../../units/shell/ports.ts";
import { hostAddresses } from "../../../agent/host-addresses.ts";
import type { UnitsOfAgent } from "../../runtime/open.ts";

interface SessionModules {
  readonly units: UnitsOfAgent;
  readonly services: LeaderAccess;
  readonly security: Security | null;
  /** The token from the store, because workers cannot verify the token of a server. */
  readonly pass: PassHolder;
  readonly tls: Dialing;
  readonly clock: Clock;
  readonly logger: Logger;
}

type Config = AgentConfig & { readonly machineId: string };
type Serve = (link: Link, start: Start, chosen: (unit: string) => void) => Promise<void>;

const auditedLength = 4096;

export function openSessions(
  config: Config,
  modules: SessionModules,
): { routes: FastifyPluginAsync; close(): Promise<void> } {
  const directory = `${replicaOptions(config.dataDir, "embedded").runDirectory}.sessions`;
  let loaded: ReturnType<typeof load> | null = null;
  void endLeftovers(directory).catch((error) =>
    modules.logger.warn({ problem: messageOf(error) }, "failed to end the commands of earlier sessions"),
  );
  return {
    routes: serveRoutes(sessionRoutes, { sessions: () => (loaded ??= load(config, directory, modules)) }),
    close: async () => (await loaded?.catch(() => null))?.close(),
  };
}

async function endLeftovers(directory: string): Promise<void> {
  const names = await readdir(directory).catch(() => []);
  if (names.length > 0) await (await import("../host/processes.ts")).endLeftovers(directory, names);
}

async function load(config: Config, directory: string, modules: SessionModules) {
  const { Acceptor } = await import("./accept.ts");
  const { serveClient } = await import("./gateway.ts");
  const { serveSession } = await import("../host/sessions.ts");
  const { NamespaceSockets } = await import("../host/port.ts");
  const { audit } = await import("../../../trust/api/audit.ts");
  const { name, machineId } = config;
  const { units, services, pass, clock, logger } = modules;
  const { view } = units.module;
  const host = {
    ...{
      name,
      directory,
      replicas: units.replicas,
      commands: new Commands(),
      sockets: new NamespaceSockets(),
    },
    groupName: (await usesSystemd(config)) ? null : embeddedOptions(config).groupName,
    calls: await openChildCalls(),
  };
  const serveHere = (link: Link, start: Start, unit: string): Promise<void> =>
    serveSession(link, start, unit, host);
  const gateway = {
    ...{ machineId, pass, clock, serveHere, leader: services },
    registry: () => view.reached(1).then(() => view.registry),
    hosts: () => hostAddresses({ ...modules, units: units.module }),
  };
  const [clients, servers] = [new Acceptor(), new Acceptor()];

  /** Logs the start before anything runs. The values of variables and the data stay out of the log. */
  const audited = ({ socket }: FastifyRequest, serve: Serve) => {
    const caller = { caller: connectionUser(socket) ?? "", address: socket.remoteAddress };
    return async (link: Link, start: Start): Promise<void> =>
      serve(link, start, (replica) => {
        const startedAt = clock.now();
        const what =
          start.type === "connect"
            ? { port: start.port }
            : { command: JSON.stringify(start.command).slice(0, auditedLength), user: start.user };
        audit(logger, { ...caller, action: `session ${start.type}`, details: { replica, ...what } });
        link.onEnd(() => {
          const seconds = Math.round((clock.now() - startedAt) / 1000);
          audit(logger, { ...caller, action: "session end", details: { replica, seconds } });
        });
      });
  };

  return {
    ofClient: (service: string, request: FastifyRequest, reply: FastifyReply) =>
      clients.accept(
        request,
        reply,
        audited(request, (link, start, chosen) =>
          serveClient(link, { name: service, start, chosen }, gateway),
        ),
      ),
    ofHost: (unit: string, request: FastifyRequest, reply: FastifyReply) =>
      servers.accept(
        request,
        reply,
        audited(request, (link, start, chosen) => {
          chosen(unit.slice(0, 256));
          return serveHere(link, start, unit);
        }),
      ),
    async close(): Promise<void> {
      const reason = `the agent on ${name} is stopping; try again`;
      await Promise.all([clients, servers].map((each) => each.closeAll(reason)));
    },
  };
}
