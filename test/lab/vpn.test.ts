/** Hosts that share only a VPN, joins that the cluster cannot reach, and the defaults of a rented server. */
import { existsSync } from "node:fs";
import tap, { test } from "tap";
import { skipReason } from "./cluster.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { installImage, podmanSkipReason } from "./podman.ts";
import {
  attempt,
  footprintOf,
  hostsAre,
  overlayCarries,
  passesChecks,
  run,
  shareMounts,
} from "./secured-hosts.ts";
import { slowLinkSkipReason, startVpn, stopVpn, vpnAddress } from "./slow-links.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_200_000);

const skip = (await skipReason()) ?? podmanSkipReason() ?? slowLinkSkipReason ?? false;

const site = `services:
  web:
    image: localhost/box
    command: [sh, -c, "echo started; exec httpd -f -p 8080 -h /bin"]
    stop_signal: SIGKILL
    ports: ["8080:8080"]
    deploy: { placement: { constraints: [node.hostname == h3] } }
    x-argosy: { HealthyFor: 200ms, DrainFor: 0 }`;

/** Answers every query for an address as systemd-resolved does for cloud-init's entry in /etc/hosts. */
const stubResolver = `import socket
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("127.0.0.53", 53))
while True:
    query, client = server.recvfrom(512)
    question = query[12:query.index(0, 12) + 5]
    answer = bytes.fromhex("c00c000100010000000000047f000101") if question[-3] == 1 else b""
    server.sendto(query[:2] + bytes([0x81, 0x80, 0, 1, 0, len(answer) // 16, 0, 0, 0, 0]) + question + answer, client)
`;

test("a cluster over a VPN", { skip }, async (t) => {
  await using lab = await Lab.up(3);
  const [h1, h2, h3] = lab.hosts;
  const steps = new Steps();
  const token = (role: string) => run(h1, `agent token create --role ${role}`);
  const drop = (host: Host, match: string) =>
    host.must(
      `nft 'table netdev provider { chain in { type filter hook ingress device vpn0 priority 0; ${match} drop; }; }'`,
    );
  const allow = (host: Host) => host.must("nft delete table netdev provider");
  /** Two megabytes from the replica on h3, which need the right MTU. */
  const downloads = (host: Host) =>
    until(`${host.name} downloads from h3`, async () => {
      const url = `${vpnAddress(host)}:8080/busybox`;
      return (await host.exec(`curl -sf -m 30 --noproxy '*' ${url} | cmp - /opt/busybox`)).code === 0;
    });

  steps.setup("two servers", async (t) => {
    for (const host of lab.hosts) {
      await startVpn(host);
      await installImage(host);
      await shareMounts(host);
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf");
    }
    await Promise.all(
      [1, 2, 3].flatMap((host) => [lab.blockPort(host, "tcp", 2379), lab.blockPort(host, "udp", 8472)]),
    );
    await run(h1, `agent init --advertise ${vpnAddress(h1)}`);
    t.match(await attempt(h2, `agent join ${await token("server")}`), {
      code: 0,
      stderr: `h2 at ${vpnAddress(h2)}`,
    });
    t.match(await h2.must("ip link show flannel.1"), "mtu 1230");
  });

  steps.add("a host that the cluster cannot reach is told so when it joins", async (t) => {
    const before = await footprintOf(h3);
    const join = `agent join ${await token("worker")}`;
    await drop(h3, "tcp dport 2379");
    t.match(await attempt(h3, join), {
      code: 1,
      stderr: /servers cannot reach this host at 100\.64\.0\.3 on TCP port 2379;/,
    });
    await hostsAre(h1, { h1: "up", h2: "up" });
    t.notOk(existsSync(`${h3.root}/var/lib/argosy/host.json`));
    await run(h3, `${join} --skip-network-check`);
    await allow(h3);
    await run(h3, "agent reset");

    await drop(h3, "udp dport 8472");
    t.match(await attempt(h3, `agent join ${await token("worker")}`), {
      code: 0,
      stderr: /warning: this host cannot reach 100\.64\.0\.\d over the overlay.*UDP port 8472/,
    });
    await allow(h3);
    await run(h3, "agent reset");
    t.equal(await footprintOf(h3), before);
  });

  steps.setup("a worker with rsyslog and cloud-init's host name serves a site", async (t) => {
    h3.write("/opt/resolver.py", stubResolver);
    await h3.must(`touch /usr/sbin/rsyslogd; echo 127.0.1.1 h3.example.com h3 >>/etc/hosts
      printf '[Service]\\nExecStart=sleep 1d\\n' >/etc/systemd/system/rsyslog.service; systemctl daemon-reload
      systemd-run -q /usr/bin/python3 /opt/resolver.py`);
    t.match((await attempt(h3, "agent doctor")).stdout, "rsyslog copies the output of replicas");
    await run(h3, `agent join ${await token("worker")}`);
    t.notMatch((await attempt(h3, "agent doctor")).stdout, "rsyslog");
    h1.write("/root/compose.yaml", site);
    await run(h1, "agent deploy -p site compose.yaml");
    await downloads(h1);
    await passesChecks(h1, h2);

    const facility = /^(\w+)\.\* stop$/m.exec(h3.read("/etc/rsyslog.d/10-argosy.conf"))![1];
    t.match(
      await h3.must(`journalctl --facility ${facility} -o cat`),
      "started",
      "the rule matches the replica's output",
    );
    const gateway = /inet ([\d.]+)/.exec(await h3.must("ip address show cni0"))![1];
    t.match(
      await run(h1, "agent exec -n web.site -- /bin/busybox nslookup -type=a h3.example.com"),
      new RegExp(`h3.example.com\\s+Address: ${gateway}`),
    );
  });

  steps.add("the VPN's device is created again", async (t) => {
    for (const host of [h3, h1]) {
      await stopVpn(host);
      await startVpn(host);
      await overlayCarries(h1, h3);
      await downloads(h1);
      t.match(await host.must("ip link show flannel.1"), "mtu 1230");
    }
    await passesChecks(h1, h2);
  });

  steps.add("the VPN's device appears long after the boot", async (t) => {
    await h2.powerOff();
    await h2.boot();
    await until(
      "the agent has tried several times",
      async () => Number(await h2.must("systemctl show --value -p NRestarts argosy")) >= 6,
    );
    t.match(await h2.must("journalctl -u argosy -o cat"), `the address ${vpnAddress(h2)}`);
    await startVpn(h2);
    await hostsAre(h1, { h1: "up", h2: "up", h3: "up" });
    await downloads(h2);
    await passesChecks(h1, h2);
  });

  await steps.run(t);
});
