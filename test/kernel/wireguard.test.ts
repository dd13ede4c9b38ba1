/** A cluster made by `agent init` on public addresses. `wg` is the independent view of the kernel. Each step builds on the earlier ones. */
import { randomBytes } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import tap, { test } from "tap";
import { must } from "../lab/command.ts";
import type { Host } from "../lab/hosts.ts";
import { attempt, eventually, run } from "../lab/secured-hosts.ts";
import { Cluster, network } from "./cluster.ts";
import { capturePing, plainPingArrives, withoutDevice } from "./wire.ts";

// `npm run kernel` has the time limit.
tap.setTimeout(0);

const device = "flannel-wg";
const mtu = 1420;
const extraPeers = 220;
const subnetsPrefix = "/coreos.com/network/subnets/";
const blockFile = "/etc/modprobe.d/argosy-test.conf";

/** Keys, port, peers and routes, without the counters. */
const view = `wg show ${device} dump | cut -f1-4,8 | sort; ip route show dev ${device}; ip -4 -brief address show ${device}`;

const newKey = () => randomBytes(32).toString("base64");

async function wg(host: Host, field: string): Promise<string[]> {
  const { stdout } = await host.exec(["wg", "show", device, field]);
  return stdout.split("\n").filter(Boolean).sort();
}

const publicKeyOf = async (host: Host) => (await wg(host, "public-key"))[0];

/** Waits until each host has exactly the others as peers. */
function areMeshed(hosts: readonly Host[]) {
  return eventually("each host has the others' keys", async () => {
    const keys = await Promise.all(hosts.map(publicKeyOf));
    const peers = await Promise.all(hosts.map((host) => wg(host, "peers")));
    const expected = keys.map((own) => keys.filter((key) => key !== own).sort());
    return keys.every(Boolean) && JSON.stringify(peers) === JSON.stringify(expected) && keys;
  });
}

