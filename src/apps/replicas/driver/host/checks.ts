/** Health checks. Each resolves to its failure, or to null if it passed. */
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import { connect } from "node:net";
import { networkInterfaces } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { errnoOf } from "../../../../base/errors.ts";
import type { CommandResult } from "../../../../host/command/commands.ts";
import { CommandError } from "../../../../host/command/errors.ts";
import { replicaNeedsOf } from "../../../../units/core/replica.ts";
import type { HealthCheck } from "../../../spec/model/spec.ts";
import { requestInCommand, statusInOutput } from "../core/check-status.ts";
import {
  type CheckRequest,
  type CheckResponse,
  checkNames,
  failureOf,
  type HttpCheck,
  httpCheck,
} from "../core/http-check.ts";
import { withScriptInVariable } from "../core/private-files.ts";
import { containerNameOf, type ReplicaUnit } from "../core/unit.ts";
import { likeUnit, mainPidOf } from "./like-unit.ts";
import { kill, podman } from "./programs.ts";
import type { Failure, ReplicaHost } from "./replica-host.ts";

/** Marks the processes of one exec check, so that all of them can be found after a timeout. */
export const markVariable = "ARGOSY_HEALTH_CHECK";
/** Levels of processes that are killed one after the other, and the time that their parents get to reap them. */
const reaping = { rounds: 5, ms: 100 } as const;
const primaryTimeoutMs = 3000;
const routePortTimeoutMs = 1000;
const headBytesMax = 16 * 1024;
const statusLength = "HTTP/1.1 200".length;
const responseBytesMax = 64 * 1024;

/** What a replica keeps between its HTTP checks. */
export interface CheckState extends Pick<HttpCheck, "knownHost" | "verifiesRedirects"> {
  remember(host: string): void;
}

export async function checkHealth(
  unit: ReplicaUnit,
  health: HealthCheck | null,
  address: string | null,
  host: ReplicaHost,
  state: CheckState,
): Promise<Failure | null> {
  const { container } = unit.settings;
  if (container && !existsSync(unit.files.containerPid))
    return { problem: "the container has not started yet" };
  if (!health) return null;
  const { probe, timeoutMs } = health;
  // The service manager keeps a Type=notify unit activating until it is ready.
  if (probe.type === "notify") return null;
  const failure: Failure | null =
    probe.type === "exec"
      ? await checkCommand(unit, probe.command, timeoutMs, host).then(
          (failed) => failed && withStatus(failed, probe.command, address ?? "127.0.0.1", timeoutMs),
        )
      : await checkNetwork(unit, { ...probe, address, timeoutMs, isPrimary: false }, host, state);
  const check = unit.settings.health ? `${probe.type} health check` : "the image's HEALTHCHECK";
  return failure && { ...failure, problem: `${check} failed: ${failure.problem}` };
}

export function checkPrimary(
  unit: ReplicaUnit,
  address: string | null,
  host: ReplicaHost,
  state: CheckState,
): Promise<Failure | null> {
  const probe = unit.settings.primary!;
  return probe.type === "exec"
    ? checkCommand(unit, probe.command, primaryTimeoutMs, host)
    : checkNetwork(unit, { ...probe, address, timeoutMs: primaryTimeoutMs, isPrimary: true }, host, state);
}

/** A probe without a path only connects. */
async function checkNetwork(
  { settings: { service }, options }: ReplicaUnit,
  probe: { address: string | null; port: number; path?: string; timeoutMs: number; isPrimary: boolean },
  { cluster }: ReplicaHost,
  state: CheckState,
): Promise<Failure | null> {
  const { port, path, timeoutMs, isPrimary } = probe;
  const address = probe.address ?? "127.0.0.1";
  if (path === undefined) return checkPort(address, port, null, timeoutMs);
  const check = httpCheck({
    ...state,
    isPrimary,
    path: encodedPath(path),
    authority: authorityOf(address, port),
    names: () =>
      checkNames(cluster.registry, { service, version: replicaNeedsOf(options)?.version ?? 0, port }),
  });
  let step = check.next();
  while (!step.done) step = check.next(await exchange(address, port, step.value, timeoutMs));
  const { failure, host } = step.value;
  if (host && host !== state.knownHost) state.remember(host);
  return failure;
}

