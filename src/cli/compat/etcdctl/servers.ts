/** From the flags to the servers: which ones, with TLS or without, on whose behalf, and how long to wait. */

import { withHost } from "../../../base/address-text.ts";
import { AgentError, messageOf } from "../../../base/errors.ts";
import { silent } from "../../../base/ports.ts";
import { systemClock } from "../../../host/clock.ts";
import { clientTlsOptions, TlsFileError } from "../../../host/tls/client-tls.ts";
import { parseEndpoint } from "../../../store/client/endpoint.ts";
import { RemoteKv } from "../../../store/client/remote-kv.ts";
import type { AdminRequest, AdminResponse, AdminRpc } from "../../../store/state/admin.ts";
import type { CallOptions } from "../../../store/state/kv.ts";
import { type CommandTls, commandTls } from "../../context/client-tls.ts";
import { readCredentials } from "../../context/credentials-file.ts";
import type { Call } from "./command.ts";
import { badArguments, CtlError, exitCode } from "./exit.ts";
import { asBadConnection } from "./refusal.ts";

/** What a handler works with. */
export interface Servers {
  readonly kv: RemoteKv;
  readonly options: CallOptions;
}

/** Where to, and how, if not as the global flags say: a mirror has two ends. */
export interface Target {
  readonly endpoints: readonly string[];
  readonly tls: Tls;
  readonly user: User | { readonly token: string } | null;
}

export interface Tls {
  /** Also for endpoints that do not say. */
  readonly wanted: boolean;
  readonly options: CommandTls;
}

export interface User {
  readonly name: string;
  readonly password: string;
}

interface Waiting {
  readonly patient?: boolean;
  /** Requests have no timeout: the command runs until it is stopped, and outlasts an outage of the servers. */
  readonly endless?: boolean;
}

/** The default timeout of commands that can keep a server busy for long. */
const patientMs = 30_000;

/** Etcd answers pings that come closer together with an end of the connection (etcd.md 1). */
const keepAliveMinMs = 6_000;

/** Does `work` with the servers of `--endpoints`. */
export async function withServers<Result>(
  call: Call,
  work: (servers: Servers) => Promise<Result>,
  waiting?: Waiting,
): Promise<Result> {
  return withTarget(call, await targetOf(call), work, waiting);
}

/** Like `withServers`, for a single request. */
export function send<Name extends AdminRpc>(
  call: Call,
  name: Name,
  request: AdminRequest<Name>,
  waiting?: Waiting,
): Promise<AdminResponse<Name>> {
  return withServers(call, ({ kv, options }) => kv.call(name, request, options), waiting);
}

/** What the global flags say. */
export async function targetOf(call: Call): Promise<Target> {
  return { endpoints: await endpointsOf(call), tls: await tlsOf(call), user: await userOf(call) };
}

/** Throws CtlError `badConnection` when the user is refused. */
export async function withTarget<Result>(
  { given, terminal }: Call,
  target: Target,
  work: (servers: Servers) => Promise<Result>,
  { patient, endless }: Waiting = {},
): Promise<Result> {
  const timeoutMs = patient && !given.has("command-timeout") ? patientMs : given.ms("command-timeout");
  const endpoints = usableEndpoints(target, (line) => terminal.complain(line));
  const reachable = await target.tls.options.dialer?.reachable(endpoints).catch((cause: unknown) => {
    throw new CtlError(exitCode.failed, messageOf(cause), { cause });
  });
  const kv = remote({
    endpoints: reachable ?? endpoints,
    tls: () => target.tls.options,
    requestTimeoutMs: endless ? Number.POSITIVE_INFINITY : timeoutMs,
    credentials: target.user ?? undefined,
    loginTimeoutMs: timeoutMs,
    connectTimeoutMs: Math.max(given.ms("dial-timeout"), 0) || patientMs,
    keepAlive: {
      everyMs: Math.max(given.ms("keepalive-time"), keepAliveMinMs),
      timeoutMs: Math.max(given.ms("keepalive-timeout"), 0) || patientMs,
    },
  });
  try {
    await kv.logIn().catch((error: unknown) => {
      throw asBadConnection(error, terminal);
    });
    if (endless && !(await kv.canConnect()))
      terminal.complain(`warning: cannot connect to ${endpoints.join(", ")}; retrying`);
    return await work({ kv, options: {} });
  } finally {
    kv.close();
  }
}

