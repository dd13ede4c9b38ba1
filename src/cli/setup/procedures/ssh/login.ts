/** A command's login to one host, through the user's own ssh. It carries the shell of the setup commands, and connections to the API. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { Duplex, type Readable, type Writable } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";
import type { TLSSocket } from "node:tls";
import { isatty } from "node:tty";
import { type AgentError, errnoOf } from "../../../../base/errors.ts";
import { lazy } from "../../../../base/lazy.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { isForwardRejected, isLoginRejected, sshProblem } from "../core/ssh-problem.ts";
import { type SshSettings, sshSettings } from "../core/ssh-settings.ts";
import { failure, usageError } from "../errors.ts";
import { readConfiguration } from "./configuration.ts";
import { PortForwarder } from "./port-forwarder.ts";
import { lastOutputMs, type SshPorts, SshProcess } from "./process.ts";

export interface LoginOptions {
  /** As ssh takes it: `[USER@]HOST` or `ssh://[USER@]HOST[:PORT]`. */
  readonly destination: string;
  /** Each is passed to ssh with -o. */
  readonly sshOptions: readonly string[];
  /** For API calls. Later commands with the same scope reuse the login. */
  readonly scope?: string;
}

export interface Forward {
  /** `HOST:PORT`, as the ssh server reaches it. */
  readonly target: string;
  /** The targets that the command may need later. */
  readonly others: readonly string[];
  startTls(stream: Duplex): TLSSocket;
}

/** A failed login is not repeated for each server behind it, which could trigger the host's rate limit. */
const retryAfterMs = 5000;
const handshakeMs = 20_000;
const stopMs = 2000;

export class SshLogin {
  readonly destination: string;
  readonly #ports: SshPorts;
  readonly #mayPrompt: boolean;
  /** Its `words` end with the destination. */
  readonly #settings: () => Promise<SshSettings>;
  /** Connections open one at a time, because those that start before a login exists would each log in. */
  readonly #queue = new SerialQueue();
  #forwarder: PortForwarder | undefined;
  #sharedConnections = 0;
  #failure: { readonly error: AgentError; readonly untilMs: number } | undefined;
  /** Set once the host has rejected a forward through a master connection of ours. */
  #rejectedWith: SshSettings | undefined;