/** On the host's network, a program may listen on any of the host's addresses. */
export async function checkRoutePorts(
  { settings: { routePorts } }: ReplicaUnit,
  address: string | null,
  needed: "all" | "one" | "none",
): Promise<Failure | null> {
  if (!routePorts || needed === "none") return null;
  const own = (): string[] =>
    Object.values(networkInterfaces()).flatMap((entries = []) =>
      entries.flatMap((each) => (each.scopeid ? [] : each.address)),
    );
  const addresses = address ? [address] : own();
  const isOpen = async (port: number): Promise<boolean> => {
    for (const each of addresses) if (!(await checkPort(each, port, null, routePortTimeoutMs))) return true;
    return false;
  };
  const open = await Promise.all(routePorts.map(isOpen));
  if (needed === "all" ? open.every(Boolean) : open.some(Boolean)) return null;
  return { problem: `port ${routePorts[open.indexOf(false)]} of its route does not accept connections` };
}

/**
 * `curl -fs` prints nothing, so its request is repeated to learn the status. Only a 500 counts then, because the repeated request lacks
 * the command's headers and credentials.
 */
async function withStatus(
  failure: Failure,
  command: readonly string[],
  address: string,
  timeoutMs: number,
): Promise<Failure> {
  if (failure.output === undefined) return failure;
  let status = statusInOutput(failure.output);
  const request = status === undefined && requestInCommand(command);
  if (request && (await checkPort(address, request.port, request.path, timeoutMs))?.status === 500)
    status = 500;
  const advice =
    status === 400 ? "; the application may reject the command's Host header, such as localhost" : "";
  return status ? { ...failure, problem: `${failure.problem} (HTTP ${status})${advice}`, status } : failure;
}

/** With a `path`, sends one GET request and accepts 2xx and 3xx. */
export async function checkPort(
  host: string,
  port: number,
  path: string | null,
  timeoutMs: number,
): Promise<Failure | null> {
  const request = path === null ? null : { path: encodedPath(path) };
  return failureOf(await exchange(host, port, request, timeoutMs));
}

function encodedPath(path: string): string {
  return path.toWellFormed().replace(/[^!-~]/gu, encodeURIComponent);
}

function authorityOf(address: string, port: number): string {
  return `${address.includes(":") ? `[${address}]` : address}:${port}`;
}

/** Without a request, a connection counts as status 200. A plain socket costs much less CPU than node:http. */
function exchange(
  address: string,
  port: number,
  request: CheckRequest | null,
  timeoutMs: number,
): Promise<CheckResponse> {
  return new Promise((resolve) => {
    const socket = connect({ host: address, port });
    let head = "";
    const end = (otherwise: CheckResponse): void => {
      resolve(head.length >= statusLength ? responseOf(head) : otherwise);
      clearTimeout(timer);
      socket.destroy();
    };
    const timer = setTimeout(() => end(timedOut(timeoutMs)), timeoutMs);
    socket.on("error", (error) =>
      end({
        problem: errnoOf(error) === "ECONNREFUSED" ? `connection refused on port ${port}` : error.message,
      }),
    );
    if (request === null) {
      socket.on("connect", () => end({ status: 200 }));
      return;
    }
    const host = request.host ?? authorityOf(address, port);
    const forwarded = request.host ? `X-Forwarded-Host: ${host}\r\nX-Forwarded-Proto: https\r\n` : "";
    socket.write(
      `GET ${request.path} HTTP/1.1\r\nHost: ${host}\r\n${forwarded}User-Agent: argosy-health\r\nConnection: close\r\n\r\n`,
    );
    // The rest of the response is read too, because servers log a connection that is reset.
    socket.on("data", (chunk: Buffer) => {
      head += chunk.toString("latin1", 0, headBytesMax - head.length);
      const needsHeaders = /^HTTP\/1\.\d 3/.test(head) && !/\n\r?\n/.test(head);
      if (head.length >= statusLength && !needsHeaders) resolve(responseOf(head));
      if (socket.bytesRead > responseBytesMax) end(responseOf(head));
    });
    socket.on("end", () => end({ problem: "the connection closed without a response" }));
  });
}