/** etcdctl ignores the path of an endpoint, and works as long as one endpoint of the list does. If none can, all are returned for their error. */
function usableEndpoints({ endpoints, tls }: Target, warn: (line: string) => void): string[] {
  const urls = endpoints.map((endpoint) =>
    withScheme(endpoint, tls).replace(/^(https?:\/\/[^/]+)\/.*/i, "$1"),
  );
  const problems = urls.map((url) => {
    try {
      parseEndpoint(url);
      return null;
    } catch (error) {
      return messageOf(error);
    }
  });
  if (!problems.includes(null)) return urls;
  for (const problem of problems) if (problem !== null) warn(`warning: skipping ${problem}`);
  return urls.filter((_, at) => problems[at] === null);
}

export function withScheme(endpoint: string, { wanted }: Tls): string {
  if (/:\/|^unixs?:\D/.test(endpoint)) return withHost(endpoint);
  return `${wanted ? "https" : "http"}://${withHost(endpoint)}`;
}

function remote(options: ConstructorParameters<typeof RemoteKv>[0]): RemoteKv {
  try {
    return new RemoteKv(options, { clock: systemClock, logger: silent });
  } catch (error) {
    throw new CtlError(exitCode.failed, messageOf(error), { cause: error });
  }
}

/** `--endpoints`, or who the domain of `--discovery-srv` names. */
export async function endpointsOf({ given }: Call): Promise<string[]> {
  const domain = given.text("discovery-srv");
  if (domain !== "") {
    const { discovered } = await import("./discovery.ts");
    return discovered(domain, given.text("discovery-srv-name"), given.yes("insecure-discovery"));
  }
  const endpoints = given
    .text("endpoints")
    .split(",")
    // etcdctl reads the list as CSV, so quotes from an environment file do no harm.
    .map((each) => each.replaceAll('"', "").trim());
  const named = endpoints.filter((endpoint) => endpoint !== "");
  return named.length > 0 ? named : ["127.0.0.1:2379"];
}

async function tlsOf({ given, terminal }: Call): Promise<Tls> {
  const files = { caFile: given.text("cacert"), certFile: given.text("cert"), keyFile: given.text("key") };
  const insecureSkipVerify = given.yes("insecure-skip-tls-verify");
  const path = given.text("credentials");
  if (!path || given.text("discovery-srv"))
    return tlsFrom(files, { insecureSkipVerify, always: !given.yes("insecure-transport") });
  try {
    const file = readCredentials(path, terminal.environment);
    return { wanted: true, options: await commandTls({ ...files, insecureSkipVerify }, file, terminal) };
  } catch (error) {
    throw error instanceof AgentError ? badArguments(error.message) : error;
  }
}

/** TLS is for `https` endpoints, and where a file or `always` asks for it. Throws CtlError for files that cannot be used. */
export function tlsFrom(
  files: { readonly caFile: string; readonly certFile: string; readonly keyFile: string },
  { insecureSkipVerify, always }: { insecureSkipVerify: boolean; always: boolean },
  flagPrefix = "",
): Tls {
  const given = Object.fromEntries(Object.entries(files).filter(([, path]) => path !== ""));
  const flags = { caFile: `${flagPrefix}cacert`, certFile: `${flagPrefix}cert`, keyFile: `${flagPrefix}key` };
  try {
    const options = clientTlsOptions({ ...given, insecureSkipVerify }, flags);
    return { wanted: always || Object.keys(given).length > 0, options };
  } catch (error) {
    if (!(error instanceof TlsFileError)) throw error;
    throw badArguments(error.message);
  }
}

async function userOf({ given, terminal }: Call): Promise<Target["user"]> {
  const token = given.text("auth-jwt-token");
  if (token !== "" && given.text("user") !== "")
    throw new CtlError(
      exitCode.badConnection,
      "--user and --auth-jwt-token cannot be set at the same time, choose one",
    );
  if (token !== "") return { token };
  return userFrom(given.text("user"), given.text("password"), () => askPassword(terminal, "Password: "));
}

export async function askPassword(terminal: Call["terminal"], prompt: string): Promise<string> {
  const { askPasswords } = await import("./password.ts");
  return (await askPasswords(terminal, [prompt]))[0]!;
}

/** `name`, or `name:password`; no password at all is asked for. Null: nobody in particular. */
export async function userFrom(
  user: string,
  password: string,
  ask: () => Promise<string>,
): Promise<User | null> {
  if (user === "") return null;
  const colon = user.indexOf(":");
  const found =
    password !== ""
      ? { name: user, password }
      : colon < 0
        ? { name: user, password: await ask() }
        : { name: user.slice(0, colon), password: user.slice(colon + 1) };
  // Without one of the two etcd's client goes on as nobody.
  return found.name === "" || found.password === "" ? null : found;
}
