/** What the tests of membership share: asking whole agents, load, waiting for facts. */
import { KvError } from "../../src/store/state/errors.ts";
import type { Member } from "../../src/store/state/kv.ts";
import type { TestAgent, TestCluster } from "../support/agents.ts";
import { until } from "../support/until.ts";

export const fast = { "heartbeat-interval": "20", "election-timeout": "200" };
/** The cluster is asked again until it is healthy for 5 seconds; tests of other things leave that out. */
export const loose = { ...fast, "strict-reconfig-check": "false" };

export type Server = NonNullable<TestAgent["agent"]["server"]>;

export function serverOf(agent: TestAgent): Server {
  return agent.agent.server!;
}

export function isRunning(agent: TestAgent): boolean {
  try {
    return agent.agent.server !== null;
  } catch {
    return false;
  }
}

export function leaderOf(cluster: TestCluster): Promise<TestAgent> {
  return until("there is a leader", () =>
    cluster.agents.find((agent) => isRunning(agent) && serverOf(agent).shell.role === "leader"),
  );
}

export async function followerOf(cluster: TestCluster): Promise<TestAgent> {
  const leader = await leaderOf(cluster);
  return cluster.agents.find((agent) => agent !== leader && isRunning(agent))!;
}

export async function add(at: TestAgent, peerUrl: string, isLearner = false): Promise<Member> {
  const { member } = await serverOf(at).admin.call("MemberAdd", { peerURLs: [peerUrl], isLearner });
  return member!;
}

/** Names, those of learners with a question mark behind. */
export async function membersAt(agent: TestAgent): Promise<string> {
  const { members } = await serverOf(agent).kv.memberList({ linearizable: true });
  return members
    .map((member) => `${member.name}${member.isLearner ? "?" : ""}`)
    .sort()
    .join();
}

export async function put(at: TestAgent, key: string, value = "x"): Promise<void> {
  await serverOf(at).kv.put({ key: Buffer.from(key), value: Buffer.from(value) });
}

/** Names of all keys with a prefix, linearizable. */
export async function keysAt(agent: TestAgent, prefix: string): Promise<string[]> {
  const end = Buffer.from(prefix);
  end[end.length - 1]! += 1;
  const { kvs } = await serverOf(agent).kv.range({
    key: Buffer.from(prefix),
    range_end: end,
    keys_only: true,
  });
  return kvs.map((kv) => Buffer.from(kv.key).toString());
}

/** Some writers at once: one would stand still for seconds with the member that it asked. */
const lanes = 4;

/** Writes one key after the other wherever it can, and keeps the names of those that were acknowledged. */
export class Load {
  readonly acknowledged: string[] = [];
  readonly #done: Promise<unknown>;
  #running = true;

  constructor(cluster: TestCluster, prefix = "load/") {
    this.#done = Promise.all(Array.from({ length: lanes }, (_, lane) => this.#run(cluster, prefix, lane)));
  }

  async end(): Promise<string[]> {
    this.#running = false;
    await this.#done;
    return this.acknowledged;
  }

  async #run(cluster: TestCluster, prefix: string, lane: number): Promise<void> {
    for (let i = lane; this.#running; i += lanes) {
      const running = cluster.agents.filter(isRunning);
      const agent = running[Math.floor(i / lanes) % Math.max(1, running.length)];
      const key = `${prefix}${String(i).padStart(6, "0")}`;
      try {
        if (agent === undefined) throw new KvError("kv.stopped");
        await put(agent, key);
        this.acknowledged.push(key);
      } catch {
        await new Promise((resolve) => setTimeout(resolve, 10));
      }
    }
  }
}

/** Whether `agent` has all of `keys`; the first few that it lacks. */
export async function lacking(
  agent: TestAgent,
  keys: readonly string[],
  prefix = "load/",
): Promise<string[]> {
  const found = new Set(await keysAt(agent, prefix));
  return keys.filter((key) => !found.has(key)).slice(0, 5);
}
