/** The ipip backend. It does not encrypt, so it is also the control for the wireguard scenario's checks for plaintext. */
import tap, { test } from "tap";
import { eventually } from "../lab/secured-hosts.ts";
import { Cluster, network } from "./cluster.ts";
import { capturePing, plainPingArrives, withoutDevice } from "./wire.ts";

// `npm run kernel` has the time limit.
tap.setTimeout(0);

const device = "flannel.ipip";
const mtu = 1480;
const view = `ip route show dev ${device}; ip -4 -brief address show ${device}; cat /sys/class/net/${device}/mtu; ip tunnel show ${device}`;

test("ipip", { timeout: 0 }, async (t) => {
  const cluster = await Cluster.boot(t);
  const { overlay } = cluster;
  const [h1, h2] = cluster.hosts;
  const configure = (options: object, more = {}) =>
    cluster.agent(
      "net config set -",
      JSON.stringify({ Network: network, Backend: { Type: "ipip", ...options }, ...more }),
    );
  const routesUse = (name: string) =>
    eventually(`all routes use ${name}`, async () => {
      const routes = await Promise.all(overlay.pairs().map(([from, to]) => overlay.route(from, to)));
      return routes.every((route) => route.includes(` dev ${name} `));
    });

  await cluster.setup("containers reach each other across hosts", async (t) => {
    await cluster.init(`--network ${network}`);
    await configure({});
    await cluster.joinWorkers();
    await cluster.attachPods(mtu);
    const [from, to] = cluster.pods;
    t.match(await overlay.route(from, to), `via ${h2.ip} dev ${device}`);
  });

  await cluster.step("full-size packets", (t) => cluster.checkPacketSizes(t, mtu));

  await cluster.step("services and published ports", (t) => cluster.checkService(t));

  await cluster.step("repair", async (t) => {
    for (const damage of [
      `ip link del ${device}`,
      `ip route del ${cluster.pods[0].base}/24`,
      `ip link set ${device} mtu 1300`,
      `ip tunnel change ${device} mode ipip local 192.0.2.9`,
    ])
      await cluster.checkRepair(t, view, damage);
  });

  await cluster.step("control: the checks for plaintext find it", async (t) => {
    const [first, second] = cluster.pods;
    t.same(await capturePing(h1, "pod", second.inside), { replied: true, plaintext: true }, "in the tunnel");
    t.notOk(await plainPingArrives(second), "the ingress filter drops packets from outside the overlay");
    await configure({}, { AllowFrom: ["0.0.0.0/0"] });
    await eventually("they arrive with AllowFrom", () => plainPingArrives(second));
    t.ok(await plainPingArrives(second, first.inside), "inbound, with a container's source address");
    await withoutDevice(h2, device, async () => {
      for (const source of ["pod", "host"] as const)
        t.match(
          await capturePing(h2, source, first.inside),
          { plaintext: true },
          `outbound, from the ${source}`,
        );
    });
    await overlay.meet();
  });

  await cluster.step("DirectRouting bypasses the tunnel on a shared link", async (t) => {
    const sent = () => h1.must(`cat /sys/class/net/${device}/statistics/tx_packets`);
    await configure({ DirectRouting: true });
    await routesUse("eth0");
    const before = await sent();
    await cluster.checkPacketSizes(t, mtu);
    t.equal(await sent(), before, "the tunnel carries nothing");
    await configure({});
    await routesUse(device);
    await overlay.meet();
    t.not(await sent(), before, "without DirectRouting, it is used again");
  });
});
