/**
 * Carries any number of connections over one login where ssh processes cannot share it, as on Windows. One `ssh -N` forwards a loopback
 * port to each server's client port. Other local users can connect to these ports, but the servers require a client certificate.
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { type SshPorts, SshProcess } from "./process.ts";

const loopback = "127.0.0.1";
const pollMs = 20;

/**
 * `ssh -N` ignores its input, so it would outlive a killed command. This ends it when the input closes, and keeps it running through a
 * Ctrl-C that the command handles. Windows ends a child together with its parent.
 */
const tiedToInput =
  process.platform === "win32"
    ? []
    : ["/bin/sh", "-c", 'trap "" INT; exec 3<&0; { read _ <&3; kill $$; } >/dev/null 2>&1 & exec "$@"', "sh"];

export class PortForwarder {
  readonly ssh: SshProcess;
  /** The local port of each `HOST:PORT`. */
  readonly #ports: ReadonlyMap<string, number>;
  #hasEnded = false;

  private constructor(ssh: SshProcess, ports: ReadonlyMap<string, number>) {
    this.ssh = ssh;
    this.#ports = ports;
    ssh.child.stdout.resume();
    for (const event of ["exit", "error"])
      ssh.child.once(event, () => {
        this.#hasEnded = true;
      });
  }

  /** `words` end with the destination. */
  static async start(
    words: readonly string[],
    targets: readonly string[],
    ports: SshPorts,
  ): Promise<PortForwarder> {
    const local = await freePorts(targets);
    const forwards = [...local].flatMap(([target, port]) => ["-L", `${loopback}:${port}:${target}`]);
    // The user's own forwards may be in use by another session.
    const options = ["-N", "-o", "ClearAllForwardings=no", "-o", "ExitOnForwardFailure=no"];
    return new PortForwarder(
      new SshProcess([...tiedToInput, "ssh", ...options, ...forwards, ...words], ports),
      local,
    );
  }

  serves(target: string): boolean {
    return !this.#hasEnded && this.#ports.has(target);
  }

  /** ssh listens once it has logged in. Null if it ends first, or is ended because `signal` has fired. */
  async connect(target: string, signal: AbortSignal): Promise<Socket | null> {
    for (; !this.#hasEnded && !signal.aborted; await pause(pollMs)) {
      const socket = connect({ host: loopback, port: this.#ports.get(target)!, noDelay: true });
      if (!(await once(socket, "connect").catch(() => null))) continue;
      this.ssh.markLoggedIn();
      return socket;
    }
    this.ssh.child.kill();
    await this.ssh.ended;
    return null;
  }
}

async function freePorts(targets: readonly string[]): Promise<Map<string, number>> {
  const servers = targets.map(() => createServer((socket) => socket.destroy()).listen(0, loopback));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = new Map(targets.map((target, at) => [target, (servers[at]!.address() as AddressInfo).port]));
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}
