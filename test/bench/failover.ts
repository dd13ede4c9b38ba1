/**
 * How long nobody can write after the leader's process was killed: three members with the same timeouts, SIGKILL of the leader,
 * and puts at both survivors until one is acknowledged. The dead member comes back and catches up before the next run.
 */
import { setTimeout as delay } from "node:timers/promises";
import { grpcFrame } from "../../src/store/state/wire/grpc-frame.ts";
import { PutRequest } from "../../src/store/state/wire/messages.ts";
import { BenchCluster } from "./cluster.ts";
import { LoadConnection } from "./http2-load-connection.ts";
import type { Figure } from "./measures.ts";
import type { Subject } from "./server.ts";
import { percentiles } from "./statistics.ts";

/** etcd's defaults, and ours; said here so that nobody's change of defaults changes the comparison. */
const timeouts = ["--heartbeat-interval", "100", "--election-timeout", "1000"];
/** A survivor is sent another put so often, whatever became of those before: some wait for a leader, others are refused. */
const putEveryMs = 5;
/** Between a member's return and the next kill, drawn anew: the kill shall not keep step with heartbeats. */
const pauseMs = [300, 700] as const;

export async function failover(subject: Subject, { runs }: { readonly runs: number }): Promise<Figure[]> {
  await using cluster = await BenchCluster.start(subject, 3, timeouts);
  const times: number[] = [];
  for (let run = 0; run < runs; run++) {
    await delay(pauseMs[0] + Math.random() * (pauseMs[1] - pauseMs[0]));
    const leader = await cluster.leader();
    times.push(await nextWrite(cluster, leader));
    await cluster.run(leader);
    await cluster.caughtUp(leader);
    console.error(`  ${subject.name}: run ${run + 1} of ${runs}, ${times.at(-1)?.toFixed(0)} ms`);
  }
  const { p50Ms, p99Ms } = percentiles(times);
  return [
    { what: `kill -9 of the leader to the next write, median of ${runs}`, value: p50Ms, unit: "ms" },
    { what: "  99 of 100 below", value: p99Ms, unit: "ms" },
    { what: "  slowest", value: Math.max(...times), unit: "ms" },
  ];
}

/** Milliseconds from the signal to the first acknowledged put. */
async function nextWrite(cluster: BenchCluster, leader: number): Promise<number> {
  const survivors = Array.from({ length: cluster.size }, (_, i) => i).filter((i) => i !== leader);
  const connections = await Promise.all(
    survivors.map((i) => LoadConnection.open("127.0.0.1", cluster.clientPort(i), "/etcdserverpb.KV/Put")),
  );
  const key = Buffer.from("bench/failover");
  const put = grpcFrame(PutRequest.encode({ key, value: Buffer.from(String(leader)) }));
  let killedMs = 0;
  const acknowledged = Promise.withResolvers<number>();
  const exit = cluster.kill(leader, () => {
    killedMs = performance.now();
  });
  await exit;
  const send = (): void => {
    for (const connection of connections)
      connection.call(put, (ok) => ok && acknowledged.resolve(performance.now()));
  };
  const timer = setInterval(send, putEveryMs);
  send();
  try {
    return (await acknowledged.promise) - killedMs;
  } finally {
    clearInterval(timer);
    for (const connection of connections) connection.close();
  }
}
