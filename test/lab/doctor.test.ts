/** `agent doctor` on hosts with systemd: a healthy cluster has no findings, and each planted fault is found. */

import { existsSync, globSync } from "node:fs";
import { resolve } from "node:path";
import tap, { test } from "tap";
import { executable, skipReason } from "./cluster.ts";
import { Lab } from "./hosts.ts";
import {
  attempt,
  backdateCertificate,
  dataDir,
  eventually,
  hostsAre,
  isHealthy,
  overlayCarries,
  run,
} from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_200_000);

const [faketime] = globSync("/usr/lib/*/faketime/libfaketimeMT.so.1");
const skip =
  (await skipReason()) ??
  (faketime && existsSync("/usr/bin/gcc") ? false : "needs the packages libfaketime and gcc");

const slowSync = `#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int fd) { usleep(50000); return syscall(SYS_fdatasync, fd); }
`;

async function doctor(host, flags = "", variables = "") {
  const { code, stdout, stderr } = await attempt(host, `${variables} agent doctor -o json ${flags}`);
  if (stdout === "") throw new Error(`agent doctor on ${host.name} exited with ${code}: ${stderr}`);
  const { ok, checks } = JSON.parse(stdout);
  const idsOf = (wanted) => checks.filter(({ status }) => status === wanted).map(({ id }) => id);
  const findings = Object.fromEntries(
    checks.map(({ id, findings }) => [
      id,
      findings.map(({ problem, fix }) => `${problem}; ${fix}`).join("\n"),
    ]),
  );
  return { code, ok, checks, findings, failed: idsOf("failed"), skipped: idsOf("skipped") };
}

/** Exactly these checks fail, with these texts. */
function finds(t, result, expected) {
  const ids = Object.keys(expected);
  t.same([result.code, result.ok, result.failed], [1, false, ids], result.failed.join(), result);
  t.match(result.findings, expected);
}

