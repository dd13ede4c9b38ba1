/** The extension backend on real hosts: the operator's commands make the way between them, here a route. */
import { test } from "tap";
import { until } from "../../../../support/until.ts";
import { Pair, whyNot } from "./overlay-pair.ts";

test("two hosts joined by commands", { skip: whyNot() }, async (t) => {
  const pair = new Pair(t, "ext");
  await pair.configure({
    Network: "10.5.0.0/16",
    Backend: {
      Type: "extension",
      PreStartupCommand: "echo hello from $(ip -br addr show eth0 | cut -c1-4)",
      PostStartupCommand: "ip addr add $(echo $SUBNET | sed s,0/24,1/24,) dev lo",
      SubnetAddCommand:
        "read -r said; test \"$said\" = 'hello from eth0' && ip route replace $SUBNET via $PUBLIC_IP",
      SubnetRemoveCommand: "ip route del $SUBNET",
    },
  });
  const [a, b] = [pair.start(0, "eth0"), pair.start(1)];
  for (const host of [a, b]) await until("a peer", async () => (await host.ask()).status.peers.length === 1);
  const subnet = (await b.ask()).status.subnet!;
  await until("they reach each other", () => a.ping(subnet.replace("0/24", "1")));
  t.match(a.ip("route"), `${subnet} via 192.168.77.2`);
  await until("the setup has finished", async () => (await a.ask()).status.problem === null);
  await b.stop();
  await pair.kv.deleteRange({ key: pair.key(`subnets/${subnet.replace("/", "-")}`) });
  await until("the way is taken down", () => !a.ip("route").includes(subnet));
  t.pass();
});
