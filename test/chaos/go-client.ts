/**
 * `npm run chaos -- --go-client`: etcd's official Go client with short deadlines, against three processes under faults. That client
 * repeats even a write after some statuses, so the history shows whether a server ever sends one for a write that it proposed.
 *
 * The checkers need a whole history in memory. A long run is therefore a series of rounds, each with a new cluster and the next seed.
 */
import { mkdir } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";
import { countWrites } from "../checker/once.ts";
import { buildEtcdGo, EtcdGo } from "../clients/etcd-go.ts";
import { freePort } from "../support/ports.ts";
import { seededRandom } from "../support/random.ts";
import { until } from "../support/until.ts";
import { type ChaosClients, type ChaosResult, runChaos } from "./chaos.ts";
import type { FaultKind } from "./plan.ts";
import { ProcessSite } from "./process-site.ts";

export interface GoClientOptions {
  readonly seed: number;
  readonly minutes: number;
  /** The agent to test, if not the checkout's. */
  readonly executable: string | undefined;
  /** Each failed round gets a directory in it. */
  readonly keepIn: string;
  /** Rejects when the run must stop. */
  readonly stopped: Promise<never>;
}

const roundMinutesMax = 2;
const voters = 3;
const faults: ReadonlySet<FaultKind> = new Set(["kill", "pause", "delay", "drop"]);
const timeoutsMs = [20, 80] as const;
/**
 * Real clocks differ far less. With equal rates, a repeated request has under a millisecond to reach the server, which a busy
 * machine rarely allows.
 */
const slowClockRate = 0.7;

/** Prints the progress and a summary. Returns true if no round had a violation. */
export async function runGoClient(options: GoClientOptions): Promise<boolean> {
  const cache = join(homedir(), ".cache", "argosy-test", "etcd-go");
  await mkdir(cache, { recursive: true });
  const program = await buildEtcdGo(cache);
  const rounds = Math.ceil(options.minutes / roundMinutesMax);
  const total = new Summary();
  for (let seed = options.seed; seed < options.seed + rounds; seed++) {
    const result = await runRound({ ...options, seed, minutes: options.minutes / rounds }, program);
    total.add(result);
    console.log(`seed ${seed}: ${result.judged}\nso far: ${total}\n`);
  }
  const isTested = total.counts.timedOutApplied > 0;
  if (!isTested)
    console.log(
      "no timed-out write was applied, so the run could not detect a repeated one; run it for longer",
    );
  const isPassed = isTested && total.counts.violations === 0 && total.counts.appliedTwice === 0;
  console.log(
    `Go client, seed ${options.seed}, ${options.minutes} min: ${isPassed ? "passed" : "FAILED"}; ${total}`,
  );
  return isPassed;
}

async function runRound(options: GoClientOptions, program: string): Promise<ChaosResult> {
  const { seed, minutes, executable } = options;
  const flags = { "snapshot-count": "1000", "log-level": "info" };
  await using site = await ProcessSite.make({ slots: voters, flags, executable, faults, relaysPeers: true });
  using go = new EtcdGo(program);
  const given = executable === undefined ? "" : ` --executable ${executable}`;
  const run = runChaos(
    {
      seed,
      voters,
      durationMs: minutes * 60_000,
      clients: 14,
      keepIn: join(options.keepIn, `seed-${seed}`),
      again: `npm run chaos -- --go-client --seed ${seed} --minutes ${minutes}${given}`,
    },
    { site, print: (line) => console.log(line), startClients: () => startClients(seed, site, go) },
  );
  const result = await Promise.race([options.stopped, run]);
  if (!go.isRunning) throw new Error("the Go client exited during the run");
  return result;
}

/** Clients 0 to 7 get all servers as endpoints. Two each go through a worker, the gRPC proxy and the gateway. */
async function startClients(seed: number, site: ProcessSite, go: EtcdGo): Promise<ChaosClients> {
  const servers = Array.from({ length: voters }, (_, slot) => site.clientUrl(slot));
  const addresses = servers.map((url) => new URL(url).host).join(",");
  const proxy = (name: string): Promise<string> =>
    startRelay(site, name, (address) => [
      name,
      "start",
      `--endpoints=${addresses}`,
      `--listen-addr=${address}`,
    ]);
  const relays = await Promise.all([
    startRelay(site, "worker", (address) => [
      "run",
      "--role=worker",
      "--name=worker",
      "--data-dir=worker-data",
      "--units=off",
      "--network=off",
      `--servers=${servers.join(",")}`,
      `--listen-client-urls=http://${address}`,
    ]),
    proxy("grpc-proxy"),
    proxy("gateway"),
  ]);
  const routes = [servers, servers, servers, servers, ...relays.map((url) => [url])];
  const random = seededRandom(seed);
  return {
    // The length is coprime with the number of routes, so that each route gets different programs.
    programs: ["register", "crowd", "register", "bank", "register", "counter"],
    thinkMs: [0, 150],
    send: (client, call) =>
      go.send({
        endpoints: routes[client % routes.length]!,
        timeoutMs: random.between(...timeoutsMs),
        clockRate: random.pick([1, slowClockRate]),
        call,
      }),
  };
}

/** Starts a process that forwards clients to the servers, and returns its URL once it does. */
async function startRelay(
  site: ProcessSite,
  name: string,
  command: (address: string) => string[],
): Promise<string> {
  const address = `127.0.0.1:${await freePort()}`;
  site.startHelper(name, command(address));
  await until(`the ${name} is healthy`, () =>
    fetch(`http://${address}/health`).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  return `http://${address}`;
}

class Summary {
  readonly counts = {
    operations: 0,
    acknowledged: 0,
    timedOut: 0,
    timedOutApplied: 0,
    appliedTwice: 0,
    violations: 0,
  };
  readonly #faults = new Map([...faults].map((kind): [string, number] => [kind, 0]));

  add({ history, operations, faults, problems }: ChaosResult): void {
    const writes = countWrites(history);
    this.counts.operations += history.operations.length;
    this.counts.acknowledged += operations.ok;
    this.counts.timedOut += writes.timedOut;
    this.counts.timedOutApplied += writes.timedOutApplied;
    this.counts.appliedTwice += writes.appliedTwice;
    this.counts.violations += problems.length;
    for (const [kind, count] of faults) this.#faults.set(kind, this.#faults.get(kind)! + count);
  }

  toString(): string {
    const { operations, acknowledged, timedOut, timedOutApplied, appliedTwice, violations } = this.counts;
    return [
      `${operations} operations (${acknowledged} acknowledged)`,
      `${timedOut} timed-out writes (${timedOutApplied} applied)`,
      `faults: ${[...this.#faults].map(([kind, count]) => `${kind} ${count}`).join(", ")}`,
      `${appliedTwice} writes applied twice`,
      `${violations} violations`,
    ].join("; ");
  }
}
