/** Starting a member that already has data, with fewer or other flags. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "tap";
import { parseConfig, withPeerUrls } from "../../../../../src/agent/config/config.ts";
import { storedPeerUrls } from "../../../../../src/store/server/membership/later-start.ts";
import { startCluster } from "../../../../support/agents.ts";
import { program } from "../../../../support/program.ts";
import { until } from "../../../../support/until.ts";

test("stored peer URLs give the defaults of the first start; flags win", async (t) => {
  const flags = { name: "h1", "initial-cluster": "h1=http://h1:2380" };
  t.same(
    parseConfig(withPeerUrls({ name: "h1" }, ["http://h1:2380"])).listenClient,
    parseConfig(flags).listenClient,
  );
  t.equal(withPeerUrls(flags, ["http://old:2380"]), flags);
});

test("agent run without --initial-cluster listens at the stored peer URL", async (t) => {
  const cluster = await startCluster(1);
  t.teardown(() => cluster.close());
  const { name, dataDir, endpoint, peerUrl, stop } = cluster.agents[0]!;
  await stop();
  t.equal(await storedPeerUrls(dataDir, "another"), null);
  const flags = [`--name=${name}`, `--data-dir=${dataDir}`, `--listen-client-urls=http://${endpoint}`];
  const child = spawn(program[0], [...program.slice(1), "run", ...flags, "--units=off", "--network=off"], {
    stdio: "ignore",
  });
  const exited = once(child, "exit");
  try {
    await t.resolves(until("the peer port answers", () => fetch(`${peerUrl}/version`).catch(() => null)));
  } finally {
    child.kill("SIGKILL");
    await exited;
  }
});

test("flags that do not fit the stored cluster are warned of", async (t) => {
  const cluster = await startCluster(1);
  t.teardown(() => cluster.close());
  const member = cluster.agents[0]!;
  t.notMatch(member.said.join("\n"), /single-member cluster/);
  await member.stop();
  await member.start({ "initial-cluster": `m1=${member.peerUrl},m2=http://127.0.0.1:1` });
  t.match(member.said.join("\n"), /belongs to a single-member cluster/);
  t.notMatch(member.said.join("\n"), /loopback only/);
  await member.stop();
  await member.start({
    "data-dir": `${member.dataDir}.other`,
    "initial-cluster": "m1=http://192.0.2.1:2380,m2=http://127.0.0.1:1",
    "listen-peer-urls": member.peerUrl,
  });
  t.match(member.said.join("\n"), /loopback only.*--listen-peer-urls/);
});
