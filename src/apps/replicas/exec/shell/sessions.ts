/** Connects sessions to this host's replicas and to the other hosts. */

import type { FastifyReply, FastifyRequest } from "fastify";
import { auditTo } from "../../../../cluster/trust/api/audit.ts";
import { openChildCalls } from "../../../../host/command/child-calls.ts";
import { Commands } from "../../../../host/command/commands.ts";
import { connectionUser, grantOf } from "../../../../host/connections/connection-user.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { serviceOfName } from "../../../spec/model/replica-unit.ts";
import type { AppsContext } from "../../runtime/open.ts";
import { auditedCommand } from "../core/masking.ts";
import type { Start } from "../core/protocol.ts";
import { NamespaceSockets } from "../host/port.ts";
import { serveSession } from "../host/sessions.ts";
import { Acceptor } from "./accept.ts";
import { serveClient } from "./gateway.ts";
import type { Link } from "./link.ts";

type Serve = (link: Link, start: Start, chosen: (unit: string) => void) => Promise<void>;

export async function loadSessions(directory: string, context: AppsContext) {
  const { machineId, units, runtime, services, storePass, clock, logger } = context;
  const { name } = context.config;
  const { view } = units;
  const host = {
    name,
    directory,
    replicas: runtime.replicas,
    commands: new Commands(),
    sockets: new NamespaceSockets(),
    groupName: runtime.groupName,
    calls: await openChildCalls(),
  };
  const serveHere = (link: Link, start: Start, unit: string): Promise<void> =>
    serveSession(link, start, unit, host);
  const gateway = {
    machineId,
    pass: storePass,
    clock,
    serveHere,
    leader: services,
    registry: () => view.reached(1).then(() => view.registry),
    hosts: context.hostAddresses,
  };
  const audit = auditTo(logger);
  const [clients, servers] = [new Acceptor(), new Acceptor()];

  /** Logs the start before anything runs. The values of variables and the data stay out of the log. */
  const audited = ({ socket }: FastifyRequest, serve: Serve, isRelayed = false) => {
    const caller = { caller: connectionUser(socket) ?? "", address: socket.remoteAddress };
    return async (link: Link, start: Start): Promise<void> =>
      serve(link, start, (replica) => {
        const startedAt = clock.now();
        const what =
          start.type === "connect"
            ? { port: start.port }
            : { command: auditedCommand(start.command), user: start.user };
        audit({ ...caller, action: `session ${start.type}`, details: { replica, ...what } });
        const service = serviceOfName(replica);
        // A command may contain a password, and a forwarded port has a session for each connection.
        if (context.security && !isRelayed && service !== null && start.type !== "connect") {
          const [message, user] = [`command run in ${replica}`, caller.caller];
          context.timeline.add([
            { time: clock.wallMs(), kind: "change", message, user, service, project: projectOf(service) },
          ]);
        }
        link.onEnd(() => {
          const seconds = Math.round((clock.now() - startedAt) / 1000);
          audit({ ...caller, action: "session end", details: { replica, seconds } });
        });
      });
  };

  return {
    ofClient: (service: string, request: FastifyRequest, reply: FastifyReply) =>
      clients.accept(
        request,
        reply,
        audited(request, (link, start, chosen) =>
          serveClient(link, { name: service, start, chosen, grant: grantOf(request) }, gateway),
        ),
      ),
    ofHost(unit: string, request: FastifyRequest, reply: FastifyReply) {
      const serve: Serve = (link, start, chosen) => {
        chosen(unit.slice(0, 256));
        return serveHere(link, start, unit);
      };
      return servers.accept(request, reply, audited(request, serve, true));
    },
    async close(): Promise<void> {
      const reason = `the agent on ${name} is stopping; try again`;
      await Promise.all([clients, servers].map((each) => each.closeAll(reason)));
    },
  };
}
