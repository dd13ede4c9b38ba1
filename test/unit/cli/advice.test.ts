/** What a newcomer hears when a server refuses: the next step, in the words of each program. */
import { test } from "tap";
import { unreachable } from "../../../src/cli/client.ts";
import { accessOf } from "../../../src/cli/cluster-kind.ts";
import { Arguments } from "../../../src/cli/command.ts";
import { etcdctlFront } from "../../../src/cli/compat/etcdctl/front.ts";
import { askMajority } from "../../../src/cli/member/ask.ts";
import type { Terminal } from "../../../src/cli/terminal.ts";
import { KvError, type KvErrorCode } from "../../../src/store/errors.ts";
import { AlarmAction, AlarmType } from "../../../src/store/wire/admin-messages.ts";
import { startCluster } from "../../support/agents.ts";
import { freePort } from "../../support/ports.ts";
import { call } from "./fake-terminal.ts";

test("members cannot be changed or shown now", async (t) => {
  const given = new Arguments({ endpoint: "http://127.0.0.1:1" });
  const table: ReadonlyArray<readonly [code: KvErrorCode, line: RegExp]> = [
    ["kv.unhealthy-cluster", /; a member is unreachable, or .* 5 s/],
    [
      "kv.not-enough-started-members",
      /; first start or remove the members that agent member list shows as unstarted/,
    ],
    ["kv.no-leader", /; check with agent status that a majority of the servers is running/],
    ["auth.user-empty", /^http:\S+ requires authentication; pass --user NAME$/],
  ];
  for (const [code, line] of table) {
    const refuse = () => Promise.reject(new KvError(code));
    await t.rejects(askMajority(given, { environment: {} } as Terminal, refuse), { message: line });
  }
});

test("a certificate that is not trusted is no reason to start an agent", (t) => {
  for (const [code, advice] of [
    ["SELF_SIGNED_CERT_IN_CHAIN", /; pass its CA with --cacert$/],
    ["ERR_TLS_CERT_ALTNAME_INVALID", /does not match the host name\); in --endpoint, use a name or address/],
    ["ECONNREFUSED", /; start this host's agent/],
  ] as const) {
    const cause = Object.assign(new Error("no"), { code });
    t.match(unreachable("https://127.0.0.1:2379", cause).message, advice, code);
  }
  const refused = Object.assign(new Error("no"), { code: "ECONNREFUSED" });
  t.match(unreachable("https://192.0.2.1:2379", refused).message, /; check the address, that the agent runs/);
  t.end();
});

test("advice fits the kind of cluster", async (t) => {
  const port = await freePort();
  const directory = t.testdir({ "agent.sock": "" });
  const socket = { AGENT_ADMIN_SOCKET: `${directory}/agent.sock` };
  t.match(await call("service list", socket), { code: 1, err: /systemctl start argosy/ });
  const refused = Object.assign(new Error("no"), { code: "ECONNREFUSED" });
  const file = new Arguments({ cacert: "alice.credentials", key: "alice.credentials" });
  for (const [endpoint, code, access, advice] of [
    [`https://127.0.0.1:${port}`, "ECONNREFUSED", accessOf(file, {}), /argosy.service runs there/],
    ["https://192.0.2.1:2379", "SELF_SIGNED_CERT_IN_CHAIN", "credentials", /from another cluster/],
    ["https://192.0.2.1:2379", "ECONNRESET", "credentials", /expired, revoked/],
    ["http://127.0.0.1:2379", "ECONNREFUSED", "flags", /--credentials FILE .* agent init$/],
  ] as const) {
    const { message } = unreachable(endpoint, Object.assign(new Error("no"), { code }), access);
    t.match(message, advice);
    t.notMatch(message, /agent run|--cert|--cacert/);
  }
  t.match(unreachable(`http://127.0.0.1:${port}`, refused).message, "agent run");
});

test("a peer port, an alarm, and auth", async (t) => {
  const cluster = await startCluster(1);
  t.teardown(() => cluster.close());
  const [agent] = cluster.agents;
  for (const command of ["status", "member list"]) {
    const { code, err } = await call(`${command} --endpoint ${agent!.peerUrl}`);
    t.equal(code, 1);
    t.match(err, /is a peer port[,;] pass a client URL with --endpoint\n$/, command);
  }

  const etcdctl = (line: string) =>
    call(`--endpoints ${agent!.endpoint} ${line}`, {}, { front: etcdctlFront });
  t.match(await etcdctl("endpoint health"), { code: 0, err: /is healthy/ });
  const { server } = agent!.agent!;
  const [self] = server!.store.members.list();
  const alarm = { action: AlarmAction.ACTIVATE, memberID: self!.ID, alarm: AlarmType.NOSPACE };
  await server!.admin.call("Alarm", alarm);
  t.match(await etcdctl("endpoint health"), {
    code: 1,
    err: /is unhealthy: failed to commit proposal: Active Alarm\(s\): NOSPACE \nError: unhealthy cluster\n$/,
  });
  await etcdctl("alarm disarm");

  for (const line of ["user add root:pw", "user grant-role root root", "auth enable"]) {
    t.equal((await etcdctl(line)).code, 0, line);
  }
  const hint = /requires authentication; pass --user NAME$/m;
  for (const command of [
    "status -w json",
    "member list -w json",
    `snapshot save ${t.testdir()}/x`,
    "get a",
  ]) {
    const { code, err } = await call(`${command} --endpoints http://${agent!.endpoint}`);
    t.equal(code, 1, command);
    t.match(err, hint, command);
  }
  t.equal((await etcdctl("get a")).err, "Error: etcdserver: user name is empty\n", "etcdctl's stays etcd's");
  for (const form of ["-o", "-w", "--output", "--write-out"]) {
    const seen = await call(`get a --user root:pw --endpoint ${agent!.endpoint} ${form} json`);
    t.match(seen, { code: 0, out: /^\{"header"/ }, form);
  }
});
