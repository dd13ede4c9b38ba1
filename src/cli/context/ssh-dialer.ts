/** TLS connections to the servers, over the route of a credentials file. The ssh user only forwards bytes, so it needs no shell. */
import { createHash } from "node:crypto";
import type { Agent } from "node:https";
import type { Duplex } from "node:stream";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { AgentError } from "../../base/errors.ts";
import { securePool } from "../../host/http-request.ts";
import { CliError } from "../errors.ts";
import type { SshLogin } from "../setup/procedures/ssh/login.ts";
import type { Terminal } from "../terminal.ts";
import type { CredentialsFile } from "./credentials-file.ts";
import { sshLogin } from "./ssh-logins.ts";
import { destinationsOf, type SshRoute } from "./ssh-route.ts";

type Protocol = "h2" | "http/1.1";

/** Each may be an ssh process. */
const idleMax = 4;

export class SshDialer {
  readonly #route: SshRoute;
  readonly #servers: readonly URL[];
  readonly #tls: ConnectionOptions;
  readonly #terminal: Terminal;
  /** By destination: whether the last attempt succeeded. */
  readonly #works = new Map<string, boolean>();
  /** By protocol and host: the connections that `prepare` opened. */
  readonly #spare = new Map<string, TLSSocket[]>();
  readonly #pools = new Map<string, Agent>();

  constructor(route: SshRoute, file: CredentialsFile, tls: ConnectionOptions, terminal: Terminal) {
    this.#route = route;
    this.#servers = file.endpoints.split(",").flatMap((url) => URL.parse(url) ?? []);
    this.#tls = tls;
    this.#terminal = terminal;
    process.once("exit", () => {
      // A stopped agent also rejects forwards, so its login stays shared if another server responds.
      if ([...this.#works.values()].includes(true)) return;
      for (const destination of this.#works.keys()) this.#login(destination).stopSharingIfRejected();
    });
  }

  /** For `secureRequest`. */
  pool(url: URL): Agent {
    const pool =
      this.#pools.get(url.host) ??
      Object.assign(securePool({ maxFreeSockets: idleMax }), {
        createConnection: (_options: unknown, done: (error: unknown, socket?: Duplex) => void) =>
          void this.dial(url, "http/1.1").then((socket) => done(null, socket), done),
      });
    this.#pools.set(url.host, pool);
    return pool;
  }

  /** Connects ahead of a request, so that the login does not count against its time limit. Throws like `dial`. */
  async prepare(url: URL, protocol: Protocol): Promise<void> {
    const idle = protocol === "h2" ? [] : Object.values(this.pool(url).freeSockets).flat();
    if (idle.some((socket) => !socket!.destroyed)) return;
    const socket = await this.dial(url, protocol);
    this.#sparesOf(url, protocol).push(socket);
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
    const spare = this.#sparesOf(url, protocol).pop();
    if (spare) return spare;
    const hasFailed = (destination: string): number => Number(this.#works.get(destination) === false);
    const destinations = destinationsOf(
      this.#route,
      url.hostname,
      this.#servers.map(({ hostname }) => hostname),
    );
    let failure: unknown;
    for (const destination of destinations.sort((a, b) => hasFailed(a) - hasFailed(b))) {
      try {
        const socket = await this.#through(destination, url, protocol);
        this.#works.set(destination, true);
        return socket;
      } catch (error) {
        this.#works.set(destination, false);
        failure ??= error;
      }
    }
    throw failure;
  }

  #sparesOf(url: URL, protocol: Protocol): TLSSocket[] {
    const open = this.#spare.get(protocol + url.host)?.filter((socket) => !socket.destroyed) ?? [];
    this.#spare.set(protocol + url.host, open);
    return open;
  }

  async #through(destination: string, url: URL, protocol: Protocol): Promise<TLSSocket> {
    const host = url.hostname.replace(/^\[|\]$/g, "");
    try {
      return await this.#login(destination).connect({
        target: targetOf(url),
        others: this.#servers.map(targetOf),
        startTls: (socket) => connect({ ...this.#tls, socket, host, ALPNProtocols: [protocol] }),
      });
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      const endpoint = url.origin;
      throw new CliError(`cannot reach ${endpoint}: ${error.message}`, { code: "cli.unreachable", endpoint });
    }
  }

  #login(destination: string): SshLogin {
    const { AGENT_SSH_OPTION: option } = this.#terminal.environment;
    // Two clusters may use the same private addresses.
    const scope = createHash("sha256").update(String(this.#tls.cert)).digest("hex").slice(0, 8);
    return sshLogin({ destination, sshOptions: option ? [option] : [], scope }, this.#terminal);
  }
}

const targetOf = ({ hostname, port }: URL): string => `${hostname}:${port || 443}`;
