/**
 * Two hosts behind 1:1 NAT and a distant witness. They reach each other only through h4, which stands for the internet and, like some
 * providers, does not send a host's packets for its own public address back to it.
 */
import tap, { test } from "tap";
import { poolSkipReason } from "../support/pools.ts";
import { skipReason } from "./cluster.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { configurePodman, podmanSkipReason } from "./podman.ts";
import { attempt, call, hostsAre, overlayCarries, passesChecks, run, shareMounts } from "./secured-hosts.ts";
import { makeDistant, slowLinkSkipReason } from "./slow-links.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_800_000);

const skip = (await skipReason()) ?? podmanSkipReason() ?? poolSkipReason() ?? slowLinkSkipReason ?? false;
const slowly = { withinMs: 300_000, everyMs: 1000 };
const internet = "198.51.100.0/24";
const publicOf = ({ name }: Host) => `198.51.100.${name.slice(1)}`;

const files = {
  Dockerfile: "FROM scratch\nCOPY busybox /\n",
  "compose.yaml": `x-argosy: { Standby: 1G }
services:
  notes:
    build: .
    command: /busybox httpd -f -p 8080 -h /data
    stop_signal: SIGKILL
    ports: ["8080:8080"]
    volumes: ["data:/data"]
    x-argosy: { HealthyFor: 200ms, DrainFor: 0 }
volumes: { data: {} }`,
};

