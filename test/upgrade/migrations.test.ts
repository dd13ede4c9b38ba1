/** Real agents migrate the records of old releases. Debian's etcd receives the records, because an agent would start on them at once. */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { setTimeout as pause } from "node:timers/promises";
import tap, { type Test, test } from "tap";
import { migrationWrites } from "../../src/agent/migrations/migrations.ts";
import { Catalog } from "../../src/apps/rollout/controller/core/catalog.ts";
import { noCipher } from "../../src/apps/rollout/controller/core/sealed-values.ts";
import { formats, highestFormat, lowestFormat } from "../../src/base/format.ts";
import { previousRelease } from "../../src/base/previous-release/hosts.ts";
import { hostTimings } from "../../src/units/core/host-timings.ts";
import { type RegistryChange, recordsPrefix, registryKeys } from "../../src/units/core/registry.ts";
import type { MachineReport } from "../../src/units/core/report.ts";
import { etcdctlMissing, etcdMissing, startEtcd, type Target } from "../compat/etcd.ts";
import { etcdctl } from "../compat/etcdctl.ts";
import { clusterFixtures, fleetKeys, fleetPrefix } from "../fixtures/fixtures.ts";
import { must } from "../lab/command.ts";
import { Store } from "../simulation/edits/store.ts";
import { BuiltAgent, base64, builtExecutable, notBuilt } from "../support/built-agent.ts";
import { GatewayStream, post } from "../support/gateway-client.ts";
import { freePorts } from "../support/ports.ts";
import { inTime, until } from "../support/until.ts";

tap.setTimeout(600_000);

const skip = notBuilt || etcdMissing || etcdctlMissing;
const notRoot = process.getuid?.() !== 0 && "needs root, to give each server a machine ID";
const registryRange = { key: base64(fleetPrefix), range_end: base64(fleetPrefix.replace(/\/$/, "0")) };

/** A new leader waits this long for reports before it goes beyond the lowest format. */
const agentTtl = "10s";

/** The migrations that rewrite records. */
const rewriting = [formats.slots, formats.projects, formats.programOutput, formats.slotsOnly];

/**
 * `shard` has volumes without records, `web.shop` a deploy that its project lacks, and `leaky` a program's output. No replica can start:
 * the first two need the overlay network, and the last gets no version.
 */
const originals = [
  { fixture: "0.2.0", word: "shard", keys: /\/(state|versions)\/shard\b/ },
  { fixture: "0.4.0", word: "shop", keys: /\/(state|versions|volumes)\/web\.shop\b/ },
  { fixture: "0.2.0", word: "leaky", keys: /\/state\/leaky$/ },
];

async function v3(endpoint: string, rpc: string, body: object) {
  const { status, text } = await post(endpoint, `/v3/${rpc}`, JSON.stringify(body));
  if (status !== 200) throw new Error(`${rpc}: ${status} ${text}`);
  return JSON.parse(text);
}

/** Returns the store's revision. */
async function putOldRecords(endpoint: string, copies: number): Promise<number> {
  const records = originals.flatMap(({ fixture, word, keys }) =>
    fleetKeys(clusterFixtures.find(({ name }) => name === fixture))
      .filter(({ key }) => keys.test(key))
      .map((record) => ({ ...record, word })),
  );
  let revision = 0;
  for (let copy = 1; copy <= copies; copy++) {
    const success = records.map(({ key, value, word }) => {
      const renamed = (text: string) => base64(text.replaceAll(word, `${word}${copy}`));
      return { request_put: { key: renamed(key), value: renamed(value) } };
    });
    revision = Number((await v3(endpoint, "kv/txn", { success })).header.revision);
  }
  return revision;
}

const changeOf = ({ key, value, mod_revision }): RegistryChange => ({
  key: atob(key),
  value: value === undefined ? null : atob(value),
  revision: Number(mod_revision),
});

async function storeAt(endpoint: string, revision: number): Promise<Store> {
  const store = new Store(() => {});
  store.load((await v3(endpoint, "kv/range", { ...registryRange, revision })).kvs.map(changeOf), revision);
  return store;
}

/** Yields every change of the registry after `revision`. */
async function* changesAfter(endpoint: string, revision: number): AsyncGenerator<RegistryChange> {
  const create_request = { ...registryRange, start_revision: revision + 1 };
  const stream = new GatewayStream(endpoint, "/v3/watch").send(JSON.stringify({ create_request }));
  try {
    for (let line = await stream.next(); line !== null; line = await stream.next())
      for (const { kv } of JSON.parse(line).result.events ?? []) yield changeOf(kv);
    throw new Error(`the watch on ${endpoint} has ended`);
  } finally {
    stream.close();
  }
}

/** Yields the changes with the format that each leaves, and whether a migration has made them. Ends at the highest format. */
async function* historyAfter(endpoint: string, revision: number) {
  let format = 0;
  for await (const change of changesAfter(endpoint, revision)) {
    if (change.key === registryKeys.format()) format = Number(change.value);
    // From the lowest format on, the controller writes too. It leaves the `homes` of `shard` as they are.
    const isRewrite =
      format < lowestFormat
        ? change.key.startsWith(recordsPrefix)
        : change.key.startsWith(`${recordsPrefix}state/shard`) && change.value.includes('"homes":[]');
    yield { ...change, format, isRewrite };
    if (format === highestFormat) return;
  }
}

