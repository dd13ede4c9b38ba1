/**
 * The life of a cluster created by `agent init` and `agent join`, on hosts with systemd. It ends with the
 * procedures of docs/guide/disaster-recovery.md.
 */

import tap, { test } from "tap";
import { formatToken, parseToken } from "../../src/cluster/trust/core/token.ts";
import { onlyInLongRuns } from "../support/repetitions.ts";
import { skipReason } from "./cluster.ts";
import { Lab, until } from "./hosts.ts";
import { drills, Recovery } from "./recovery.ts";
import {
  attempt,
  backdateCertificate,
  certificateOf,
  copy,
  dataDir,
  etcdctl,
  eventually,
  footprintOf,
  hostsAre,
  overlayCarries,
  recordsOf,
  run,
  shareMounts,
  statusOf,
} from "./secured-hosts.ts";
import { type Step, Steps } from "./steps.ts";

tap.setTimeout(1_200_000);

const curl = "curl --silent --show-error --fail-with-body --noproxy '*'";
const allUp = { h1: "up", h2: "up", h3: "up", h4: "up" };

test("a secured cluster", { skip: (await skipReason()) ?? false }, async (t) => {
  await using lab = await Lab.up(5, { drives: [1, 2, 3, 4, 5] });
  const [h1, h2, h3, worker, spare] = lab.hosts;
  const servers = [h1, h2, h3];

  const steps = new Steps();
  const newToken = (role) => run(h1, `agent token create --role ${role}`);
  const unitPid = () => run(worker, "systemctl show --value --property=MainPID hello.service");
  const unitRuns = (server) =>
    eventually(`${server.name} reports hello.service as running`, async () =>
      (await statusOf(server))?.units.some(({ name, sub }) => name === "hello.service" && sub === "running"),
    );

  /** The command must fail with one line of output, and leave the host as it was. */
  async function rejects(t, host, command, message) {
    const before = await footprintOf(host);
    const { code, stdout, stderr } = await attempt(host, command);
    t.match(stderr, message);
    t.same([code, stdout, stderr.trim().split("\n").length], [1, "", 1], `one error: ${stderr.trim()}`);
    t.equal(await footprintOf(host), before, "the host is unchanged");
  }

  steps.setup("init and join form a cluster", async (t) => {
    for (const host of lab.hosts) {
      await shareMounts(host);
      await host.drive.flush();
    }
    t.match(await run(h1, "agent init"), /agent join argosy1_/);
    await run(h1, "agent recovery-key >recovery.key");
    h2.write("/root/token", `${await newToken("server")}\n`);
    t.equal(await run(h2, "agent join --token-file token"), "h2 joined the cluster as a voting server");
    t.equal(await run(worker, "agent join -", await newToken("worker")), "h4 joined the cluster as a worker");
  });

  steps.setup("a failed join leaves nothing behind and can be repeated", async (t) => {
    const token = await newToken("server");
    const rules = `table inet block {
      chain input { type filter hook input priority 0; tcp dport 2380 drop; tcp sport 2380 drop; }
    }\n`;
    await run(h3, "nft -f -", rules);
    const { code, stderr } = await attempt(h3, `agent join --timeout 5s ${token}`);
    t.equal(code, 1);
    t.match(stderr, /cannot reach this host at .* on TCP port 2380/);
    const { hosts, members } = await statusOf(h1);
    t.same(hosts.map(({ name }) => name).sort(), ["h1", "h2", "h4"]);
    t.same(members.map(({ name }) => name).sort(), ["h1", "h2"]);
    t.equal(await run(h3, `ls ${dataDir}; ls /etc/systemd/system | grep argosy || true`), "setup-attempt");

    await run(h3, "nft delete table inet block");
    t.equal(await run(h3, `agent join ${token}`), "h3 joined the cluster as a voting server");
  });

  const commands = steps.add("commands work without flags", async (t) => {
    const rowsOf = (screen) => screen.match(/^h\d\s+(server|worker)\s.*/gm).map((row) => row.split(/\s+/));
    const [, version] = (await run(h1, "agent --version")).split(" ");
    const row = (host) => [host.name, host === worker ? "worker" : "server", host.ip, "up", version];
    // The command that init and join have installed. On a busy machine a check-in can be late.
    const screenOf = (host) =>
      eventually(`${host.name} reports no host as down`, async () => {
        const { code, stdout } = await host.exec("/usr/local/bin/agent status --check");
        return code === 0 && stdout;
      });
    t.same(rowsOf(await screenOf(h2)), [...servers, worker].map(row));
    t.same(rowsOf(await screenOf(worker)), [row(worker)]);
    t.equal(await run(h3, "agent put greeting hello"), "OK");
    t.equal((await run(h2, "agent member list")).match(/started +h\d +voter/g)?.length, 3);
    t.equal((await run(h2, "agent endpoint health --cluster 2>&1")).match(/is healthy/g)?.length, 3);
  });

  const workloads = steps.add("units, the overlay and an application's credentials work", async (t) => {
    const unit = `[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nMachineID=${worker.machineId}\n`;
    await run(h2, "cat >hello.service; agent unit start hello.service", unit);
    await unitRuns(h1);
    t.not(await unitPid(), "0");
    await overlayCarries(worker, h2);

    await run(h1, "agent credentials create shop --prefix /shop/");
    await copy(h1, spare, "shop");
    t.equal(await run(spare, `${etcdctl("shop", servers)} put /shop/item book`), "OK");
    t.match((await attempt(spare, `${etcdctl("shop", servers)} get greeting`)).stderr, /permission denied/);
  });

  steps.add("bad input gets one error and changes nothing", async (t) => {
    const expired = await run(h1, "agent token create --role server --ttl 1s");
    const expiredAt = Date.now() + 1000;
    const [valid, revoked] = [await newToken("server"), await newToken("worker")];
    await run(h1, `agent token revoke ${revoked}`);
    await until("the token has expired", () => Date.now() > expiredAt);
    const before = await recordsOf(h1);

    const altered = (fields) => formatToken({ ...parseToken(valid), ...fields });
    for (const [token, message] of [
      [`${valid.slice(0, 30)}${valid[30] === "A" ? "B" : "A"}${valid.slice(31)}`, /mistyped or incomplete/],
      [expired, /the token expired at/],
      [h2.read("/root/token"), /already used by h2/],
      [revoked, /has been revoked/],
      [altered({ pin: "ab".repeat(32) }), /for another cluster/],
      [altered({ servers: [spare.ip] }), /cannot reach .*connection refused/],
    ])
      await rejects(t, spare, `agent join ${token}`, message);

    await run(spare, `systemd-run --socket-property=ListenStream=2380 --unit=occupant /bin/true`);
    await rejects(t, spare, `agent join ${valid}`, /port 2380 on .* is in use/);
    await rejects(t, spare, "agent init", /port 2380 on .* is in use/);
    await run(spare, "systemctl stop occupant.socket");
    await rejects(t, h2, "agent init", /already in a cluster, as server h2/);
    t.equal(await recordsOf(h1), before, "the cluster is unchanged");
  });

  steps.add(
    "the cluster survives a power cut, and reports a host that stays off",
    { needs: [commands, workloads] },
    async (t) => {
      await run(h2, "for i in 1 2 3 4 5; do agent put last/$i written; done");
      await Promise.all([...servers, worker].map((host) => host.cutPower()));
      await Promise.all([h1, h2, worker].map((host) => host.boot()));
      await hostsAre(h1, { ...allUp, h3: "down" });
      t.match(await attempt(h2, "agent status --check"), { code: 1, stderr: /host h3 is down/ });

      await h3.boot();
      await hostsAre(h3, allUp);
      t.equal(await run(h3, "agent get --print-value-only greeting"), "hello");
      for (const host of servers)
        t.equal(
          (await run(host, "agent get --prefix last/")).match(/written/g)?.length,
          5,
          "no write is lost",
        );
      await eventually("the unit runs again", async () => (await unitPid()) !== "0");
      await overlayCarries(worker, h3);
    },
  );

  steps.add("running hosts renew their certificates", async (t) => {
    for (const host of [h2, worker]) {
      const agentPid = () => run(host, "systemctl show --property=MainPID argosy.service");
      const pid = await agentPid();
      const old = await backdateCertificate(host, 80, h1);
      await until(`${host.name} renews`, () => certificateOf(host).serialNumber !== old);
      t.ok(Date.parse(certificateOf(host).validTo) > Date.now() + 89 * 86_400_000);
      t.equal(await agentPid(), pid, "without a restart");
    }
    await eventually("the server presents the new certificate", async () =>
      (await attempt(spare, `openssl s_client -connect ${h2.ip}:2379`)).stdout.includes(
        `${certificateOf(h2)}`,
      ),
    );
  });

  steps.add(
    "hosts come back after their certificates have expired",
    { skip: onlyInLongRuns, needs: [workloads] },
    async (t) => {
      const pid = await unitPid();
      for (const host of [h3, worker]) {
        await run(host, "systemctl stop argosy");
        await backdateCertificate(host, 100, h1);
        await run(host, "systemctl start argosy");
      }
      const invocation = await run(worker, "systemctl show --value --property=InvocationID argosy");
      await eventually("the worker reports the expiry", async () =>
        (await statusOf(worker))?.problems.some((problem) => /expired at .* run agent join/.test(problem)),
      );
      t.equal(
        await run(worker, `agent join ${await newToken("worker")}`),
        "h4 joined the cluster as a worker",
      );
      await hostsAre(h3, allUp);
      t.ok(Date.parse(certificateOf(h3).validTo) > Date.now());
      await unitRuns(h3);
      t.equal(await unitPid(), pid, "the unit kept running");
      const log = await run(worker, `journalctl -o cat _SYSTEMD_INVOCATION_ID=${invocation}`);
      const warnings = log.match(/"endpoint":.*TLS handshake/g);
      t.equal(new Set(warnings).size, warnings?.length, "each handshake failure was logged once");
    },
  );

  steps.add(
    "a reinstalled server joins again without having been removed",
    { skip: onlyInLongRuns },
    async (t) => {
      await run(h3, `systemctl disable --now argosy; rm -r ${dataDir} /etc/systemd/system/argosy.service`);
      t.equal(
        await run(h3, `agent join ${await newToken("server")}`),
        "h3 joined the cluster as a voting server",
      );
      const { members } = await hostsAre(h3, allUp);
      t.same(members.map(({ name }) => name).sort(), ["h1", "h2", "h3"]);
    },
  );

  const rotation = steps.add("a CA rotation fails no write", { needs: [workloads] }, async (t) => {
    const issuers = () => new Set([...servers, worker].map((host) => certificateOf(host).issuer));
    const [oldIssuer] = issuers();
    let [isWriting, writes] = [true, 0];
    const failures = [];
    // Each write opens a connection to one server, so that no retry elsewhere hides a failed handshake.
    const put = ({ ip }, directory, caDirectory = directory) => {
      const tls = `--cacert ${caDirectory}/ca.pem --cert ${directory}/cert.pem --key ${directory}/key.pem`;
      const body = JSON.stringify({ key: btoa("/shop/count"), value: btoa(`${writes}`) });
      return attempt(spare, `${curl} ${tls} -d @- https://${ip}:2379/v3/kv/put`, body);
    };
    const writer = (async () => {
      for (; isWriting; writes++) {
        const outcome = await put(servers[writes % 3], "shop");
        if (outcome.code !== 0) failures.push(outcome);
      }
    })();
    try {
      t.match(await run(h2, "agent ca rotate"), /stays trusted until[\s\S]*credentials shop/);
      await eventually(
        "all hosts have renewed",
        async () => !/^ +host /m.test(await run(h2, "agent ca status")),
      );
      const later = writes + 6;
      await until("every server has had writes since", () => writes > later);
    } finally {
      isWriting = false;
      await writer;
    }
    t.same(failures, []);
    t.equal(issuers().size, 1);
    t.notOk(issuers().has(oldIssuer));

    await run(h1, "agent credentials renew shop --out renewed");
    await copy(h1, spare, "renewed");
    t.equal(await run(spare, `${etcdctl("shop", servers)} put /shop/old-ca works`), "OK");
    await run(h1, "agent ca retire");
    for (const server of servers) {
      const isRejected = async () => (await put(server, "shop", "renewed")).code !== 0;
      await eventually(`${server.name} rejects the old certificate`, isRejected);
      t.match(await put(server, "renewed"), { code: 0 });
    }
    await hostsAre(h1, allUp);
  });

  const recovery = new Recovery(lab);
  let previous = steps.add("guide: Back up the cluster", { needs: [commands, rotation] }, async (t) => {
    t.equal(drills.length, 8, "procedures on the page");
    await recovery.deploy();
    await recovery.follow("Back up the cluster");
    await copy(h1, spare, "backup.db");
    spare.write("/root/wrong.key", `argosykey1_${"0".repeat(64)}\n`);
    const restore = "agent init --from-snapshot backup.db --recovery-key-file wrong.key";
    await rejects(t, spare, restore, /recovery key does not decrypt/);
  });

  /** Adds a step that continues on the cluster of the previous one. */
  function next(name: string, body: Step["body"]): void {
    previous = steps.add(name, { needs: [previous] }, body);
  }
  const procedure = (title: string): void =>
    next(`guide: ${title}`, (t) => t.resolves(recovery.follow(title)));

  procedure("Replace a failed host");
  procedure("Rebuild a damaged server");
  procedure("Move a server");
  procedure("Recover from quorum loss");

  next("guide: Restore a store snapshot", async (t) => {
    await unitRuns(h1);
    const pid = await unitPid();
    await copy(h1, h3, "renewed");
    await recovery.follow("Restore a store snapshot");
    t.equal(recovery.output, "h2 joined the cluster as a voting server", "an old server keeps its name");
    t.equal(await run(h2, "agent get --print-value-only greeting"), "hello");
    await unitRuns(h3);
    for (const server of [h2, h3]) await overlayCarries(worker, server);
    t.equal(await unitPid(), pid, "the unit kept running");
    t.equal(await run(h3, `${etcdctl("renewed", [h3])} get --print-value-only /shop/item`), "book");
  });

  procedure("Replace a lost volume");

  next("a removed worker is locked out, and reset cleans it", async (t) => {
    const tls = `--cacert ${dataDir}/tls/ca.pem --cert ${dataDir}/tls/host.pem`;
    const isAdmitted = async ({ ip }) =>
      (await attempt(worker, `${curl} ${tls} https://${ip}:2379/argosy/v1/self`)).code === 0;
    t.ok(await isAdmitted(h3));
    await run(h3, "agent machine remove h4");
    t.notOk(await isAdmitted(h3));
    await hostsAre(h2, { h2: "up", h3: "up" });
    t.notOk(await isAdmitted(h2));

    await run(worker, "agent reset");
    t.equal(await unitPid(), "0");
    t.notMatch(await footprintOf(worker), /argosy/);
    t.notMatch(await run(worker, "ip -brief link"), /flannel/);
  });

  next("a snapshot of etcd becomes a secured cluster", async (t) => {
    await run(
      worker,
      `systemd-run --unit=old-etcd --service-type=notify /usr/bin/etcd --data-dir /root/etcd
      /usr/bin/etcdctl put origin etcd
      /usr/bin/etcdctl snapshot save etcd.db
      systemctl stop old-etcd
      agent init --from-snapshot etcd.db`,
    );
    t.equal(await run(worker, "agent get --print-value-only origin"), "etcd");
    await hostsAre(worker, { h4: "up" });
  });

  procedure("Restore with a new CA");

  await steps.run(t);
});
