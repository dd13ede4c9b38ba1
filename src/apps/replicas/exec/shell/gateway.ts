/** A server's part of a session: finds or starts the replica, and connects the client to its host. */

import { errnoOf, messageOf } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports.ts";
import { sleep } from "../../../../base/sleep.ts";
import { type ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { AgentHost, PassHolder } from "../../../../host/agent-client.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import { serviceCommands } from "../../../deploy/services/api/commands.ts";
import type { LeaderAccess } from "../../../deploy/services/shell/leader-access.ts";
import { Catalog } from "../../../rollout/controller/core/catalog.ts";
import type { Start } from "../core/protocol.ts";
import { type Target, targetOf } from "../core/target.ts";
import { dial, type Rejection } from "./dial.ts";
import { Link, relay } from "./link.ts";

export interface GatewayModules {
  readonly machineId: string;
  readonly registry: () => Promise<Registry>;
  readonly hosts: () => Promise<readonly AgentHost[]>;
  readonly leader: Pick<LeaderAccess, "send">;
  readonly pass: PassHolder;
  readonly serveHere: (link: Link, start: Start, unit: string) => Promise<void>;
  readonly clock: Clock;
}

const hostSilenceMs = 15_000;
const placementMs = 10_000;
const placementPollMs = 20;

/** Resolves when the link has ended. `chosen` is called before anything runs. Rejects with AgentError. */
export async function serveClient(
  link: Link,
  {
    name,
    start: requested,
    chosen,
    grant,
  }: { grant: Grant | undefined; name: string; start: Start; chosen: (unit: string) => void },
  modules: GatewayModules,
): Promise<void> {
  const { leader } = modules;
  const start = { ...requested, confined: grant !== undefined };
  if (start.type !== "run") {
    const target = targetOf(name, new Catalog(await modules.registry()), grant);
    chosen(target.unit);
    return passOn(link, start, target, modules);
  }
  const body = {
    service: name,
    hasCommand: start.command.length > 0,
    withoutVolumes: start.withoutVolumes === true,
  };
  const { unit } = await leader.send(serviceCommands.startOneOff, { body, grant });
  try {
    chosen(unit);
    await passOn(link, start, { unit, machine: await machineOf(unit, modules) }, modules);
  } catch (error) {
    // Otherwise the host ends the replica, once the command has had time to stop.
    await leader.send(serviceCommands.stopOneOff, { body: { unit } }).catch(() => {});
    throw error;
  }
}

async function machineOf(unit: string, { registry, clock }: GatewayModules): Promise<string> {
  for (const end = clock.now() + placementMs; clock.now() < end; await sleep(clock, placementPollMs)) {
    const machine = (await registry()).units.get(unit)?.target;
    if (machine) return machine;
  }
  throw unavailable(`${unit} was not placed on a host; see agent events`);
}

async function passOn(link: Link, start: Start, target: Target, modules: GatewayModules): Promise<void> {
  if (target.machine === modules.machineId) return modules.serveHere(link, start, target.unit);
  const host = (await modules.hosts()).find(({ machineId }) => machineId === target.machine);
  if (!host) throw unavailable(`the host of ${target.unit} is down`);
  const upstream = await dialHost(host, target.unit, modules.pass);
  relay(link, upstream, (reason) => `lost the connection to ${host.name} (${reason}); see agent status`);
  upstream.send(start);
  await new Promise((resolve) => link.onEnd(resolve));
}

async function dialHost(host: AgentHost, unit: string, pass: PassHolder): Promise<Link> {
  const failure = (problem: string): ServiceError =>
    unavailable(`${unit} is on ${host.name}, which ${problem}`);
  if (!/^https?:\/\//.test(host.url ?? "")) throw failure("advertises no http or https client URL");
  const attempt = async (): Promise<Link | Rejection> => {
    try {
      const url = new URL(`/argosy/v1/host-sessions/${encodeURIComponent(unit)}`, host.url);
      const tls = url.protocol === "https:" ? host.tls() : undefined;
      return await dial({ url, tls, authorization: pass.header() }, hostSilenceMs);
    } catch (error) {
      throw failure(`does not respond (${errnoOf(error) ?? messageOf(error)}); see agent status`);
    }
  };
  let result = await attempt();
  if (!(result instanceof Link) && result.status === 401 && (await pass.renew())) result = await attempt();
  if (result instanceof Link) return result;
  const [, message = `HTTP status ${result.status}`] = /"message":"([^"]{1,300})"/.exec(result.text) ?? [];
  throw failure(`rejected the session: ${message}`);
}
