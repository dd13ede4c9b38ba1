/** Clients of a server that joins or restarts: revisions never go back, and a login outlasts the server's tokens. */
import { test } from "tap";
import { silent } from "../../src/base/ports.ts";
import { systemClock } from "../../src/host/clock.ts";
import { RemoteKv, type RemoteKvOptions } from "../../src/store/client/remote-kv.ts";
import { serverCatchingUp } from "../../src/store/state/wire/status.ts";
import { callOurs } from "../compat/our-etcdctl.ts";
import { startCluster, type TestAgent } from "../support/agents.ts";
import { until } from "../support/until.ts";
import { fast, loose, serverOf } from "./membership-support.ts";

const key = Buffer.from("key");

function clientOf({ endpoint }: TestAgent, options: Partial<RemoteKvOptions> = {}): RemoteKv {
  return new RemoteKv(
    { endpoints: [endpoint], requestTimeoutMs: 60_000, ...options },
    { clock: systemClock, logger: silent },
  );
}

test("the first call has a token, because without one it would run as the user of a certificate", async (t) => {
  const cluster = await startCluster(1, { ...fast, "bcrypt-cost": "4" });
  const agent = cluster.agents[0]!;
  const credentials = { name: "root", password: "secret" };
  const [admin, client] = [
    clientOf(agent, {}),
    clientOf(agent, { credentials: { ...credentials, password: "wrong" } }),
  ];
  t.teardown(() => {
    for (const each of [admin, client]) each.close();
    return cluster.close();
  });
  await admin.call("UserAdd", credentials);
  await admin.call("UserGrantRole", { user: "root", role: "root" });
  await admin.call("AuthEnable", {});
  await t.resolves(admin.call("AuthStatus", {}), "this call needs no token");
  await t.rejects(client.call("AuthStatus", {}), { message: /authentication failed|auth\./ });
});

test("a watch and later calls log in again after a restart", async (t) => {
  const cluster = await startCluster(1, { ...fast, "bcrypt-cost": "4" });
  const agent = cluster.agents[0]!;
  const credentials = { name: "root", password: "secret" };
  const [watcher, writer] = [clientOf(agent, { credentials }), clientOf(agent, { credentials })];
  const intruder = clientOf(agent, { credentials: { name: "root", password: "wrong" } });
  t.teardown(() => {
    for (const client of [watcher, writer, intruder]) client.close();
    return cluster.close();
  });
  await writer.logIn();
  await writer.call("UserAdd", credentials);
  await writer.call("UserGrantRole", { user: "root", role: "root" });
  await writer.call("AuthEnable", {});
  const seen: string[] = [];
  const stream = watcher.openWatch({
    deliver({ events, canceled }) {
      seen.push(...(canceled ? ["canceled"] : events.map(({ kv }) => String(kv?.value))));
      return true;
    },
    closed: () => seen.push("closed"),
  });
  stream.create({ key, start_revision: 1 });
  await writer.put({ key, value: Buffer.from("before") });
  await until("the first event arrives", () => seen.length > 0);
  await agent.stop();
  await agent.start();
  await writer.put({ key, value: Buffer.from("after") });
  await until("the second event arrives", () => seen.length > 1);
  t.strictSame(seen, ["before", "after"]);
  const { token } = await writer.call("Authenticate", credentials);
  const get = async (...flags: string[]): Promise<number> =>
    (await callOurs([`--endpoints=${agent.endpoint}`, "--command-timeout=1m", ...flags, "get", "key"]))
      .exitCode;
  t.strictSame([await get("--auth-jwt-token", token), await get("--auth-jwt-token", "bad")], [0, 1]);
  await t.rejects(intruder.range({ key }), { code: "auth.failed" });
});

test("a joining member answers only once it has caught up", async (t) => {
  const cluster = await startCluster(1, loose);
  t.teardown(() => cluster.close());
  const first = cluster.agents[0]!;
  const { header } = await first.agent.kv.put({ key });
  const joining = await cluster.newcomer("joining");
  await serverOf(first).admin.call("MemberAdd", { peerURLs: [joining.peerUrl], isLearner: true });
  // Nothing reaches it on another port.
  await joining.start({ "listen-peer-urls": "http://127.0.0.1:0" });
  const client = clientOf(joining);
  t.teardown(() => client.close());
  const status = client.status({});
  const range = serverOf(joining).gate.admit("/etcdserverpb.KV/Range", new Map());
  const tree = serverOf(joining).v2.get({ path: "/", recursive: false, quorum: false } as never);
  const rejected = [range, tree].map((call) =>
    t.rejects(Promise.resolve(call), { message: serverCatchingUp }),
  );
  await joining.stop();
  await Promise.all(rejected);
  await joining.start();
  t.equal((await status).header?.revision, header?.revision);
});