test("two hosts behind NAT and a witness", { skip }, async (t) => {
  await using lab = await Lab.up(4, { drives: [1, 2] });
  const [h1, h2, witness, router] = lab.hosts;
  const steps = new Steps();
  const json = async (host: Host, words: string) => JSON.parse(await run(host, `agent ${words} -o json`));
  const other = (host: Host) => (host === h1 ? h2 : h1);
  const written: string[] = [];

  async function connect(host: Host) {
    await host.must(`ip route add ${internet} via ${router.ip}`);
    if (host === witness) await makeDistant(witness, publicOf(witness), internet);
  }

  /** Returns the host that has the data. */
  const standbyIsCurrent = (desk: Host) =>
    until(
      "the standby is current",
      async () => {
        const [volume] = await json(desk, "volume list").catch(() => []);
        return (
          volume?.standby?.state === "current" &&
          volume.state === "in use" &&
          lab.host(Number(volume.host[1]))
        );
      },
      slowly,
    );

  /** Adds a line, and waits until the standby has it. */
  async function write(line: string, standby: Host) {
    await run(standby, `agent exec -n notes.app -- /busybox sh -c 'echo ${line} >>/data/index.html'`);
    written.push(line);
    const writtenAt = Date.now();
    const hasLine = async () => {
      const askedAt = Date.now();
      const { ageMs } = (await json(standby, "volume list"))[0].standby;
      return ageMs !== null && askedAt - ageMs > writtenAt;
    };
    await until("the standby has the line", hasLine, slowly);
  }

  const isServedBy = (host: Host) =>
    until(
      `${host.name} serves every line on its public address`,
      () =>
        (witness.on ? witness : other(host))
          .exec(`curl -sf -m 3 --noproxy '*' ${publicOf(host)}:8080`)
          .then(({ stdout }) => stdout.trim() === written.join("\n")),
      slowly,
    );

  steps.setup("the cluster forms on the public addresses", async (t) => {
    const rules = (rule: (host: Host) => string) => [h1, h2].map(rule).join("; ");
    await router.must(`set -e; sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0
      ip route add ${publicOf(witness)} via ${witness.ip}
      nft 'table ip provider {
        chain own { type filter hook prerouting priority -300; ${rules((host) => `ip saddr ${host.ip} ip daddr ${publicOf(host)} drop`)}; }
        chain in { type nat hook prerouting priority -100; ${rules((host) => `ip daddr ${publicOf(host)} dnat to ${host.ip}`)}; }
        chain out { type nat hook postrouting priority 100; ${rules((host) => `ip saddr ${host.ip} snat to ${publicOf(host)}`)}; }
      }'`);
    await Promise.all([lab.cut(1, 2), lab.cut(1, 3), lab.cut(2, 3), ...[h1, h2, witness].map(connect)]);
    for (const host of [h1, h2]) {
      configurePodman(host, { driver: "vfs", root: "/var/store" });
      await shareMounts(host);
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf");
      await host.drive.flush();
    }
    await witness.must("rm -f /usr/bin/podman /usr/bin/btrfs");

    t.match(await attempt(h1, `agent init --advertise ${h2.ip}`), {
      code: 1,
      stderr: /not an address of this host/,
    });
    t.match(await attempt(h1, `agent init --no-encrypt --advertise ${publicOf(h1)}`), {
      code: 0,
      stderr: `must forward it to ${h1.ip}`,
    });
    const token = await run(h1, "agent token create --role server");
    t.match(await attempt(h2, `agent join ${token}`), {
      code: 1,
      stderr: /cannot reach this host at .* 2379 and 2380.*--advertise/,
    });
    await run(h2, `agent join ${token} --advertise ${publicOf(h2)}`);
    const joined = await attempt(witness, `agent join ${await run(h1, "agent token create --role witness")}`);
    t.match(joined, { code: 0, stdout: "h3 joined the cluster as a witness" });
    t.notMatch(joined.stderr, /podman|overlay/);
    await hostsAre(h1, { h1: "up", h2: "up", h3: "up" });
    await overlayCarries(h1, h2);
    t.match(await run(h1, "agent status"), /^h3 +witness +198\.51\.100\.3 +up/m);
    const roundTrip = /time=(\d+)/.exec(await h1.must(`ping -c1 ${publicOf(witness)}`))![1];
    t.ok(Number(roundTrip) >= 100, `the witness is ${roundTrip} ms away`);
  });

  steps.setup("a project with a standby is built and served", async (t) => {
    await run(h1, "mkdir app; cp /bin/busybox app");
    for (const [name, text] of Object.entries(files)) h1.write(`/root/app/${name}`, text);
    const deployed = await attempt(
      h1,
      "BUILDAH_ISOLATION=chroot agent deploy --build -p app app/compose.yaml",
    );
    t.match(deployed, { code: 0 });
    t.notMatch(deployed.stderr + deployed.stdout, "fewer than three servers");
    await write("first", other(await standbyIsCurrent(h1)));
    await Promise.all([h1, h2].map(isServedBy));
    await passesChecks(h1, h2, witness);
    t.match(await attempt(h2, "agent logs notes.app; agent top; agent machine reboot --all --dry-run"), {
      code: 0,
      stderr: /^$/,
    });
  });

  steps.add("the witness only votes", async (t) => {
    t.same((await call(h1, "/argosy/v1/status")).machines.map(({ name }) => name).sort(), ["h1", "h2"]);
    t.equal(await witness.must("ls /var/lib/argosy/images /sys/class/net/flannel.1 2>/dev/null || true"), "");
    await run(h1, "agent credentials create alice --role admin");
    t.notMatch(h1.read("/root/alice.credentials"), publicOf(witness), "clients are not sent to it");

    const { members, cluster } = await call(h1, "/argosy/v1/status");
    const leader = lab.host(Number(members.find(({ leader }) => leader).name[1]));
    const tls =
      "--cacert /var/lib/argosy/tls/ca.pem --cert /var/lib/argosy/tls/host.pem --key /var/lib/argosy/tls/host.pem";
    const { id } = members.find(({ name }) => name === "h3");
    await leader.must(`etcdctl --endpoints https://${publicOf(leader)}:2379 ${tls} move-leader ${id}`);
    await until("a host leads again", async () => {
      const now = (await call(h1, "/argosy/v1/status")).cluster;
      return now.term >= cluster.term + 2 && now.leader !== null && now.leader !== id;
    });
    t.match(await attempt(witness, "agent machine remove h2"), { code: 1, stderr: /on another server/ });
    h1.write(
      "/root/new/compose.yaml",
      "x-argosy: { ImportPaths: /srv/new }\nservices: { db: { image: localhost/box, volumes: [/srv/new/db:/db] } }",
    );
    t.match(
      await attempt(h1, "agent deploy -p new new/compose.yaml --dry-run"),
      { code: 0 },
      "it is not searched",
    );
    const peak = await witness.must("grep VmHWM /proc/$(systemctl show --value -p MainPID argosy)/status");
    t.ok(Number(/\d+/.exec(peak)![0]) < 256 * 1024, `${peak.trim()} leaves half of 512 MB`);
  });

  steps.add("a server that cannot reach the witness is a problem", async (t) => {
    const { members } = await call(h1, "/argosy/v1/status");
    const leader = lab.host(Number(members.find(({ leader }) => leader).name[1]));
    const route = `blackhole ${publicOf(witness)}`;
    await other(leader).must(`ip route add ${route}`);
    const check = () => attempt(leader, "agent status --check-all");
    await until("the leader lists it", async () => (await check()).stderr.includes("the witness h3"), slowly);
    t.match(await check(), {
      code: 1,
      stderr: `host ${other(leader).name}: store: this server cannot reach`,
    });
    await other(leader).must(`ip route del ${route}`);
    await passesChecks(leader);
  });

  steps.add("the witness is lost", async (t) => {
    await witness.powerOff();
    await hostsAre(h1, { h1: "up", h2: "up", h3: "down" });
    t.match(await attempt(h1, "agent status --check-all"), { code: 1, stdout: /h3/ });
    t.match(await attempt(h1, "agent machine reboot h1 --dry-run"), {
      code: 1,
      stderr: /no quorum without h1/,
    });
    await until("the project's status says that nothing would fail over", async () =>
      (await run(h1, "agent project status app")).includes("bring h3 back"),
    );
    await write("second", other(await standbyIsCurrent(h1)));
    await isServedBy(h1);
    await witness.boot();
    await connect(witness);
    await hostsAre(h1, { h1: "up", h2: "up", h3: "up" });
  });

  steps.add("each host is lost while it has the data", async (t) => {
    let primary = await standbyIsCurrent(h1);
    for (const line of ["third", "fourth"]) {
      const survivor = other(primary);
      await write(line, survivor);
      await primary.cutPower();
      await isServedBy(survivor);
      t.pass(`${survivor.name} serves ${written.length} lines without ${primary.name}`);
      await primary.boot();
      await connect(primary);
      t.equal(await standbyIsCurrent(survivor), survivor);
      await isServedBy(primary);
      primary = survivor;
    }
    await until("only the notice of the failover remains", async () => {
      const { stderr } = await attempt(h1, "agent status --check-all");
      return /^check failed: app failed over .*\n$/.test(stderr);
    });
  });

  steps.add("a reset removes the public address", async (t) => {
    await run(h1, "agent project remove app --volumes --confirm app");
    t.match(await h2.must("ip address show lo"), publicOf(h2));
    await run(h2, "agent reset");
    t.notMatch(await h2.must("ip address show lo"), publicOf(h2));
    t.match(await attempt(h1, "agent reset"), { code: 1, stderr: /h1 is the last server/ });
    await run(witness, "agent reset");
  });

  await steps.run(t);
});
