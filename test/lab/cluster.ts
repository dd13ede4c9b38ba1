/**
 * The built executable on the hosts of a lab: a service on each, restarted whenever it fails. Everything but the status is
 * asked through the executable's own commands or Debian's etcdctl, as a user would.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { AgentStatus } from "../../src/cluster/status/document.ts";
import { installed, serviceOf } from "./agent-service.ts";
import { type Host, type Lab, skipReason as labSkipReason, until } from "./hosts.ts";

/** The executable on this machine; hosts see this machine's files, so it has the same path there. */
export const executable = resolve(import.meta.dirname, "../../dist/agent");

/** The agent TTL of the lab's clusters, in seconds: short, so that tests need not wait half a minute. */
export const agentTtlSeconds = 5;
const statusIntervalMs = 200;

/** Why no cluster can be made here, or undefined. */
export async function skipReason(): Promise<string | undefined> {
  const reason = await labSkipReason();
  if (reason) return reason;
  if (!existsSync(executable)) return "dist/agent is not there; make it with: npm run build";
  if (!existsSync("/usr/bin/etcdctl")) return "needs Debian's etcdctl (package etcd-client)";
  if (!existsSync("/usr/bin/curl")) return "needs curl";
  return undefined;
}

/** A program that a unit can run: while it lives it adds a line with its start's id, the time, and its own number, 20 times a second. */
const beat = `#!/bin/bash
# A read that times out is a sleep without a new process.
exec 3<> <(:)
while :; do echo "$INVOCATION_ID $EPOCHREALTIME $$" >>/var/beat-$1; read -t 0.05 -u 3; done
`;

export class Cluster {
  readonly lab: Lab;
  readonly #members: readonly Host[];
  readonly #ttlSeconds: number;

  /** `members` are the first so many hosts of the lab; all of them if absent. */
  constructor(lab: Lab, { ttlSeconds = agentTtlSeconds, members = lab.hosts.length } = {}) {
    this.lab = lab;
    this.#members = lab.hosts.slice(0, members);
    this.#ttlSeconds = ttlSeconds;
  }

  /** Members that are on. */
  get hosts(): readonly Host[] {
    return this.#members.filter((host) => host.on);
  }

  /** Starts the agent on every host and waits until all of them name the same leader. */
  async start(): Promise<void> {
    for (const host of this.hosts) {
      await serviceOf(host).install(host, this.#wordsFor(host));
      host.write("/usr/local/bin/beat", beat);
      await host.must(`chmod +x /usr/local/bin/beat && ln -s ${executable} ${installed}`);
    }
    await Promise.all(this.hosts.map((host) => this.startAgent(host)));
    await this.leader();
  }

  #wordsFor(host: Host): string[] {
    const initial = this.#members.map(({ name, ip }) => `${name}=http://${ip}:2380`).join(",");
    return [
      `run --name ${host.name}`,
      "--data-dir /var/lib/argosy",
      `--initial-cluster ${initial}`,
      `--agent-ttl ${this.#ttlSeconds}s`,
      `--metadata host=${host.name}`,
      "--log-level debug",
    ];
  }

  startAgent(host: Host): Promise<void> {
    return serviceOf(host).start(host);
  }

  restartAgent(host: Host): Promise<void> {
    return serviceOf(host).restart(host);
  }

  /** Restarts the agent with these flags beside its usual ones, and waits until it is there. */
  async configure(host: Host, ...flags: readonly string[]): Promise<void> {
    await serviceOf(host).install(host, [...this.#wordsFor(host), ...flags]);
    await this.restartAgent(host);
    await until(`the agent of ${host.name} answers`, () => this.status(host));
  }

  /** `agent WORDS` in a host; gives its standard output, rejects for an exit code other than 0. */
  agent(host: Host, ...words: readonly string[]): Promise<string> {
    return host.must([executable, ...words]);
  }

  /** Debian's etcdctl in `from`, speaking to `to`. */
  etcdctl(from: Host, to: Host, line: string, input = ""): Promise<string> {
    const command = `ETCDCTL_API=3 etcdctl --endpoints http://${to.ip}:2379 ${line}`;
    return from.must(command, { input });
  }

  /** What the host's own agent says; undefined while it does not answer. */
  async status(host: Host): Promise<AgentStatus | undefined> {
    // Callers poll. `agent status -o json` prints the same document, for ten times the CPU time.
    await pause(statusIntervalMs);
    const outcome = await host.exec(
      "curl -sf --max-time 10 --noproxy '*' http://127.0.0.1:2379/argosy/v1/status",
    );
    return outcome.code === 0 ? (JSON.parse(outcome.stdout) as AgentStatus) : undefined;
  }

  /** The host whose member leads, once all running agents agree. */
  leader(): Promise<Host> {
    return until("all agents name one leader", async () => {
      const all = await Promise.all(this.hosts.map((host) => this.status(host)));
      const leaders = new Set(all.map((status) => status?.cluster.leader ?? null));
      const [id] = leaders;
      if (leaders.size !== 1 || !id) return undefined;
      const name = all[0]?.members.find((member) => member.id === id)?.name;
      return this.hosts.find((host) => host.name === name);
    });
  }

  /** kill -9 of the agent alone; it is started again. */
  killAgent(host: Host): Promise<void> {
    return serviceOf(host).kill(host);
  }

  /** All logs, for a failed test's report. */
  logs(): string {
    return this.#members
      .map((host) => {
        try {
          return `--- ${host.name}\n${host.read("/var/log/argosy.log").split("\n").slice(-40).join("\n")}`;
        } catch {
          return `--- ${host.name}: no log`;
        }
      })
      .join("\n");
  }
}