async function migrateInMemory(store: Store, target: number): Promise<Store> {
  while (store.registry.format < target) {
    const cluster = {
      catalog: new Catalog(store.registry),
      cipher: noCipher,
      wallMs: 0,
      hostName: () => undefined,
    };
    for (const write of migrationWrites(cluster, target)) await store.txn(write);
  }
  return store;
}

/** Leaves out these fields, and a volume's `createdAt`, which is the time of its migration. */
function recordsOf({ registry }: Store, ignored: readonly string[] = []): Record<string, unknown> {
  return Object.fromEntries(
    [...registry.records].map(([key, { value }]) => {
      const omitted = key.startsWith("volumes/") ? [...ignored, "createdAt"] : ignored;
      const revive = (name: string, field: unknown) => (omitted.includes(name) ? undefined : field);
      return [key, /^[[{]/.test(value) ? JSON.parse(value, revive) : value];
    }),
  );
}

/** Waits for the highest format, and compares the records with those that the pure migrations make of the store at `revision`. */
async function compareWithMemory(t: Test, endpoint: string, revision: number): Promise<void> {
  const history = await Array.fromAsync(historyAfter(endpoint, revision));
  const reached = (target: number) =>
    storeAt(endpoint, history.find(({ format }) => format === target).revision);
  const expected = await storeAt(endpoint, revision);
  t.strictSame(
    recordsOf(await reached(lowestFormat)),
    recordsOf(await migrateInMemory(expected, lowestFormat)),
    `the records at format ${lowestFormat}`,
  );
  // From then on, the controller creates replicas, and adds records of its own.
  const ofController = ["nextSerial", "recorded", "sharing"];
  const migrated = recordsOf(await migrateInMemory(expected, highestFormat), ofController);
  const stored = recordsOf(await reached(highestFormat), ofController);
  t.strictSame(
    Object.fromEntries(Object.keys(migrated).map((key) => [key, stored[key]])),
    migrated,
    `the records at format ${highestFormat}`,
  );
}

/**
 * Returns a URL that leads to the member's peer port with a delay. Every write then waits for this process, so a migration cannot end
 * while a busy host keeps the test from reacting.
 */
async function relayTo(t: Test, { peerUrl }: BuiltAgent): Promise<string> {
  async function* delayed(chunks: AsyncIterable<Buffer>) {
    for await (const chunk of chunks) yield await pause(10, chunk);
  }
  const relay = (from: Socket, to: Socket) => pipeline(from, delayed, to).catch(() => from.destroy());
  const server = createServer({ noDelay: true }, (client) => {
    const member = connect({ host: "127.0.0.1", port: Number(new URL(peerUrl).port), noDelay: true });
    void relay(client, member);
    void relay(member, client);
  });
  const [port] = await freePorts(1);
  await once(server.listen(port, "127.0.0.1"), "listening");
  t.teardown(() => void server.close());
  return `http://127.0.0.1:${port}`;
}

/** Does not wait for a member that is starting. */
function leaderOf(members: readonly BuiltAgent[]): Promise<BuiltAgent> {
  async function ifLeading(member: BuiltAgent): Promise<BuiltAgent> {
    const { header, leader } = await member.v3("maintenance/status");
    return header.member_id === leader ? member : Promise.reject(new Error("not the leader"));
  }
  return until("a member leads", () => Promise.any(members.map(ifLeading)).catch(() => null), {
    everyMs: 100,
  });
}

/** The words that run a program with its own machine ID and /run, and without control groups. */
function onOwnMachine(): string[] {
  const script = `set -e; mount -t tmpfs none /run; mount -t tmpfs -o ro none /sys/fs/cgroup
    echo $0 >/run/machine-id; mount --bind /run/machine-id /etc/machine-id; exec "$@"`;
  return ["unshare", "--mount", "sh", "-c", script, randomBytes(16).toString("hex")];
}

test("a restored cluster is migrated although its leader dies in each migration", {
  skip: skip || notRoot,
}, async (t) => {
  const etcd = await startEtcd();
  t.teardown(() => etcd.stop());
  const restored = await putOldRecords(etcd.endpoint, 20);
  const snapshot = join(t.testdir(), "snapshot.db");
  t.match(await etcdctl(etcd.endpoint, ["snapshot", "save", snapshot]), { exitCode: 0 });

  const members = await Promise.all(["a", "b", "c"].map((name) => BuiltAgent.create(name, onOwnMachine())));
  t.teardown(() => Promise.all(members.map((member) => member.close())));
  const urls = await Promise.all(members.map((member) => relayTo(t, member)));
  const cluster = members.map(({ name }, at) => `${name}=${urls[at]}`).join();
  for (const { name, dataDir } of members) {
    const flags = [`--name=${name}`, `--data-dir=${dataDir}`, `--initial-cluster=${cluster}`];
    await must([builtExecutable, "snapshot", "restore", snapshot, ...flags]);
  }
  // A start ends only when the member has a leader, which by then is migrating.
  const start = (member: BuiltAgent) =>
    member.start({
      "initial-cluster": cluster,
      "listen-peer-urls": member.peerUrl,
      "election-timeout": "2000",
      "agent-ttl": agentTtl,
      // Such a server sends no reports, so the leader has to ask for its format.
      units: "off",
    });
  const starts = members.map(start);

  for (const migration of rewriting) {
    const watched = await leaderOf(members);
    for await (const { format, isRewrite } of historyAfter(watched.endpoint, restored))
      if (isRewrite && format === migration - 1) break;
    const leader = await leaderOf(members);
    await leader.stop("SIGKILL");
    starts.push(start(leader));
  }
  await Promise.all(starts);

  const [{ endpoint }] = members;
  const history = await Array.fromAsync(historyAfter(endpoint, restored));
  for (const migration of rewriting) {
    const steps = history
      .filter(({ format }) => format === migration - 1)
      .map(({ key, isRewrite }) =>
        key === registryKeys.engineLeader() ? " " : "w".repeat(Number(isRewrite)),
      );
    const counts =
      steps
        .join("")
        .match(/w+/g)
        ?.map(({ length }) => length) ?? [];
    t.ok(
      counts.length > 1,
      `successive leaders made ${counts.join(" and ")} writes of migration ${migration}`,
    );
  }

  await compareWithMemory(t, endpoint, restored);
});

/** Runs an agent on an external etcd, and resolves with its exit code and log. */
async function runAgent(t: Test, { endpoint }: Target, port: number) {
  const words = [
    "run",
    "--name=a",
    `--data-dir=${t.testdir()}`,
    "--units=off",
    "--network=off",
    `--agent-ttl=${agentTtl}`,
    `--etcd-endpoints=http://${endpoint}`,
    `--listen-client-urls=http://127.0.0.1:${port}`,
  ];
  const child = spawn(builtExecutable, words, { stdio: ["ignore", "ignore", "pipe"] });
  t.teardown(() => void child.kill("SIGKILL"));
  const [log, [code]] = await inTime(
    "the agent exits",
    Promise.all([text(child.stderr), once(child, "exit")]),
  );
  return { code, log };
}

test("an external etcd", { skip }, async (t) => {
  const etcd = await startEtcd();
  t.teardown(() => etcd.stop());
  const loaded = await putOldRecords(etcd.endpoint, 1);
  const [port] = await freePorts(1);
  const running = runAgent(t, etcd, port);
  await compareWithMemory(t, etcd.endpoint, loaded);

  await v3(etcd.endpoint, "kv/put", { key: base64(registryKeys.format()), value: base64("99") });
  const refusal = {
    code: 1,
    log: `the cluster has format 99, but this release supports formats up to ${highestFormat}`,
  };
  t.match(await running, refusal, "a running agent stops at a later format");
  const records = async () =>
    (await v3(etcd.endpoint, "kv/range", registryRange)).kvs
      .map(changeOf)
      .filter(({ key }) => key !== registryKeys.engineLeader());
  const before = await records();
  t.match(await runAgent(t, etcd, port), refusal, "and does not start again");
  t.strictSame(await records(), before);
});

test("an old host that reports late still stops a new leader before its first migration", {
  skip,
}, async (t) => {
  const etcd = await startEtcd();
  t.teardown(() => etcd.stop());
  const fixture = clusterFixtures.find(({ name }) => name === "0.5.0");
  const stored = async (key: string) => (await v3(etcd.endpoint, "kv/range", { key: base64(key) })).kvs;
  for (const { key, value } of fleetKeys(fixture).filter(({ key }) => key !== registryKeys.engineLeader()))
    await v3(etcd.endpoint, "kv/put", { key: base64(key), value: base64(value) });
  const [port] = await freePorts(1);
  const running = runAgent(t, etcd, port);
  await until("the agent leads", () => stored(registryKeys.engineLeader()));

  // The engine stops waiting for first reports meanwhile.
  await pause(hostTimings.introduction + 500);
  const [{ name, ip, machine: id }] = fixture.facts.hosts;
  const report: MachineReport = {
    machine: { id, name, primaryIp: ip, version: "0.5.0", metadata: {}, draining: false },
    incarnation: "first",
    challenged: false,
    revision: 0,
    ttlMs: 30_000,
    session: 0,
    sequence: 0,
    since: 0,
    units: [],
    gone: [],
  };
  const path = `/argosy/v1/machines/${id}/report`;
  const headers = { "content-type": "application/json" };
  await until("the agent takes the report", () =>
    post(`127.0.0.1:${port}`, path, JSON.stringify(report), { headers }).catch(() => null),
  );
  t.match(await running, { code: 1, log: `${name} runs 0.5.0, and only ${previousRelease} can be upgraded` });
  t.equal(await stored(registryKeys.format()), undefined);
});
