/** Two Debian 13 servers, one with ufw and one with firewalld, and a client outside the cluster that ends as a worker with plain nftables. */
import tap, { type Test, test } from "tap";
import { skipReason } from "./cluster.ts";
import { type Host, Lab, stockRootSkipReason, until } from "./hosts.ts";
import { installImage } from "./podman.ts";
import { attempt, dataDir, isHealthy, run } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(0);

const skip = (await skipReason()) ?? (await stockRootSkipReason()) ?? false;

/** A service that runs only on `host`, so that requests from the other host cross both firewalls. */
const serviceOn = (host: Host): string => `[Container]
Image=localhost/box
Exec=sh -c "echo ${host.name} >/index.html && exec httpd -f -p 8080 -h /"
StopTimeout=1
[X-Deploy]
Publish=${portOf(host)}:8080
Health=tcp 8080
HealthyFor=0
[X-Fleet]
MachineID=${host.machineId}
`;
const get = "busybox timeout 10 busybox wget -Y off -qO-";
const portOf = ({ name }: Host): string => `8${name.slice(1)}`;

/** Polls a read-only command until its output matches. */
async function prints(t: Test, host: Host, command: string, expected: RegExp): Promise<void> {
  let output = "";
  await until(command, async () => {
    output = (await attempt(host, `${command} 2>&1`)).stdout;
    return expected.test(output);
  }).catch((error) => {
    throw new Error(`${host.name}: ${error.message}: expected ${expected} in: ${output}`);
  });
  t.pass(`${host.name}: ${command}: ${expected.exec(output)![0].replace(/\s+/g, " ")}`);
}

/** An open port responds within milliseconds. */
async function isClosed(t: Test, client: Host, target: Host, port: string): Promise<void> {
  const { stdout } = await attempt(
    client,
    `busybox timeout 1 busybox wget -Y off -qO- http://${target.ip}:${port}`,
  );
  t.equal(stdout, "", `${client.name} cannot reach port ${port} of ${target.name}`);
}

