/**
 * Containers on three hosts by one backend after the other, changed while they run: they go on with the addresses that they have, and new
 * ones get packets as long as the backend carries.
 */
import tap, { test } from "tap";
import { Cluster, skipReason } from "./cluster.ts";
import { Lab, until } from "./hosts.ts";
import { Overlay } from "./overlay.ts";

tap.setTimeout(300_000);

const reason = await skipReason();

const ipv6 = { EnableIPv6: true, IPv6Network: "fc00:5::/48" };

/** With the MTU that containers get, and the device that the host has then. */
const steps = [
  { backend: "vxlan", mtu: 1450, device: "flannel.1" },
  { backend: "udp", mtu: 1472, device: "flannel0" },
  { backend: "host-gw", mtu: 1500, device: null },
  { backend: "udp", mtu: 1472, device: "flannel0" },
  { backend: "vxlan", mtu: 1430, device: "flannel-v6.1\nflannel.1", ipv6 },
  { backend: "host-gw", mtu: 1500, device: null, ipv6 },
] as const;

/** Containers that run have the addresses of before, so the family that was always there. */
async function goOn(overlay: Overlay): Promise<void> {
  const meetings = overlay.pairs().map(([from, to]) => {
    return until(`what runs on ${from.host.name} still reaches ${to.host.name}`, () =>
      overlay.reaches(from, to),
    );
  });
  await Promise.all(meetings);
}

test("one backend after the other", { skip: reason ?? false }, async (t) => {
  const lab = await Lab.up(3);
  t.teardown(() => lab.down());
  const cluster = new Cluster(lab);
  t.teardown(() => {
    if (!t.passing()) t.comment(cluster.logs());
  });
  const overlay = new Overlay(lab);
  await cluster.start();
  // The udp backend's batched path then has a peer on the one-packet path.
  await cluster.configure(lab.host(2), "--udp-offloads=none");
  await cluster.leader();
  let running = false;
  for (const { backend, mtu, device, ...rest } of steps) {
    const families = "ipv6" in rest ? ([4, 6] as const) : ([4] as const);
    const config = {
      Network: "10.5.0.0/16",
      ...("ipv6" in rest ? rest.ipv6 : {}),
      Backend: { Type: backend },
    };
    await t.test(`${backend} by IPv${families.join(" and IPv")}`, async (t) => {
      await cluster.agent(lab.host(1), "net", "config", "set", JSON.stringify(config));
      await overlay.subnets({ mtu });
      if (running) await goOn(overlay);
      await overlay.attach();
      await overlay.meet();
      running = true;
      for (const family of families) {
        const lengths = overlay.pairs().map(async ([from, to]) => {
          t.equal(await overlay.carries(from, to, mtu, family), "arrives");
          t.equal(await overlay.carries(from, to, mtu + 1, family), `longer than ${mtu}`);
        });
        await Promise.all(lengths);
      }
      if (backend === "udp") {
        t.match(await cluster.agent(lab.host(1), "net", "status"), /^path +batched, with tso, /m);
        t.match(await cluster.agent(lab.host(2), "net", "status"), /^path +one packet per system call$/m);
      }
      const devices = "ls /sys/class/net | grep ^flannel";
      await until("no other device is left", async () => {
        const { stdout } = await lab.host(1).exec(devices);
        return stdout.trim() === (device ?? "");
      });
    });
  }
});
