/** The ingress address in real kernels. h1 to h3 are servers, and h4 is a client. failover.test.ts has power losses and partitions. */
import { existsSync } from "node:fs";
import tap, { test } from "tap";
import { skipReason } from "./cluster.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { attempt, run } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(600_000);

const webFile = `[Service]
ExecStart=/bin/busybox httpd -f -p 8080 -h /etc
TimeoutStopSec=200ms
[X-Deploy]
Replicas=2
Health=tcp 8080
HealthyFor=200ms
Publish=8000:8080
`;
const skip = existsSync("/usr/sbin/haproxy")
  ? await skipReason()
  : "needs /usr/sbin/haproxy (package haproxy)";

test("an address that moves", { skip }, async (t) => {
  await using lab = await Lab.up(4);
  const [h1, h2, h3, client] = lab.hosts;
  const servers = [h1, h2, h3];
  const steps = new Steps();
  const inSubnet = (last: number) => h1.ip.replace(/\d+$/, String(last));
  const address = inSubnet(100);
  let viewer = h1;

  const agent = (words: string) => run(viewer, `agent ${words}`);
  const view = async () =>
    JSON.parse((await attempt(viewer, "agent ingress status -o json")).stdout || "{}").address;
  const entryOn = (host: Host) => host.must("ip -o address show label argosy:ingress");
  const responds = (url = `${address}:8000`) =>
    until(
      `${url} responds`,
      async () => (await client.exec(`curl -sf -m 1 -H Host:web.internal http://${url}/passwd`)).code === 0,
    );

  /** Waits until only the host that the leader names has the address. */
  async function holder(former?: Host): Promise<Host> {
    return until("one host holds the address", async () => {
      const { state, holder, address } = (await view()) ?? {};
      const entries = await Promise.all(servers.map(entryOn));
      const [host, other] = servers.filter((_, index) => entries[index].includes(`${address}/32`));
      return state === "ready" && !other && host?.name === holder && host !== former && host;
    });
  }

  steps.setup("it serves a published port without any route", async (t) => {
    await agent("init");
    for (const host of [h2, h3]) await run(host, `agent join ${await agent("token create --role server")}`);
    await agent(`ingress set --address ${address}`);
    h1.write("/root/web.service", webFile);
    await agent("deploy web.service");
    const host = await holder();
    await responds();
    t.match(await entryOn(host), /valid_lft \d+sec/, "it expires without an agent");
    t.match(await host.must(`ip route get ${client.ip}`), `src ${host.ip} `);
    t.match(await agent("ingress status"), new RegExp(`${address} +${host.name} +ready`));
  });

  steps.add("unusable addresses are refused", async (t) => {
    for (const [given, stderr] of [
      [client.ip, /in use by the machine with the MAC address/],
      [h2.ip, /in use by the host h2/],
      [inSubnet(255), /broadcast address/],
      ["192.0.2.1", /not in the subnet of any host/],
      ["fd00::1", /--address .*IPv6 is not supported/],
    ])
      t.match(await attempt(h1, `agent ingress set --address ${given}`), { code: 1, stderr });
  });

  steps.add("an agent that restarts without a quorum keeps and renews it", async (t) => {
    const host = await holder();
    await Promise.all(servers.map((each) => each.must("systemctl stop argosy")));
    await responds();
    await host.must(
      `ip address change ${address}/32 dev eth0 valid_lft 20 preferred_lft 0; systemctl start --no-block argosy`,
    );
    await until("it is renewed", async () => /valid_lft 3\dsec/.test(await entryOn(host)));
    await Promise.all(servers.map((each) => each.must("systemctl start argosy")));
    t.equal((await holder()).name, host.name);
  });

  steps.add("it leaves a host whose proxy fails", async () => {
    const host = await holder();
    await host.must("systemd-run --unit squatter busybox httpd -f -p 80");
    h1.write("/root/web.service", `${webFile}Route=web.internal:8080 http=only\n`);
    await agent("deploy --detach web.service");
    await holder(host);
    await responds(address);
    await host.must("systemctl stop squatter");
  });

  steps.add("a command routes an address outside the subnet, and its failure is a problem", async (t) => {
    for (const host of servers) {
      host.write(
        "/root/move",
        '#!/bin/sh\necho "$TOKEN $ARGOSY_ADDRESS $*" >>/root/calls\ntest -e /root/works\n',
      );
      await host.must("chmod +x /root/move; touch /root/calls");
    }
    await run(h1, "echo TOKEN=abc | agent secret create cloud");
    await agent("ingress set --address 192.0.2.1 --address-command /root/move --address-secret cloud");
    t.match(await attempt(h1, "agent secret remove cloud"), { code: 1, stderr: /--address-secret/ });
    await until("the failure is shown", async () =>
      /\/root\/move exited with status 1/.test((await attempt(h1, "agent status")).stdout),
    );
    for (const host of servers) host.write("/root/works", "");
    const host = await holder();
    t.match(
      servers.map((each) => each.read("/root/calls")).join(""),
      `abc 192.0.2.1 ${host.name}=${host.ip} h`,
    );
    await client.must(`ip route add 192.0.2.1 via ${host.ip}`);
    await responds("192.0.2.1");
    await responds("192.0.2.1:8000");
    await agent("ingress set --reset");
    await until("it is released", async () => !(await entryOn(host)).trim());
    t.equal(await view(), undefined);
    await agent(`ingress set --address ${address}`);
  });

  steps.add("a host that is reset or removed gives it up", async (t) => {
    const first = await holder();
    viewer = servers.find((host) => host !== first);
    await run(first, "agent reset");
    t.notMatch(await entryOn(first), address);
    const second = await holder(first);
    viewer = servers.find((host) => host !== first && host !== second);
    await agent(`machine remove ${second.name} --force`);
    await holder(second);
    await responds();
  });

  await steps.run(t);
});
