/** TLS connections over `ssh -W`. The ssh user only forwards bytes, so it needs no shell and no privileges. */
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { lstatSync, mkdirSync } from "node:fs";
import { Agent } from "node:https";
import { Duplex } from "node:stream";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { isatty } from "node:tty";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { isForwardRejected, sshProblem } from "../../setup/core/ssh-problem.ts";
import { CliError } from "../errors.ts";
import type { CredentialsFile, Environment } from "./credentials-file.ts";
import { destinationsOf, type SshRoute } from "./ssh-route.ts";

type Protocol = "h2" | "http/1.1";

/** On a terminal, ssh may be asking for a passphrase or about a host key. */
const loginMs = { terminal: 120_000, batch: 20_000 };
/** The ssh of a jump host keeps standard error open. */
const lastOutputMs = 100;
const stopMs = 2000;
const errorCharactersMax = 4096;

export class SshDialer {
  readonly #route: SshRoute;
  readonly #servers: readonly string[];
  readonly #tls: ConnectionOptions;
  readonly #environment: Environment;
  readonly #sharing: readonly string[];
  /** By destination: whether the last attempt succeeded. */
  readonly #works = new Map<string, boolean>();
  /** By protocol and host: the connections that `prepare` opened. */
  readonly #spare = new Map<string, TLSSocket>();
  /** The destinations that rejected a forward. Null once any connection has worked. */
  #rejecting: Set<string> | null = new Set();
  readonly #pools = new Map<string, Agent>();

  constructor(route: SshRoute, file: CredentialsFile, tls: ConnectionOptions, environment: Environment) {
    this.#route = route;
    this.#servers = file.endpoints.split(",").flatMap((url) => URL.parse(url)?.hostname ?? []);
    this.#tls = tls;
    this.#environment = environment;
    this.#sharing = sharingOptions(String(tls.cert));
  }

  /** Connections stay open, because on Windows each one costs a login. */
  pool(url: URL): Agent {
    const pool =
      this.#pools.get(url.host) ??
      Object.assign(new Agent({ keepAlive: true }), {
        createConnection: (_options: unknown, done: (error: unknown, socket?: Duplex) => void) =>
          void this.dial(url, "http/1.1").then((socket) => done(null, socket), done),
      });
    this.#pools.set(url.host, pool);
    return pool;
  }

  /** Connects ahead of a request, so that the login does not count against its time limit. Throws like `dial`. */
  async prepare(url: URL, protocol: Protocol): Promise<void> {
    if (protocol !== "h2" && Object.keys(this.pool(url).freeSockets).length > 0) return;
    const socket = await this.dial(url, protocol);
    this.#spare.get(protocol + url.host)?.destroy();
    this.#spare.set(protocol + url.host, socket);
  }

  /** For gRPC: the endpoints from the first reachable one on. Throws like `dial`. */
  async reachable(endpoints: readonly string[]): Promise<string[]> {
    let failure: unknown;
    for (const [at, endpoint] of endpoints.entries()) {
      try {
        if (endpoint.startsWith("https:")) await this.prepare(new URL(endpoint), "h2");
        return endpoints.slice(at);
      } catch (error) {
        failure ??= error;
      }
    }
    throw failure;
  }

