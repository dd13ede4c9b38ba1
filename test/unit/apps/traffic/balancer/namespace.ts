/** A network namespace that lasts as long as the node.ts process in it. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import type { Actions } from "./node.ts";

const program = fileURLToPath(new URL("node.ts", import.meta.url));

export class Namespace {
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#child = child;
  }

  /** `setup` is a shell command that runs first, in a private mount namespace. */
  static async create(setup = "true"): Promise<Namespace> {
    const script = `ip link set lo up && ${setup} && exec "$0" "$1"`;
    const child = spawn("unshare", ["--net", "--mount", "sh", "-c", script, process.execPath, program], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
      env: { ...process.env, NODE_OPTIONS: "" },
    });
    const namespace = new Namespace(child);
    await namespace.call("report");
    return namespace;
  }

  get pid(): number {
    return this.#child.pid!;
  }

  /** One call at a time. */
  async call<Name extends keyof Actions>(
    name: Name,
    ...args: Parameters<Actions[Name]>
  ): Promise<Awaited<ReturnType<Actions[Name]>>> {
    this.#child.send([name, ...args]);
    const [{ result }] = await once(this.#child, "message", { signal: AbortSignal.timeout(60_000) });
    return result;
  }

  sh(script: string): string {
    return execFileSync("nsenter", ["-n", "-m", "-t", String(this.pid), "sh", "-ec", script], {
      encoding: "utf8",
    });
  }

  /** Attaches a container to this host's bridge, as the CNI plugin does. */
  attach(container: Namespace, address: string): void {
    const port = `veth${String(container.pid).padStart(8, "0")}`;
    this.sh(`ip link add ${port} type veth peer name eth0 netns ${container.pid}
      ip link set ${port} master cni0 up; ip link set ${port} type bridge_slave hairpin on`);
    container.sh(`ip address add ${address}/24 dev eth0; ip link set eth0 up
      ip route add default via ${address.replace(/\d+$/, "1")}`);
  }

  /** Connects two hosts, with the addresses `prefix`.1 here and `prefix`.2 there. */
  link(other: Namespace, device: string, prefix: string): void {
    this.sh(`ip link add ${device} type veth peer name ${device} netns ${other.pid}
      ip address add ${prefix}.1/24 dev ${device}; ip link set ${device} up`);
    other.sh(`ip address add ${prefix}.2/24 dev ${device}; ip link set ${device} up`);
  }

  close(): void {
    this.#child.disconnect();
  }
}