function responseOf(head: string): CheckResponse {
  const status = /^HTTP\/1\.\d (\d{3})/.exec(head)?.[1];
  if (status === undefined) return { problem: "the response is not HTTP" };
  return { status: Number(status), location: /^location:[ \t]*(\S+)/im.exec(head)?.[1] };
}

async function checkCommand(
  unit: ReplicaUnit,
  command: readonly string[],
  timeoutMs: number,
  host: ReplicaHost,
): Promise<Failure | null> {
  const mark = `${host.runDirectory}/${randomUUID()}`;
  const { words, variables } = withScriptInVariable(command);
  // podman would log two events per check.
  const inContainer = [
    "exec",
    "--events-backend=none",
    `--env=${markVariable}=${mark}`,
    ...Object.keys(variables).map((name) => `--env=${name}`),
    "--",
    containerNameOf(unit.name),
    ...words,
  ];
  try {
    const { status, output, errors } = unit.settings.container
      ? await podman(host.commands, inContainer, timeoutMs, variables)
      : await runLikeUnit(unit, command, { mark, timeoutMs }, host);
    if (status === 0) return null;
    // podman's complaint would hide the cause of a crash in the replica's log.
    if (unit.settings.container && /^Error: .*(container state improper|no such container)/m.test(errors))
      return { problem: "the container is not running" };
    const problem =
      status === null
        ? "killed by a signal"
        : `exited with status ${status}${status === 127 ? " (a command was not found)" : ""}`;
    return { problem, output: `${output}\n${errors}` };
  } catch (error) {
    if (!(error instanceof CommandError) || error.code !== "command.timeout") throw error;
    await killChildrenFirst(mark);
    return timedOut(timeoutMs);
  }
}

/** Runs a command with the unit's user, environment, network and volumes. */
async function runLikeUnit(
  unit: ReplicaUnit,
  command: readonly string[],
  { mark, timeoutMs }: { mark: string; timeoutMs: number },
  { commands, driver }: ReplicaHost,
): Promise<CommandResult> {
  const { volumes, secrets, storeAccess } = unit.settings;
  const hasMounts = driver === "systemd" && (volumes.length + secrets.length > 0 || storeAccess);
  const mainPid = hasMounts ? await mainPidOf(unit, commands) : null;
  const { words, environment } = await likeUnit(unit, driver, { mainPid });
  const [program, ...args] = [...words, ...command];
  return commands.run(program!, args, { environment: { ...environment, [markVariable]: mark }, timeoutMs });
}

/** Killing `podman exec` or a shell does not end the processes that it started. A mark begins with the run directory. */
export async function killChecks(markPrefix: string): Promise<void> {
  for (const pid of (await markedProcesses(markPrefix)).keys()) kill(pid);
}

/** An orphan would stay a zombie, because the main process of most containers reaps only its own children. */
async function killChildrenFirst(mark: string): Promise<void> {
  for (let round = 0; round < reaping.rounds; round++) {
    const processes = await markedProcesses(mark);
    if (processes.size === 0) return;
    const parents = new Set(processes.values());
    for (const pid of processes.keys()) if (!parents.has(pid)) kill(pid);
    await delay(reaping.ms);
  }
  await killChecks(mark);
}

/** The parent of each process. */
async function markedProcesses(markPrefix: string): Promise<Map<number, number>> {
  const parents = new Map<number, number>();
  for (const pid of (await readdir("/proc")).filter((name) => /^\d+$/.test(name))) {
    // The process may have ended, or belong to another user.
    const read = (file: string): Promise<string> =>
      readFile(`/proc/${pid}/${file}`, "latin1").catch(() => "");
    if (`\0${await read("environ")}`.includes(`\0${markVariable}=${markPrefix}`))
      parents.set(Number(pid), Number(/^PPid:\s*(\d+)/m.exec(await read("status"))?.[1]));
  }
  return parents;
}

function timedOut(timeoutMs: number): Omit<Failure, "status"> {
  return { problem: `timed out after ${timeoutMs / 1000} s`, isTimeout: true };
}