test("host firewalls", { skip, timeout: 0 }, async (t) => {
  await using lab = await Lab.up(3, { systems: { 1: "debian-13", 2: "debian-13" } });
  const [ufw, firewalld, outside] = lab.hosts;
  const hosts = [ufw, firewalld];
  const steps = new Steps();

  async function checkTraffic(t: Test): Promise<void> {
    for (const host of hosts) {
      for (const target of hosts) {
        const page = new RegExp(`^${target.name}\n`);
        await prints(
          t,
          host,
          `podman exec --latest ${get} http://on-${target.name}.argosy.internal:8080`,
          page,
        );
        await prints(t, outside, `${get} http://${host.ip}:${portOf(target)}`, page);
        await prints(t, host, `${get} http://127.0.0.1:${portOf(target)}`, page);
      }
      const passed = /reaches DNS, 2 virtual IPs and 2 published ports\s+\d+ passed, 0 failed, 0 skipped/;
      await isHealthy(host);
      // The doctor takes its targets from this file, which is written a second after a change.
      await prints(t, host, `grep -o '"replicas":.{' ${dataDir}/dns/zones.json | wc -l`, /^2\n/);
      t.match((await attempt(host, "agent doctor 2>&1")).stdout, passed);
    }
  }

  steps.setup("init and join open ufw and firewalld with --open-firewall", async (t) => {
    for (const host of hosts) {
      // The disk of the test machine may be slow or full, which the doctor would report.
      await run(host, `mkdir ${dataDir}; mount -t tmpfs -o size=2g,mode=700 tmpfs ${dataDir}`);
      await installImage(host);
    }
    await run(ufw, "ufw --force enable");
    firewalld.write("/etc/firewalld/zones/lan.xml", '<zone><interface name="eth0"/><forward/></zone>');
    await run(firewalld, "systemctl start firewalld");
    await prints(t, firewalld, "firewall-cmd --state", /^running/);
    const created = await run(ufw, "agent init --open-firewall --network 10.5.0.0/16 --timeout 5m 2>&1");
    t.match(created, "Ran ufw allow 8472/udp");
    const joined = await run(
      firewalld,
      `${/agent join \S+/.exec(created)![0]} --open-firewall --timeout 5m 2>&1`,
    );
    t.match(joined, "--zone=lan --add-port=2379/tcp --add-port=2380/tcp --add-port=8472/udp");
    t.notMatch(joined, /may drop|failed/);
    for (const host of hosts) ufw.write(`/root/on-${host.name}.container`, serviceOn(host));
    const deployed = await run(ufw, "agent deploy on-h1.container on-h2.container 2>&1");
    t.match(deployed, /closed to other machines on h1 .* ufw allow 81\/tcp/);
    t.match(deployed, /closed to other machines on h2 .* firewall-cmd --add-port=81\/tcp/);
  });

  steps.setup("published ports are closed until each firewall allows them", async (t) => {
    for (const host of hosts)
      for (const target of hosts) await prints(t, host, `${get} http://127.0.0.1:${portOf(target)}`, /^h/);
    await Promise.all(
      hosts.flatMap((host) => hosts.map((target) => isClosed(t, outside, host, portOf(target)))),
    );
    await run(ufw, `ufw allow from ${outside.ip} to any port 81:82 proto tcp`);
    const rule = `--add-rich-rule='rule family=ipv4 source address=${outside.ip} port port=81-82 protocol=tcp accept'`;
    await run(firewalld, `firewall-cmd --zone=lan ${rule} && firewall-cmd --permanent --zone=lan ${rule}`);
    for (const host of hosts) await prints(t, outside, `${get} http://${host.ip}:81`, /^h1/);
    // The rules name one source, and the cluster's hosts are no exception.
    await Promise.all([isClosed(t, ufw, firewalld, "82"), isClosed(t, firewalld, ufw, "81")]);
  });

  steps.add("DNS, virtual IPs and published ports work, and the doctor passes", checkTraffic);

  steps.add("they still work after both firewalls are reloaded", async (t) => {
    await run(ufw, "ufw reload");
    await run(firewalld, "firewall-cmd --reload");
    await checkTraffic(t);
  });

  steps.add("a forged overlay source does not pass the firewalls", async (t) => {
    await run(outside, "ip address add 10.5.0.9/32 dev eth0");
    for (const host of hosts) {
      // This chain sees only what the host's firewall has accepted.
      const chain = `type filter hook input priority 100; ip saddr 10.5.0.9 counter; ip saddr ${outside.ip} icmp type echo-request counter;`;
      await run(host, `nft 'table ip seen { chain input { ${chain} }; }'`);
      await attempt(outside, `busybox ping -c 1 -W 1 -I 10.5.0.9 ${host.ip}`);
      await prints(t, outside, `busybox ping -c 1 -W 1 -I ${outside.ip} ${host.ip}`, /1 packets received/);
      t.match(await run(host, "nft list table ip seen"), /10.5.0.9 counter packets 0 .*\n.*packets [1-9]/);
    }
    await run(outside, "ip address delete 10.5.0.9/32 dev eth0");
  });

  steps.add("the doctor finds blocked DNS, and its fix works", async (t) => {
    await run(ufw, "ufw delete allow from 10.5.0.0/16 to 10.5.0.0/16 port 53");
    t.match(
      (await attempt(ufw, "agent doctor 2>&1")).stdout,
      /FAILED +replicas .* UDP and TCP port 53\n.*agent net firewall --apply/,
    );
    t.match(await run(ufw, "agent net firewall --ingress"), "ufw allow 443/tcp");
    await run(ufw, "agent net firewall --apply");
    t.match((await attempt(ufw, "agent doctor 2>&1")).stdout, /passed +replicas .* reaches DNS/);
  });

  steps.add(
    "a worker that joins is warned of an old podman and of its nftables rules, which published ports obey",
    async (t) => {
      const chain =
        "type filter hook input priority 0; policy drop; iif lo accept; ct state established accept;";
      outside.write("/usr/local/sbin/podman", "#!/bin/sh\necho podman version 3.0.1\n");
      await run(
        outside,
        `chmod +x /usr/local/sbin/podman; nft 'table inet wall { chain input { ${chain} }; }'`,
      );
      const token = await run(ufw, "agent token create --role worker");
      const output = await run(outside, "PATH=/usr/local/sbin:$PATH; agent join --timeout 5m - 2>&1", token);
      t.match(
        output,
        /warning: podman 3.0.1 is too old, so this host cannot run containers; upgrade podman to 3.4/,
      );
      t.match(output, /warning: .*inet wall input .*allow 2379\/tcp, 8472\/udp, DNS .* from 10.5.0.0\/16/);
      await run(outside, "nft add rule inet wall input udp dport 8472 accept");
      await prints(t, outside, `${get} http://127.0.0.1:81`, /^h1/);
      await isClosed(t, ufw, outside, "81");
      await run(outside, `nft add rule inet wall input ip saddr ${ufw.ip} tcp dport 81 accept`);
      await prints(t, ufw, `${get} http://${outside.ip}:81`, /^h1/);
      await isClosed(t, firewalld, outside, "81");
    },
  );

  await steps.run(t);
});
