/**
 * Containers on two hosts of an overlay, as docs/guide/compat/containers.md sets them up: Debian's podman and containerd call our plugin, and the agent does the rest.
 */
import tap, { test } from "tap";
import { Cluster, skipReason } from "./cluster.ts";
import { containerdSkipReason, runPod, startContainerd, stopPod } from "./containerd.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { Overlay } from "./overlay.ts";
import { podmanSkipReason, preparePodman } from "./podman.ts";

tap.setTimeout(180_000);

const reason = (await skipReason()) ?? podmanSkipReason();

/** As flannel's documentation has it. */
const flannel = {
  cniVersion: "0.3.1",
  name: "cbr0",
  plugins: [
    { type: "flannel", delegate: { hairpinMode: true, isDefaultGateway: true } },
    { type: "portmap", capabilities: { portMappings: true } },
  ],
};

test("podman's containers on two hosts", { skip: reason ?? false }, async (t) => {
  const lab = await Lab.up(2);
  t.teardown(() => lab.down());
  const cluster = new Cluster(lab);
  t.teardown(() => {
    if (!t.passing()) t.comment(cluster.logs());
  });
  const [one, two] = lab.hosts as [Host, Host];
  await cluster.start();
  await cluster.agent(one, "net", "config", "set", '{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan"}}');
  await Promise.all(lab.hosts.map((host) => preparePodman(cluster, host)));
  await new Overlay(lab).subnets();

  const addressOf = (host: Host, name: string): Promise<string> =>
    host
      .must(`podman inspect ${name} --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}'`)
      .then((text) => text.trim());
  await one.must("podman run -d --name client box sleep 1000");
  await two.must(
    "podman run -d --name server -p 8080:80 box sh -c 'while echo hello | nc -l -p 80; do :; done'",
  );
  const server = await addressOf(two, "server");

  const client = (await one.must("podman inspect client --format '{{.State.Pid}}'")).trim();
  const ping = (...flags: string[]): string =>
    `nsenter -t ${client} -n ping -c1 -W10 ${flags.join(" ")} ${server}`;

  await t.test("reach each other with full packets", async (t) => {
    const answered = async (): Promise<boolean> => (await one.exec(ping("-W1"))).code === 0;
    await until("the first answer", answered);
    t.equal((await one.exec(ping("-M do -s 1422"))).code, 0, "1450 bytes");
    t.match((await one.exec(ping("-M do -s 1423"))).stderr, /mtu ?= ?1450/, "and not one more");
  });

  await t.test("a published port answers on the host, from its neighbour, and from containers", async (t) => {
    const ask = (address: string): string => `nc -w 2 ${address} 8080 </dev/null`;
    const say = async (host: Host, command: string): Promise<string> => {
      return await until(command, async () => (await host.exec(command)).stdout.trim() || undefined);
    };
    t.equal(await say(two, `busybox ${ask("127.0.0.1")}`), "hello");
    t.equal(await say(one, `busybox ${ask(two.ip)}`), "hello");
    t.equal(await say(one, `podman exec client ${ask(two.ip)}`), "hello");
    t.equal(await say(two, `podman exec server ${ask(two.ip)}`), "hello", "even itself");
  });

  await t.test(
    "a pod of containerd has its port published",
    { skip: containerdSkipReason() ?? false },
    async (t) => {
      await cluster.agent(two, "net", "cni", "install");
      await cluster.agent(two, "net", "cni", "install", "--name", "loopback");
      await startContainerd(two, await cluster.agent(two, "net", "cni", "config", "--name", "pods"));
      const pod = await runPod(two, 8081);
      const ask = `busybox nc -w 2 ${two.ip} 8081 </dev/null`;
      t.equal(await until(ask, async () => (await one.exec(ask)).stdout.trim() || undefined), "hello");
      await stopPod(two, pod);
      t.notMatch(await two.must("nft list ruleset"), /\b8081\b/, "until it stops");
    },
  );

  await t.test("an agent that is away is missed by new containers only", async (t) => {
    await one.must("systemctl stop argosy");
    await one.must(ping());
    t.match((await one.exec("podman run --rm box sleep 0")).stderr, /the agent is not running/);
    await one.must("podman rm -f -t 0 client");
    t.equal(await one.must("ls /var/lib/cni/networks/argosy | grep -c '^10\\.' || true"), "0\n");
    await cluster.startAgent(one);
    await until(
      "a new container starts",
      async () => (await one.exec("podman run --rm box sleep 0")).code === 0,
    );
  });

  await t.test("flannel's usual configuration, with the standard plugins", async (t) => {
    await cluster.agent(one, "net", "cni", "install", "/usr/lib/cni", "--name", "flannel");
    one.write("/etc/cni/net.d/20-flannel.conflist", JSON.stringify(flannel));
    await one.must(
      "podman run -d --name old --network cbr0 -p 9090:80 box sh -c 'while echo old | nc -l -p 80; do :; done'",
    );
    const ask = `busybox nc -w 2 ${one.ip} 9090 </dev/null`;
    const answer = await until(ask, async () => (await two.exec(ask)).stdout.trim() || undefined);
    t.equal(answer, "old");
    const inside = (await one.must("podman inspect old --format '{{.State.Pid}}'")).trim();
    t.equal((await one.exec(`nsenter -t ${inside} -n ping -c1 -W10 -M do -s 1422 ${server}`)).code, 0);
    await one.must("podman rm -f -t 0 old");
    t.equal(await one.must("ls /var/lib/cni/flannel"), "");
  });
});