  /** Throws AgentError. */
  constructor({ destination, sshOptions, scope }: LoginOptions, ports: SshPorts) {
    if (!/^[\w[][\w@.:/%+[\]-]{0,254}$/.test(destination))
      throw usageError(`${JSON.stringify(destination)} is not an ssh destination such as root@10.0.0.2`);
    const { AGENT_SSH_BATCH, SSH_ASKPASS } = ports.environment;
    const purpose = scope === undefined ? "setup" : "api";
    const mayPrompt =
      !AGENT_SSH_BATCH && (purpose === "setup" || [0, 1, 2].some(isatty) || Boolean(SSH_ASKPASS));
    const given = sshOptions.flatMap((option) => ["-o", option]);
    this.destination = destination;
    this.#ports = ports;
    this.#mayPrompt = mayPrompt;
    this.#settings = lazy(async () => {
      const facts = await readConfiguration([...given, "--", destination], scope, ports);
      const settings = sshSettings({ ...facts, purpose, mayPrompt });
      return { ...settings, words: [...given, ...settings.words, "--", destination] };
    });
  }

  /** False if the shell and the connections to the API need a login each. */
  async isShared(): Promise<boolean> {
    return (await this.#settings()).master !== null;
  }

  /** Runs `sh` on the host, with its commands on standard input. */
  async startShell(): Promise<SshProcess> {
    const { words } = await this.#settings();
    return new SshProcess(["ssh", "-T", "-o", "ClearAllForwardings=yes", ...words, "sh"], this.#ports);
  }

  /** Throws AgentError if ssh fails, and Node's error if TLS does. */
  connect(forward: Forward): Promise<TLSSocket> {
    return this.#queue.run(async () => {
      if (this.#failure && performance.now() < this.#failure.untilMs) throw this.#failure.error;
      const settings = await this.#settings();
      return settings.master ? this.#throughMaster(forward, settings) : this.#throughPort(forward, settings);
    });
  }

  /** A login keeps the policy that sshd had when it began, so later commands must not reuse one that may not forward. */
  stopSharingIfRejected(): void {
    if (!this.#rejectedWith) return;
    const options = { env: this.#ports.environment, stdio: "ignore", timeout: stopMs } as const;
    spawnSync("ssh", ["-O", "stop", ...this.#rejectedWith.words], options);
  }

  async #throughMaster({ target, startTls }: Forward, settings: SshSettings): Promise<TLSSocket> {
    // In its own process group, ssh survives a Ctrl-C that the command handles, but cannot prompt.
    const detached = !this.#mayPrompt || this.#sharedConnections > 0;
    const ssh = new SshProcess(["ssh", ...settings.words.toSpliced(-2, 0, "-W", target)], this.#ports, {
      detached,
    });
    const socket = startTls(streamOf(ssh.child.stdout, ssh.child.stdin));
    const signal = AbortSignal.timeout(settings.loginMs);
    try {
      if (!(await Promise.race([handshake(socket, signal), ssh.ended.then(() => false)]))) {
        await Promise.race([ssh.ended, signal.aborted || once(signal, "abort")]);
        if (settings.master === "argosy" && isForwardRejected(ssh.output)) this.#rejectedWith = settings;
        throw this.#failed(ssh, signal);
      }
    } catch (error) {
      ssh.child.kill();
      throw error;
    }
    ssh.markLoggedIn();
    this.#sharedConnections++;
    return socket.once("close", () => {
      this.#sharedConnections--;
      ssh.child.kill();
    });
  }

  async #throughPort({ target, others, startTls }: Forward, settings: SshSettings): Promise<TLSSocket> {
    if (!this.#forwarder?.serves(target))
      this.#forwarder = await PortForwarder.start(
        settings.words,
        [...new Set([target, ...others])],
        this.#ports,
      );
    const { ssh } = this.#forwarder;
    const loginSignal = AbortSignal.timeout(settings.loginMs);
    const stream = await this.#forwarder.connect(target, loginSignal);
    if (!stream) throw this.#failed(ssh, loginSignal);
    // On a real socket, Node 24.24 fails a request while the server's session tickets are unread.
    const socket = startTls(streamOf(stream, stream)).once("close", () => stream.destroy());
    const signal = AbortSignal.timeout(handshakeMs);
    if (await handshake(socket, signal)) return socket;
    await pause(lastOutputMs);
    throw this.#failed(ssh, signal);
  }

  #failed({ output }: SshProcess, timeout: AbortSignal): AgentError {
    const reason = timeout.aborted ? `${output}\ntimed out` : output || "the connection was closed";
    const error = failure(sshProblem(this.destination, reason));
    if (isLoginRejected(output)) this.#failure = { error, untilMs: performance.now() + retryAfterMs };
    return error;
  }
}

/** An error ends the stream, and the output of ssh says why. */
function streamOf(from: Readable, to: Writable): Duplex {
  const stream = new Duplex({
    // TLS inherits this. HTTP/2 and the pool notice a lost connection only when it closes.
    allowHalfOpen: false,
    read: () => void from.resume(),
    write: (chunk, _encoding, done) => void to.write(chunk, () => done()),
    final: (done) => void to.end(() => done()),
  });
  from.on("data", (chunk) => stream.push(chunk) || from.pause());
  from.on("error", () => {}).once("close", () => stream.push(null));
  return stream;
}

/** False if the connection ends or the time runs out first. Throws if TLS itself fails. */
async function handshake(socket: TLSSocket, signal: AbortSignal): Promise<boolean> {
  // `close` follows each error.
  socket.on("error", () => {});
  try {
    await once(socket, "secureConnect", { signal });
    return true;
  } catch (error) {
    socket.destroy();
    if (signal.aborted || ["ECONNRESET", "ECONNABORTED", "EPIPE"].includes(errnoOf(error) ?? ""))
      return false;
    throw error;
  }
}
