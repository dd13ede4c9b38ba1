/** What `agent status` reports of a cluster started with `agent run`: problems, hosts, warnings and the exit code of --check. */

import { test } from "tap";
import { parseConfig } from "../../../src/agent/config/config.ts";
import { openAddressesOf } from "../../../src/agent/config/open-addresses.ts";
import { StatusGatherer } from "../../../src/cluster/status/gatherer.ts";
import { plainHosts } from "../../../src/cluster/status/plain-hosts.ts";
import type { UnitsStatusSource } from "../../../src/cluster/status/units.ts";
import { type KvClient, KvError } from "../../../src/store/state/kv.ts";
import { readReport } from "../../../src/units/core/report.ts";
import type { MachineView } from "../../../src/units/core/service.ts";
import { freePorts, startCluster, testAgent } from "../../support/agents.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { until } from "../../support/until.ts";
import { call } from "../cli/fake-terminal.ts";
import { sampleStatus } from "../cli/sample-status.ts";

test("problems in the user's words", async (t) => {
  const kv = {
    status: async () => ({
      leader: 255n,
      errors: ["memberID:255 alarm:NOSPACE "],
      raftTerm: 1n,
      raftIndex: 1n,
    }),
    memberList: async () => ({ members: [] }),
  } as unknown as KvClient;
  const units = {
    problem: null,
    status: () => Promise.reject(new KvError("kv.timeout")),
  } as unknown as UnitsStatusSource;
  const gatherer = new StatusGatherer(
    { name: "h1", role: "server" },
    { kv, server: null, units, network: () => null },
  );
  const { problems } = await gatherer.status(new AbortController().signal);
  t.match(problems.toSorted(), [
    /^the store has the alarm NOSPACE and rejects writes; .* run agent alarm disarm$/,
    /^units: the store: request timed out/,
  ]);
});

test("hosts are derived from members and machine reports", async (t) => {
  const [h1, h2] = sampleStatus.members;
  const members = [
    h1!,
    { ...h2!, reachable: false },
    { ...h2!, id: "c", name: "", peerURLs: ["http://10.0.0.3:2380"] },
  ];
  const machine = (name: string, primaryIp: string, more: Partial<MachineView>): MachineView => ({
    ...{ id: `${name}@${primaryIp}`, name, primaryIp, metadata: {}, draining: false, lastReportMs: 0 },
    condition: "live",
    ...more,
  });
  const worker = { memberId: "", version: "0.3.0" };
  const hosts = plainHosts(sampleStatus.self, members, [
    machine("h1", "10.0.0.9", worker),
    machine("h1", "10.0.0.1", { memberId: h1!.id, version: "0.1.0" }),
    machine("h2", "10.0.0.2", {}),
    machine("old", "10.0.0.4", {}),
    machine("late", "10.0.0.5", { ...worker, condition: "suspect" }),
    machine("lost", "10.0.0.6", { ...worker, condition: "gone" }),
    machine("removed", "10.0.0.7", { memberId: "d", condition: "gone" }),
    machine("reinstalled", "10.0.0.8", { ...worker, id: "before", condition: "gone" }),
    machine("reinstalled", "10.0.0.8", worker),
  ]);
  t.same(
    hosts.map(({ name, role, address, state, version }) =>
      `${name} ${role} ${address} ${state} ${version}`.trim(),
    ),
    [
      "c server 10.0.0.3 joining",
      "h1 server 10.0.0.1 up 0.1.0",
      "h2 server 10.0.0.2 down",
      "h1 worker 10.0.0.9 up 0.3.0",
      "late worker 10.0.0.5 unknown 0.3.0",
      "lost worker 10.0.0.6 down 0.3.0",
      "old worker 10.0.0.4 up",
      "reinstalled worker 10.0.0.8 up 0.3.0",
    ],
  );
});

test("the version in a machine report is optional", async (t) => {
  const read = (more: object) => {
    const machine = { id: "m", name: "h", primaryIp: "10.0.0.1", metadata: {}, ...more };
    return readReport({ machine, incarnation: "i", revision: 0, ttlMs: 1000, units: [] })?.machine;
  };
  t.match(read({}), { id: "m", version: undefined, memberId: undefined });
  t.match(read({ version: "0.2.0" }), { version: "0.2.0" });
  t.equal(read({ version: 2 }), undefined);
});

test("a non-loopback address without authentication is a warning", async (t) => {
  const warningsOf = async (url: string, isAuthEnabled: boolean) => {
    const config = parseConfig({
      "listen-client-urls": url,
      "advertise-client-urls": "http://10.0.0.1:2379",
    });
    const kv = {
      status: async () => ({ leader: 1n, errors: [] }),
      memberList: async () => ({ members: [] }),
      range: () => (isAuthEnabled ? Promise.reject(new KvError("auth.user-empty")) : Promise.resolve({})),
    } as unknown as KvClient;
    const gatherer = new StatusGatherer(
      { name: "w1", role: "worker", openAddresses: openAddressesOf(config) },
      { kv, server: null, units: null, network: () => null },
    );
    return (await gatherer.status(new AbortController().signal)).warnings;
  };
  t.match(await warningsOf("http://0.0.0.0:2379", false), [/^no authentication on 0\.0\.0\.0:2379: anyone/]);
  t.same(await warningsOf("http://0.0.0.0:2379", true), []);
  t.same(await warningsOf("http://127.0.0.1:2379", false), []);
});

test("--check at a leader, a follower and a worker", async (t) => {
  const cluster = await startCluster(3);
  const [port] = await freePorts(1);
  const worker = testAgent("w1", port!, {
    ...{ name: "w1", role: "worker", units: "off", network: "off" },
    servers: cluster.agents.map(({ endpoint }) => `http://${endpoint}`).join(),
    "listen-client-urls": `http://127.0.0.1:${port}`,
    "data-dir": testDirectory(t),
  });
  t.teardown(() => worker.stop().then(cluster.close));
  await worker.start();
  const check = ({ endpoint }: { endpoint: string }) => call(`status --check --endpoint http://${endpoint}`);
  const expectAt = async (agents: readonly { name: string; endpoint: string }[], err: string) => {
    for (const agent of agents) {
      const seen = await until(`${agent.name} reports "${err}"`, async () => {
        const outcome = await check(agent);
        return outcome.err === err && outcome;
      });
      t.equal(seen.code, err === "" ? 0 : 1, `${agent.name}: ${err.trim() || "healthy"}`);
    }
  };
  await expectAt([...cluster.agents, worker], "");

  const leader = cluster.agents.find(({ agent }) => agent.server!.shell.role === "leader")!;
  const others = cluster.agents.filter((agent) => agent !== leader);
  await leader.stop();
  await expectAt([...others, worker], `check failed: host ${leader.name} is down\n`);
  await leader.start();
  await expectAt([...others, worker], "");
});