test("wireguard", { timeout: 0 }, async (t) => {
  const cluster = await Cluster.boot(t, { subnet: "203.0.113" });
  const { hosts, overlay } = cluster;
  const [h1, h2, h3] = hosts;
  let config: { Backend: object };
  const configure = (options: object) =>
    cluster.agent(
      "net config set -",
      JSON.stringify({ ...config, Backend: { ...config.Backend, ...options } }),
    );
  const presharedKeysAre = (key: string, count: number) =>
    eventually(`${count} peers have the preshared key ${key}`, async () => {
      const lists = await Promise.all(hosts.map((host) => wg(host, "preshared-keys")));
      return lists.every(
        (lines) => lines.length === count && lines.every((line) => line.endsWith(`\t${key}`)),
      );
    });

  await cluster.setup("WireGuard is the default, and containers reach each other across hosts", async (t) => {
    await cluster.init(`--network ${network}`);
    await cluster.joinWorkers();
    config = JSON.parse(await cluster.agent("get --print-value-only /coreos.com/network/config"));
    t.same(config.Backend, { Type: "wireguard" });
    await cluster.attachPods(mtu);
    t.equal(new Set(await areMeshed(hosts)).size, 3, "each host has its own key");
  });

  await cluster.step("full-size packets", (t) => cluster.checkPacketSizes(t, mtu));

  await cluster.step("the switch sees no plaintext", async (t) => {
    for (const source of ["pod", "host"] as const)
      t.same(
        await capturePing(h1, source, cluster.pods[1].inside),
        { replied: true, plaintext: false },
        source,
      );
  });

  await cluster.step("plain packets for the overlay are dropped", async (t) => {
    const [first, second] = cluster.pods;
    t.notOk(await plainPingArrives(second), "inbound, from outside the overlay");
    t.notOk(await plainPingArrives(second, first.inside), "inbound, with a container's source address");
    await withoutDevice(h2, device, async () => {
      for (const source of ["pod", "host"] as const) {
        const capture = await capturePing(h2, source, first.inside);
        t.same(capture, { replied: false, plaintext: false }, `outbound, from the ${source}`);
      }
    });
    await overlay.meet();
  });

  await cluster.step("a plain overlay is a problem, whose remedy encrypts it", async (t) => {
    const problems = async (): Promise<string> =>
      JSON.parse((await attempt(h1, "agent status -o json")).stdout).problems.join("\n");
    await configure({ Type: "vxlan" });
    await eventually("the overlay is plain", async () => {
      const devices = await Promise.all(hosts.map((host) => run(host, "ls /sys/class/net")));
      return devices.every((names) => names.includes("flannel.1") && !names.includes(device));
    });
    await overlay.meet();
    await run(h1, /agent net config set '[^']*'/.exec(await problems())![0]);
    await areMeshed(hosts);
    await overlay.meet();
    t.same(await capturePing(h1, "pod", cluster.pods[1].inside), { replied: true, plaintext: false });
    t.notMatch(await problems(), "plain text");
  });

  await cluster.step("repair", async (t) => {
    const peer = await publicKeyOf(h1);
    for (const damage of [
      `ip link del ${device}`,
      `ip route del ${network} dev ${device}`,
      // WireGuard sends no notifications, so these three share one wait for the agent's periodic comparison.
      [
        `wg set ${device} peer ${peer} remove`,
        `wg set ${device} peer ${newKey()} allowed-ips ${cluster.pods[2].base}/24`,
        `wg genkey | wg set ${device} private-key /dev/stdin`,
      ].join("; "),
    ])
      await cluster.checkRepair(t, view, damage);
  });

  await cluster.step("services and published ports", (t) => cluster.checkService(t));

  await cluster.step("agent net rotate-keys replaces every key", async (t) => {
    const before = await areMeshed(hosts);
    await cluster.agent("net rotate-keys");
    await eventually("no host has its old key", async () =>
      (await areMeshed(hosts)).every((key) => !before.includes(key)),
    );
    await overlay.meet();
    t.pass("traffic flows with the new keys");
  });

  await cluster.step("a preshared key is added and removed", async (t) => {
    const PSK = newKey();
    await configure({ PSK });
    await presharedKeysAre(PSK, 2);
    await overlay.meet();
    t.pass("added");
    await configure({});
    await presharedKeysAre("(none)", 2);
    await overlay.meet();
    t.pass("removed");
  });

  await cluster.step(`${extraPeers} more peers cause no endless repair`, async (t) => {
    const PSK = newKey();
    await configure({ PSK });
    const taken = cluster.pods.map(({ base }) => base);
    const bases = Array.from({ length: 250 }, (_, index) => `10.5.${index + 1}.0`)
      .filter((base) => !taken.includes(base))
      .slice(0, extraPeers);
    const puts = bases.map((base, index) => {
      const PublicIP = h1.ip.replace(/\d+$/, String(index + 10));
      const lease = { PublicIP, BackendType: "wireguard", BackendData: { PublicKey: newKey(), Port: 51820 } };
      return `put ${subnetsPrefix}${base}-24 ${JSON.stringify(JSON.stringify(lease))}`;
    });
    const transact = async (requests: string[]) => {
      for (let at = 0; at < requests.length; at += 128)
        await cluster.agent("txn", `\n${requests.slice(at, at + 128).join("\n")}\n\n\n`);
    };
    await transact(puts);
    await presharedKeysAre(PSK, extraPeers + 2);

    // The agent reads the whole device at each start. The deleted route shows when it has compared the result.
    const changes = async () => {
      const id = await run(h2, "systemctl show --value -p InvocationID argosy");
      const { stdout } = await h2.exec(`journalctl -o cat _SYSTEMD_INVOCATION_ID=${id}`);
      return stdout.split("\n").filter((line) => line.includes("overlay change"));
    };
    await run(h2, `systemctl stop argosy; ip route del ${network} dev ${device}; systemctl start argosy`);
    await eventually("the route is repaired", async () =>
      (await changes()).some((line) => /route/.test(line)),
    );
    await overlay.meet();
    t.same(
      (await changes()).filter((line) => /peer|applying/.test(line)),
      [],
      "no peer is rewritten",
    );
    await transact(bases.map((base) => `del ${subnetsPrefix}${base}-24`));
    await presharedKeysAre(PSK, 2);
  });

  await cluster.step("a removed host's key is dropped by the others", async (t) => {
    const [first, second, third] = cluster.pods;
    // The host takes no part in its removal, as if it were stolen.
    await run(h3, "systemctl stop argosy");
    t.ok(await eventually("h3 reaches h1", () => overlay.reaches(third, first)), "h3 has access before");
    await cluster.agent("machine remove h3");
    await areMeshed([h1, h2]);
    for (const pod of [first, second])
      t.notOk(await overlay.reaches(third, pod), `h3 cannot reach ${pod.host.name}`);
  });

  await cluster.step("a host without WireGuard does not join, and says why", async (t) => {
    await run(h3, "agent reset --force");
    const token = await cluster.agent("token create --role worker");
    // All hosts share the kernel, so h1 and h2 lose their devices too.
    writeFileSync(blockFile, "install wireguard /bin/false\n");
    try {
      await must(["rmmod", "wireguard"]);
      const { code, stderr } = await attempt(h3, "agent join --timeout 5m -", token);
      t.match(stderr, /kernel.*wireguard|wireguard.*kernel/i, `exit code ${code}: ${stderr.trim()}`);
      t.notMatch(await cluster.agent(`get --prefix ${subnetsPrefix}`), `"${h3.ip}"`, "it has no lease");
      t.notMatch(await run(h3, "ls /sys/class/net"), "flannel", "it uses no other backend");
    } finally {
      rmSync(blockFile);
    }
    const [first, second] = cluster.pods;
    await eventually("h1 reaches h2", () => overlay.reaches(first, second));
    t.pass("the others recover when the module is back");
  });
});