  /** Throws CliError if ssh fails, and Node's error if TLS does. No request has been sent in either case. */
  async dial(url: URL, protocol: Protocol): Promise<TLSSocket> {
    const spare = this.#spare.get(protocol + url.host);
    this.#spare.delete(protocol + url.host);
    if (spare && !spare.destroyed) return spare;
    const hasFailed = (destination: string): number => Number(this.#works.get(destination) === false);
    const destinations = destinationsOf(this.#route, url.hostname, this.#servers);
    let failure: unknown;
    for (const destination of destinations.sort((a, b) => hasFailed(a) - hasFailed(b))) {
      try {
        const socket = await this.#through(destination, url, protocol);
        this.#works.set(destination, true);
        this.#rejecting = null;
        return socket;
      } catch (error) {
        this.#works.set(destination, false);
        failure ??= error;
      }
    }
    throw failure;
  }

  #through(destination: string, url: URL, protocol: Protocol): Promise<TLSSocket> {
    const env = this.#environment;
    const mayPrompt = !env.AGENT_SSH_BATCH && ([0, 1, 2].some(isatty) || Boolean(env.SSH_ASKPASS));
    const options = [
      ...(env.AGENT_SSH_OPTION ? [env.AGENT_SSH_OPTION] : []),
      ...this.#sharing,
      ...(mayPrompt ? [] : ["BatchMode=yes"]),
      "RemoteCommand=none",
      "ConnectTimeout=8",
      "ServerAliveInterval=4",
    ];
    const words = [
      ...options.flatMap((option) => ["-o", option]),
      "-W",
      `${url.hostname}:${url.port || 443}`,
    ];
    // A shared login needs no terminal. In its own process group, ssh survives a Ctrl-C that the command handles.
    const detached = this.#sharing.length > 0 && (!mayPrompt || this.#works.get(destination) === true);
    const child = spawn("ssh", [...words, "--", destination], { env, detached });
    const stream = new Duplex({
      // TLS inherits this. HTTP/2 and the pool notice a lost connection only when it closes.
      allowHalfOpen: false,
      read: () => void child.stdout.resume(),
      // If ssh has ended, its exit says why.
      write: (chunk, _encoding, done) => void child.stdin.write(chunk, () => done()),
      final: (done) => void child.stdin.end(() => done()),
    });
    child.stdin.on("error", () => {});
    child.stdout.on("data", (chunk) => stream.push(chunk) || child.stdout.pause());
    let said = "";
    child.stderr.on("data", (chunk) => {
      said = (said + chunk).slice(-errorCharactersMax);
    });
    const host = url.hostname.replace(/^\[|\]$/g, "");
    const socket = connect({ ...this.#tls, socket: stream, host, ALPNProtocols: [protocol] });
    socket.once("close", () => child.kill());
    return new Promise((resolve, reject) => {
      const fail = (problem: string): void => {
        const endpoint = url.origin;
        reject(new CliError(`cannot reach ${endpoint}: ${problem}`, { code: "cli.unreachable", endpoint }));
        socket.destroy();
      };
      const failed = (fallback: string): void => {
        if (isForwardRejected(said)) this.#endSharingAtExit(destination, options);
        fail(sshProblem(destination, said.trim() || fallback));
      };
      const timer = setTimeout(failed, loginMs[mayPrompt ? "terminal" : "batch"], "timed out");
      const exited = (): void => void setTimeout(failed, lastOutputMs, "the connection was closed");
      child.once("exit", exited).on("error", (error) => {
        fail(
          errnoOf(error) === "ENOENT" ? "ssh is not installed; install OpenSSH's client" : messageOf(error),
        );
      });
      socket.on("error", reject).once("close", () => clearTimeout(timer));
      socket.once("secureConnect", () => {
        clearTimeout(timer);
        child.off("exit", exited).stdout.once("close", () => stream.push(null));
        resolve(socket);
      });
    });
  }

  /** A login keeps the policy that sshd had when it began. A stopped agent looks the same, so it stays shared if another server responds. */
  #endSharingAtExit(destination: string, options: readonly string[]): void {
    if (this.#sharing.length === 0 || !this.#rejecting || this.#rejecting.has(destination)) return;
    this.#rejecting.add(destination);
    const words = [...options.flatMap((option) => ["-o", option]), "-O", "stop", "--", destination];
    process.once("exit", () => {
      if (this.#rejecting)
        spawnSync("ssh", words, { env: this.#environment, stdio: "ignore", timeout: stopMs });
    });
  }
}

/** Lets the following commands reuse a login. Windows' ssh cannot. The path is in /tmp because a socket's may have only 103 bytes on macOS. */
function sharingOptions(certificate: string): string[] {
  const user = process.geteuid?.();
  if (user === undefined) return [];
  const directory = `/tmp/argosy-ssh-${user}`;
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const stats = lstatSync(directory);
    if (!stats.isDirectory() || stats.uid !== user || stats.mode & 0o077) return [];
  } catch {
    return [];
  }
  // Two clusters may use the same private addresses.
  const scope = createHash("sha256").update(certificate).digest("hex").slice(0, 8);
  return ["ControlMaster=auto", `ControlPath=${directory}/${scope}-%C`, "ControlPersist=60"];
}