test("agent doctor", { skip }, async (t) => {
  await using lab = await Lab.up(3);
  const [h1, worker, h3] = lab.hosts;
  const steps = new Steps();
  // The disk of the test machine may really be slow or full.
  for (const host of lab.hosts)
    await run(host, `mkdir ${dataDir}; mount -t tmpfs -o size=2g,mode=700 tmpfs ${dataDir}`);

  steps.add("a new host passes the preflight, and is left unchanged", async (t) => {
    const result = await doctor(h3);
    t.same([result.code, result.failed], [0, []], "no findings", result);
    t.same(result.skipped, ["clock", "connectivity", "overlay", "mtu", "versions"]);
    t.equal(await run(h3, `ls -A ${dataDir}`), "");
  });

  steps.add("a full disk, slow fsync, a taken port and a dropping firewall, before agent init", async (t) => {
    h3.write("/root/slow.c", slowSync);
    await run(
      h3,
      `gcc -shared -fPIC -o slow.so slow.c
      mkdir small; mount -t tmpfs -o size=16m tmpfs small; fallocate -l 15m small/filler
      systemd-run --quiet --unit squatter busybox httpd -f -p 2380
      nft 'table inet strict { chain forward { type filter hook forward priority 0; policy drop; }; }'`,
    );
    await eventually("port 2380 is taken", async () => (await run(h3, "ss -Hltn sport 2380")) !== "");
    finds(t, await doctor(h3, "--data-dir small/argosy", "LD_PRELOAD=/root/slow.so"), {
      fsync: /median latency of .* in \/root\/small/,
      disk: /only 1 MiB of 16 MiB free in \/root\/small/,
      ports: /:2380 is in use by busybox \(process \d+\)/,
      firewall: /table inet strict, chain forward may drop overlay traffic/,
    });
    await run(h3, "systemctl stop squatter; nft delete table inet strict");
  });

  steps.add("a plain agent without authentication, and with little memory", async (t) => {
    const flags = `--data-dir ${dataDir}/plain --initial-advertise-peer-urls http://${h3.ip}:2380 --memory-limit 256M`;
    await run(
      h3,
      `systemd-run --quiet --unit plain --service-type notify -p NotifyAccess=all ${executable} run ${flags}`,
    );
    finds(t, await doctor(h3), {
      memory: /256 MiB is too low for a server/,
      authentication: /no authentication on [\d.]+:2379.*\n.*peer port [\d.]+:2380/,
    });
    await run(h3, "systemctl stop plain");
    t.match((await doctor(h3, `-- ${flags}`)).findings, { agent: /not running/, memory: /256 MiB/ });
    t.match((await doctor(h3, `--data-dir ${dataDir}/plain`)).skipped.join(), /ports.*authentication/);
    t.match(await attempt(h3, "agent doctor --cacert absent.pem"), { code: 2, stderr: /absent\.pem/ });
    await run(h3, `rm -r ${dataDir}/plain`);
  });

  steps.add("plain text over a public address needs --no-encrypt, and VXLAN needs a lease", async (t) => {
    const address = (verb) => run(worker, `ip address ${verb} 203.0.113.2/32 dev eth0`);
    const route = (verb) => run(h1, `ip route ${verb} 203.0.113.2 dev eth0`);
    const problems = async () =>
      JSON.parse((await attempt(h1, "agent status -o json")).stdout).problems.join();
    await Promise.all([address("add"), route("add")]);
    if (!hasWireguard) {
      t.match(await attempt(worker, "agent init --advertise 203.0.113.2"), {
        code: 1,
        stderr: new RegExp(`cannot encrypt .* public address.*--advertise ${worker.ip}.*--no-encrypt`),
      });
    }
    await run(h1, "umask 077; agent init");
    t.equal(await run(h1, "stat -c %a /usr/local/lib/argosy /etc/systemd/system/argosy.service"), "755\n644");
    const join = `agent join ${await run(h1, "agent token create --role worker")} --advertise 203.0.113.2`;
    t.match(await attempt(worker, join), { code: 1, stderr: /plain text .*203\.0\.113\.2.*--no-encrypt/ });
    await hostsAre(h1, { h1: "up" });
    await run(worker, `${join} --no-encrypt`);
    await overlayCarries(worker, h1);
    t.notMatch(await problems(), "plain text", "the choice is recorded");

    // The input hook follows the agent's filter.
    const count = `type filter hook input priority 0; ip saddr ${h3.ip} udp dport 8472 counter;`;
    await run(h1, `nft 'table ip seen { chain in { ${count} }; }'`);
    await run(
      h3,
      `ip link add stranger type vxlan id 1 remote ${h1.ip} dstport 8472 && ip address add 192.0.2.1/24 dev stranger && ip link set stranger up &&
      ! ping -c1 -W0.3 192.0.2.2 && ip link del stranger`,
    );
    t.match(
      await run(h1, "nft list table ip seen; nft delete table ip seen"),
      "packets 0 ",
      "h3 has no lease",
    );

    for (const host of [worker, h1]) await run(host, "agent reset --force");
    await Promise.all([address("del"), route("del")]);
  });

  steps.add("the agent configures needrestart at each start, until agent reset", async (t) => {
    const path = "/etc/needrestart/conf.d/zz-argosy.conf";
    await run(h3, `agent init && rm ${path} && systemctl restart argosy`);
    await hostsAre(h3, { h3: "up" });
    t.match(h3.read(path), "/run/fleet/units/*.service");
    await run(h3, `agent reset --force && test ! -e ${path}`);
  });

  steps.setup("a healthy cluster passes every check, on servers and workers", async (t) => {
    // A busy machine must not cause an election, which the doctor would report.
    for (const host of [h1, h3]) host.write("/etc/default/argosy", "AGENT_ELECTION_TIMEOUT=5000\n");
    await run(h1, "agent init; agent recovery-key >recovery.key");
    await run(worker, "agent join -", await run(h1, "agent token create --role worker"));
    await run(h3, "agent join -", await run(h1, "agent token create --role server"));
    await hostsAre(h1, { h1: "up", h2: "up", h3: "up" });
    await Promise.all([overlayCarries(h1, worker), overlayCarries(worker, h3), overlayCarries(h3, h1)]);
    for (const host of [h1, worker]) {
      await isHealthy(host);
      const { code, stdout } = await attempt(host, "agent doctor");
      t.comment(stdout);
      t.same([code, stdout.split("\n").at(-2)], [0, "16 passed, 0 failed, 0 skipped"], host.name);
    }
  });

  const deployed = steps.add("the documented ways to read metrics work", async (t) => {
    const curl = "curl --silent --fail --noproxy '*'";
    await run(h1, "agent credentials create prometheus --role viewer");
    const asViewer = `${curl} --cacert prometheus.credentials --cert prometheus.credentials`;
    const texts = await Promise.all(
      [h1, h3].map(({ ip }) => run(h1, `${asViewer} https://${ip}:2379/metrics`)),
    );
    t.same(texts.join("\n").match(/^argosy_machines\{state="live"\}.*/gm), [
      'argosy_machines{state="live"} 3',
    ]);
    t.not((await attempt(h1, `${asViewer} --insecure https://${worker.ip}:2379/metrics`)).code, 0);
    await run(
      worker,
      `echo AGENT_LISTEN_METRICS_URLS=http://${worker.ip}:2381 >/etc/default/argosy; systemctl restart argosy`,
    );
    const text = await eventually(
      "the worker serves metrics",
      async () => (await attempt(h1, `${curl} http://${worker.ip}:2381/metrics`)).stdout || null,
    );
    t.match(text, /^argosy_certificate_expiry_timestamp_seconds\{certificate="client"\} \d+/m);
    t.notMatch(text, /^argosy_machines/m);

    h1.write(
      "/root/web.service",
      "[Service]\nExecStart=/bin/busybox httpd -f -p 80\n[X-Deploy]\nReplicas=all\nHealth=tcp 80\nHealthyFor=100ms\n",
    );
    await run(h1, "agent deploy web.service");
    const samples = [/^argosy_health_checks_total\{result="passed"\} [1-9]/m, /^argosy_dns_up 1/m];
    await eventually(`the worker's metrics match ${samples}`, async () => {
      const local = await run(worker, `${curl} --unix-socket /run/argosy/agent.sock http://x/metrics`);
      return samples.every((sample) => sample.test(local));
    });
  });

  steps.add("a firewall that drops traffic to virtual IPs, on a worker", { needs: [deployed] }, async (t) => {
    await eventually("the worker's DNS server has saved all replicas", async () => {
      const { stdout } = await attempt(worker, `cat ${dataDir}/dns/zones.json`);
      return new Set(stdout.match(/web@[^"]+/g)).size === 3;
    });
    await isHealthy(worker);
    const chain = "type filter hook forward priority 0; ct status dnat drop;";
    await run(worker, `nft 'table inet block { chain forward { ${chain} }; }'`);
    finds(t, await doctor(worker), {
      replicas: /cannot connect to the virtual IP of web, 241\.[\d.]+:80/,
    });
    await run(worker, "nft delete table inet block");
  });

  steps.add("a blocked port, and a skewed clock on a host with another version", async (t) => {
    const main = resolve(import.meta.dirname, "../../src/main.ts");
    worker.write(
      "/etc/systemd/system/argosy.service.d/faults.conf",
      `[Service]
Environment=LD_PRELOAD=${faketime} FAKETIME=+30 FAKETIME_DONT_FAKE_MONOTONIC=1
ExecStart=
ExecStart=${process.execPath} ${main} run --data-dir ${dataDir}
`,
    );
    await run(worker, "systemctl daemon-reload; systemctl restart argosy");
    await eventually("h1 lists the other version", async () =>
      (await run(h1, "agent status -o json")).includes("0.0.0-source"),
    );
    await Promise.all([worker, h1].map(isHealthy));
    await run(
      h3,
      "nft 'table inet block { chain input { type filter hook input priority 0; tcp dport 2380 tcp flags == syn drop; }; }'",
    );
    finds(t, await doctor(h1), {
      clock: /behind h2 by (2\d|30) s/,
      connectivity: /peer port of h3 \([\d.]+:2380\): no response/,
      versions: /0\.0\.0-source runs on h2/,
    });
    await run(h3, "nft delete table inet block");
  });

  steps.add("a lowered MTU on the switch", async (t) => {
    await lab.setMtu(2, 1300);
    const advice = new RegExp(`^${worker.ip}: packets larger than 12\\d\\d bytes are dropped.*"MTU"`);
    t.match((await doctor(h1)).findings.mtu, advice);
    await lab.setMtu(2, 1500);
  });

  steps.add("a certificate that is about to expire, while the agent is stopped", async (t) => {
    await run(worker, "systemctl stop argosy");
    await backdateCertificate(worker, 85, h1);
    finds(t, await doctor(worker), {
      agent: /systemctl start argosy/,
      certificates: /host\.pem expires in 5 days/,
    });
  });

  const hasWireguard =
    (await attempt(worker, "ip link add probe type wireguard && ip link delete probe")).code === 0;
  steps.add(
    "a backend that the kernel lacks",
    { skip: hasWireguard && "this kernel has WireGuard" },
    async (t) => {
      const config = JSON.parse(await run(h1, "agent net config get"));
      await run(
        h1,
        `agent net config set '${JSON.stringify({ ...config, Backend: { Type: "wireguard" } })}'`,
      );
      await eventually("h1 has left the overlay", async () =>
        /WireGuard/.test((await attempt(h1, "agent net status")).stdout),
      );
      t.match((await doctor(h1)).findings.kernel, /does not support WireGuard; load the module/);
    },
  );

  await steps.run(t);
});
