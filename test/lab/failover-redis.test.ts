/** examples/redis-ha: the service's name follows the primary that Sentinel elects. */
import tap, { test } from "tap";
import { commandsOf, FailoverCluster, failoverSkipReason } from "./failover-cluster.ts";
import { Lab, until } from "./hosts.ts";
import { attempt, passesChecks } from "./secured-hosts.ts";

tap.setTimeout(1_200_000);

test("Redis with Sentinel", { skip: (await failoverSkipReason()) ?? false }, async (t) => {
  await using lab = await Lab.up(4, { drives: [1, 2, 3] });
  const cluster = new FailoverCluster(lab);
  const cli = "agent exec redis -- timeout 60 redis-cli -h";
  const responds = (name: string, commands: string, expected: string): Promise<boolean> =>
    until(
      `${name} responds to ${commands}`,
      async () => (await attempt(cluster.server, `${cli} ${name}`, commands)).stdout === expected,
      { everyMs: 1000 },
    );

  await cluster.create("redis");
  await cluster.shell(commandsOf("Run Redis"));
  await responds("redis", "set before 1\nwait 2 0\n", "OK\n2\n");
  await passesChecks(...cluster.servers);

  const first = await cluster.primary("redis.cache");
  const { slot } = (await cluster.replicas("redis.cache")).find(({ host }) => host === first.name)!;
  const since = Date.now();
  await first.cutPower();
  await cluster.primary("redis.cache");
  await responds("redis", "get before\nset after 2\nwait 1 0\n", "1\nOK\n1\n");
  t.pass(`another member accepts writes after ${Date.now() - since} ms`);

  await first.boot();
  await cluster.healthy("redis.cache", 3);
  await responds(`redis-${slot}`, "get after\n", "2\n");
  t.pass("the former primary follows it");
});
