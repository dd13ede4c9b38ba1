/**
 * What an operator sees of the overlay by `agent net`, on a good day and with something wrong between two hosts. The third host has no agent but
 * the front `flanneld`, as a service of systemd that containers wait for.
 */
import tap, { test } from "tap";
import { Cluster, executable, skipReason } from "./cluster.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { Overlay } from "./overlay.ts";

tap.setTimeout(300_000);

const reason = await skipReason();

const service = (endpoint: string) => `[Service]
Type=notify
Environment=FLANNELD_ETCD_ENDPOINTS=${endpoint} FLANNELD_HEALTHZ_PORT=8471
ExecStart=/usr/local/bin/flanneld -ip-masq -healthz-ip=127.0.0.1 -subnet-lease-renew-margin=30
ExecStartPost=/bin/cp /run/flannel/subnet.env /run/seen.env
`;

test("agent net", { skip: reason ?? false }, async (t) => {
  const lab = await Lab.up(3);
  t.teardown(() => lab.down());
  const cluster = new Cluster(lab, { members: 2 });
  t.teardown(() => {
    if (!t.passing()) t.comment(cluster.logs());
  });
  await cluster.start();
  const [one, two, three] = lab.hosts as [Host, Host, Host];
  const net = async (line: string, host = one) => {
    const { code, stdout: out, stderr: err } = await host.exec(`${executable} net ${line}`);
    return { code, out, err };
  };
  /** Waits until `agent net LINE` ends with this code and shows all of these. */
  const shows = async (line: string, code: number, ...patterns: readonly RegExp[]): Promise<void> => {
    let said = await net(line);
    await until(line, async () => {
      if (said.code === code && patterns.every((pattern) => pattern.test(said.out))) return true;
      said = await net(line);
      return false;
    }).catch(() => undefined);
    t.equal(said.code, code, `${line}: ${said.err}`);
    for (const pattern of patterns) t.match(said.out, pattern);
  };
  await shows("status", 1, /no network is configured/);
  await cluster.agent(one, "net", "config", "set", '{"Network":"10.5.0.0/16"}');

  three.write("/etc/systemd/system/flanneld.service", service(`http://${one.ip}:2379`));
  await three.must(`ln -s ${executable} /usr/local/bin/flanneld && systemctl start flanneld`);
  t.equal(
    three.read("/run/seen.env"),
    three.read("/run/flannel/subnet.env"),
    "ready once containers can start",
  );
  t.match(three.read("/run/flannel/subnet.env"), /^FLANNEL_IPMASQ=true$/m);
  const health = (path: string) => three.must(`curl -s -w ' %{http_code}' http://127.0.0.1:8471${path}`);
  t.same(
    [await health("/healthz"), await health("/readyz")],
    ["flanneld is running 200", "flanneld is ready 200"],
  );
  const socket = "--endpoint unix:///run/flannel/argosy.sock";
  await until("it has its peers", async () => /peers +2/.test((await net(`status ${socket}`, three)).out));

  const overlay = new Overlay(lab);
  const [own, second, third] = await overlay.subnets();
  await shows("status", 0, /peers +2/);
  await shows("leases", 0, new RegExp(`^${own!.base}/24 +${one.ip} +vxlan +h1 +this host$`, "m"));
  const allIsThere = /ok +route.*\n.*ok +neigh.*\n.*ok +forw.*\n.*ok +flannel.1/;
  await shows(`explain ${second!.inside}`, 0, allIsThere);
  await one.must(`ip route add ${second!.base}/25 via 192.0.2.1 dev eth0 onlink`);
  await shows(`explain ${second!.inside}`, 1, /FOREIGN +route .*; found: .*\/25 via 192.0.2.1/);
  await one.must(`ip route del ${second!.base}/25`);

  const isNamed = async () =>
    (await one.must("curl -s http://127.0.0.1:2379/metrics")).includes(
      `argosy_network_peer_up{subnet="${third!.base}/24",public_ip="${three.ip}"} 1`,
    );
  await until("the metrics name who answers", isNamed);

  const row = (host: Host, state: string) => new RegExp(`${host.ip} +${state} `);
  await shows("check", 0, row(two, "ok"), row(three, "ok"));
  // Packets flow without it.
  await three.must("systemctl stop flanneld");
  await shows(`check ${third!.inside}`, 0, row(three, "ok"));

  await two.must(
    "nft 'add table ip wall; add chain ip wall in { type filter hook input priority 0; }; add rule ip wall in udp dport 8472 drop'",
  );
  const advice = /^h2: the host responds on its public IP but not over the overlay; .*UDP port 8472/m;
  await shows("check", 1, row(two, "unreachable"), advice, row(three, "ok"));

  await two.must("nft delete table ip wall");
  await cluster.agent(one, "net", "config", "set", '{"Network":"10.5.0.0/16","Backend":{"Type":"host-gw"}}');
  // host-gw carries packets, although nobody has a bridge.
  await shows(`check ${two.ip}`, 0, new RegExp(`${two.ip} +ok .* 1500 +h2$`, "m"));

  await t.test("flanneld with a real etcd that has users", async (t) => {
    await three.must(
      "systemd-run --unit store --property=Type=notify /usr/bin/etcd --data-dir /var/lib/users.etcd",
    );
    await three.must(
      `set -e; export ETCDCTL_API=3
      etcdctl put /coreos.com/network/config '{"Network":"10.6.0.0/16"}'
      etcdctl user add root:r; etcdctl user grant-role root root
      etcdctl role add net; etcdctl role grant-permission net --prefix=true readwrite /coreos.com/network
      etcdctl user add flannel:secret; etcdctl user grant-role flannel net
      etcdctl auth enable`,
    );
    const words = `/usr/local/bin/flanneld -etcd-username flannel -subnet-file /run/users/subnet.env`;
    const leases =
      "ETCDCTL_API=3 etcdctl --user root:r get --keys-only --prefix /coreos.com/network/subnets/";
    await three.must(
      `systemd-run --unit user --property=Type=notify -E FLANNELD_ETCD_PASSWORD=secret ${words}`,
    );
    t.match(
      three.read("/run/users/subnet.env"),
      /^FLANNEL_SUBNET=10\.6\..*\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=false$/m,
    );
    const lease = (await three.must(leases)).trim();
    t.match(lease, /^\/coreos.com\/network\/subnets\/10.6.\d+.0-24$/);
    // Its tokens are in memory only.
    await three.must("systemctl restart store");
    await three.must(`ETCDCTL_API=3 etcdctl --user root:r del ${lease}`);
    await until(
      "it signs in again and takes its lease back",
      async () => (await three.must(leases)).trim() === lease,
    );
  });
});
