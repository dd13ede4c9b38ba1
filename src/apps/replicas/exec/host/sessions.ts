/** A host's part of a session: waits for the replica, runs the command or connects the port, and reports how it ended. */
import { setTimeout as delay } from "node:timers/promises";
import { ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import { forbidden } from "../../../spec/model/grant.ts";
import { findInit } from "../../driver/host/host-facts.ts";
import type { LocalReplica, LocalReplicas } from "../../driver/host/local-replicas.ts";
import { type CommandStart, type Message, type Start, sessionLimits } from "../core/protocol.ts";
import type { Link } from "../shell/link.ts";
import { type CommandHost, runCommand } from "./command.ts";
import { forwardPort, type NamespaceSockets } from "./port.ts";

export interface SessionHost extends CommandHost {
  readonly name: string;
  readonly replicas: LocalReplicas;
  readonly sockets: NamespaceSockets;
}

const pollMs = 25;
/** The steps of a normal start are not worth a note. */
const quietMs = 3000;
const watchMs = 1000;
/** The assignment of a new one-off replica may reach this host after its session. */
const arrivalMs = 15_000;
/** The status of a command that SIGKILL ended, which is also what the end of its container does. */
const killedStatus = 137;
/** The service manager reports the end of a container after its processes have gone. */
const stopReportMs = 500;

/** Rejects with AgentError. */
export async function serveSession(link: Link, start: Start, unit: string, host: SessionHost): Promise<void> {
  const ready = { type: "ready", replica: unit, host: host.name } as const;
  if (start.type === "run") return serveOneOff(link, start, ready, host);
  const replica = replicaNamed(unit, host);
  if (!replica || !isRunning(replica)) throw notRunning(ready, replica);
  watch(link, replica, ready);
  if (start.type === "connect") {
    const { address } = replica.found.state;
    await forwardPort(link, { unit: replica.unit, address, port: start.port, ready, sockets: host.sockets });
    return link.finish({ type: "exit", status: 0 });
  }
  if (!(await run(link, replica, start, ready, host))) throw notRunning(ready, replica);
}

type Ready = Extract<Message, { type: "ready" }>;

async function serveOneOff(link: Link, start: CommandStart, ready: Ready, host: SessionHost): Promise<void> {
  const { replicas, commands } = host;
  let replica = replicaNamed(ready.replica, host);
  for (const end = performance.now() + arrivalMs; !replica && performance.now() < end; await delay(pollMs))
    replica = replicaNamed(ready.replica, host);
  if (!replica?.unit.settings.oneOff || replicas.attached.has(replica)) throw notRunning(ready, replica);
  replicas.attached.add(replica);
  try {
    if (replica.unit.settings.container && !findInit(commands)?.endsWith("/catatonit"))
      throw unavailable(`${host.name} lacks catatonit; install that package`);
    let [noted, isWatched] = ["", false];
    const quietUntil = performance.now() + quietMs;
    for (; !link.ended.aborted; await delay(pollMs)) {
      const { health, problem = "", cannotStart } = replica.found.state;
      const hasEnded = health === "failed" || health === "succeeded" || cannotStart;
      if (hasEnded || replicaNamed(ready.replica, host) !== replica) throw notRunning(ready, replica);
      const isNews = problem !== noted && performance.now() > quietUntil && !isRunning(replica);
      if (isNews && problem) link.send({ type: "note", text: problem.slice(0, sessionLimits.textLength) });
      if (isNews) noted = problem;
      if (!isRunning(replica)) continue;
      if (!isWatched) watch(link, replica, ready);
      isWatched = true;
      if (await run(link, replica, start, ready, host)) return;
    }
  } finally {
    replicas.attached.delete(replica);
    replica.end();
  }
}

/** False if the replica has no process to join. */
async function run(
  link: Link,
  replica: LocalReplica,
  start: CommandStart,
  ready: Ready,
  host: SessionHost,
): Promise<boolean> {
  const failure = start.confined && (await replica.checkImage());
  if (failure) throw forbidden(`a deployer cannot enter ${ready.replica}: ${failure.problem}`);
  const status = await runCommand(link, { unit: replica.unit, start, ready }, host);
  if (status === null) return link.ended.aborted;
  if (status === killedStatus) await delay(stopReportMs);
  if (status > 128 && !isRunning(replica)) link.fail(stopped(ready));
  else link.finish({ type: "exit", status });
  return true;
}

/** Ends the session with the replica. Without systemd, a program's stop does not reach the session's processes. */
function watch(link: Link, replica: LocalReplica, ready: Ready): void {
  const mayRun = (): boolean => replica.mayRun && replica.found.launched;
  const timer = setInterval(() => mayRun() || link.fail(stopped(ready)), watchMs);
  link.onEnd(() => clearInterval(timer));
}

function replicaNamed(name: string, { replicas }: SessionHost): LocalReplica | undefined {
  return replicas.all().find(({ unit }) => unit.name === name);
}

function isRunning({ unit, found: { state } }: LocalReplica): boolean {
  const isStarted =
    state.active === "active" ||
    state.active === "reloading" ||
    (state.sub === "start" && !unit.settings.oneOff);
  return isStarted && state.sub !== "exited";
}

function stopped({ replica, host }: Ready): string {
  return `${replica} on ${host} stopped during the session; see agent events`;
}

function notRunning({ replica, host }: Ready, found: LocalReplica | undefined): ServiceError {
  const { service, oneOff } = found?.unit.settings ?? {};
  const problem = found?.found.state.problem;
  const advice =
    service && !oneOff
      ? `; for a replica that only runs your command, use agent service run ${service} -- COMMAND`
      : "";
  return new ServiceError(
    "services.conflict",
    `${replica} on ${host} is not running${problem ? ` (${problem})` : ""}${advice}`,
  );
}
