/**
 * Reaching services by name and by port. h1 to h3 are a cluster, and h4 stays outside. Clients on all four
 * hosts send requests from the second subtest to the last.
 */

import { existsSync, readFileSync } from "node:fs";
import tap, { type Test, test } from "tap";
import { skipReason } from "./cluster.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { installImage, podmanSkipReason } from "./podman.ts";
import { attempt, eventually, run, statusOf } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";
import { clearLog, clientCommand, requestsOn, serverCommand } from "./traffic.ts";
import type { Outcome } from "./traffic-client.ts";

tap.setTimeout(900_000);

const webFile = `[Container]
Image=localhost/box
Exec=sh -c "mkdir -p /www && hostname > /www/index.html && exec httpd -f -p 8080 -h /www"
StopTimeout=1

[X-Deploy]
Replicas=3
Publish=80:8080
Health=http 8080 /
HealthyFor=2s
`;

const curl = "curl --silent --show-error --fail --max-time 10";
const curlRefused = 7;

const unitFile = (command: string, deploy: string) =>
  `[Service]\nExecStart=${command}\n[X-Deploy]\nHealthyFor=500ms\nDeadline=1m\n${deploy}\n`;

const appFile = (version: string) =>
  unitFile(
    serverCommand(version),
    `Replicas=3\nHealth=http 8080 /\nDrainFor=2s\nPublish=8000:8080\nPublish=9000:9090/udp`,
  );

/** `front` becomes healthy only if it reaches `back` by name. */
const compose = `
x-common: &common
  image: localhost/box
  stop_grace_period: 0s
  x-argosy: { HealthyFor: 0, Deadline: 1m }
services:
  back:
    <<: *common
    command: sh -c "echo from back >/index.html; exec httpd -f -p 80 -h /"
  front:
    <<: *common
    command: sleep 1000
    depends_on: [back]
    healthcheck: { test: [CMD, /bin/busybox, wget, -qO-, "http://back/"], interval: 1h }
`;

const isHttp = ({ url }: Outcome) => url.startsWith("http:");
const versionsOf = (outcomes: Outcome[]) => [...new Set(outcomes.map(({ body }) => body?.split(" ")[0]))];

async function missingRequirement() {
  const hasDig = existsSync("/usr/bin/dig");
  return (await skipReason()) ?? podmanSkipReason() ?? (!hasDig && "needs dig (package bind9-dnsutils)");
}

test("reaching services", { skip: await missingRequirement() }, async (t) => {
  await using lab = await Lab.up(4);
  const [h1, h2, h3, outside] = lab.hosts;
  const servers = [h1, h2, h3];

  const steps = new Steps();
  const agent = (words: string) => run(h1, `agent ${words}`);
  const service = async (name: string) => JSON.parse(await agent(`service status ${name} -o json`));
  const get = (host: Host, port: number) => attempt(outside, `${curl} http://${host.ip}:${port}/`);
  const pidOf = (host: Host, unit: string) => run(host, `systemctl show --value -p MainPID '${unit}'`);
  const inReplica = async (command: string) =>
    run(h2, `nsenter -t ${await pidOf(h2, "client@*.service")} -m -n ${command}`);
  const inContainer = async (name: string, command: string) => {
    const [{ host, unit }] = (await service(name)).replicas;
    const container = `argosy-${unit.replace("@", "-").replace(".service", "")}`;
    return run(lab.host(Number(host.slice(1))), `podman exec ${container} /bin/busybox ${command}`);
  };
  const drained = (name: string) =>
    eventually(`${name} has no draining replica`, async () => {
      const { replicas, wanted, healthy } = await service(name);
      return replicas.length === wanted && healthy === wanted;
    });

  function deploy(files: Record<string, string>) {
    for (const [name, text] of Object.entries(files)) h1.write(`/root/${name}`, text);
    return attempt(h1, `agent deploy -p default ${Object.keys(files).join(" ")}`);
  }

  /** Asserts that no HTTP request fails from the start of `action` until shortly after its end. Returns those from outside. */
  async function withoutFailures(t: Test, action: () => Promise<unknown>, isExpected = (_: Outcome) => true) {
    const from = Date.now();
    await action();
    // A short action still has to be covered by enough requests.
    const to = Math.max(Date.now() + 300, from + 3000);
    const hosts = lab.hosts.filter(({ on }) => on);
    const logs = await Promise.all(hosts.map((host) => requestsOn(host, from, to)));
    for (const [index, { name }] of hosts.entries()) {
      const requests = logs[index].filter(isHttp).filter(isExpected);
      const slow = requests.filter(({ url }) => url.endsWith("/slow")).length;
      const longestMs = Math.max(...requests.map(({ ms }) => ms));
      const failed = requests.filter(({ error }) => error);
      t.same(
        failed.slice(0, 10).map(({ url, startedAt, error }) => `${url} at ${startedAt - from} ms: ${error}`),
        [],
        `${name}: ${failed.length} of ${requests.length} requests failed in ${to - from} ms; the longest took ${longestMs} ms`,
      );
      t.ok(requests.length >= 10 && slow >= 3, `${name} made enough requests, ${slow} of them slow`);
    }
    return logs.at(-1);
  }

  steps.setup("a web service answers on port 80 of three hosts", async (t) => {
    await Promise.all(
      servers.map(async (host) => {
        await installImage(host);
        // No resolver listens there, so no query leaves the lab.
        await host.must("echo nameserver 127.0.0.99 >/etc/resolv.conf");
      }),
    );
    await agent("init");
    for (const host of [h2, h3]) await run(host, `agent join ${await agent("token create --role server")}`);
    t.match(await deploy({ "web.container": webFile }), { code: 0 });
    const output = await run(h1, "curl http://h1 http://h2 http://h3");
    t.equal(new Set(output.split("\n")).size, 3, `each host answers from its own replica: ${output}`);
    t.match(await agent("service status web"), /web\.argosy\.internal\n.* 241\.0\.\d+\.\d+\n.* 80:8080\/tcp/);
  });

  steps.setup("more services start, and a busy port gets a warning", async (t) => {
    await h2.must(
      "mkdir /www && echo other >/www/index.html && busybox httpd -p 8100 -h /www >/dev/null 2>&1",
    );
    const edge = unitFile(
      serverCommand("edge"),
      `Health=tcp 8080\nDrainFor=0\nPublish=8100:8080\nPublish=8200:8080 local\n[X-Fleet]\nMachineID=${h1.machineId}`,
    );
    const [first, second] = await Promise.all([
      deploy({ "app.service": appFile("one"), "edge.service": edge }),
      deploy({ "compose.yaml": compose }),
    ]);
    t.match([first, second], [{ code: 0 }, { code: 0 }]);
    t.match(first.stdout.match(/warning: .*/g)?.join("\n"), /^warning: .*h2.*8100.*$/);

    for (const host of lab.hosts) clearLog(host);
    const published = servers.flatMap(({ ip }) =>
      [":80/", ":8000/", ":8000/slow"].map((end) => `http://${ip}${end}`),
    );
    outside.spawn(clientCommand(30, [...published, `udp://${h2.ip}:9000`]), outside.consolePath);
    const byName = clientCommand(120, ["http://app:8080/", "http://app:8080/slow"]);
    t.match(await deploy({ "client.service": unitFile(byName, "Replicas=all") }), { code: 0 });
    await Promise.all(lab.hosts.map((host) => requestsOn(host, 0, 0)));
  });

  steps.add("dig, glibc and busybox resolve the names", async (t) => {
    const { address, replicas } = await service("app");
    const addresses = replicas.map((replica) => replica.address).sort();
    t.equal(await inReplica("dig +short app.argosy.internal"), address);
    t.same((await inReplica("dig +short +tcp replicas.app.argosy.internal")).split("\n").sort(), addresses);
    t.equal((await inReplica("dig +short SRV replicas.app.argosy.internal")).match(/ 8080 /g)?.length, 3);
    t.equal((await inReplica("getent hosts app")).split(" ")[0], address);
    t.match(await inReplica(`getent hosts ${addresses[0]}`), /app\.argosy\.internal/);
    t.match(await inContainer("web", "nslookup app.argosy.internal"), `Address: ${address}`);
    t.equal(await inContainer("front", "wget -qO- http://back/"), "from back", "Compose services");
  });

  steps.add("agent net explain follows a request from the name to the replicas", async (t) => {
    const { address, replicas } = await service("web");
    const explanation = await agent("net explain web:8080");
    for (const part of [address, ...replicas.map((replica) => replica.address)]) t.match(explanation, part);
  });

  steps.add("a route into the overlay opens nothing, unless AllowFrom lists the client", async (t) => {
    const { address, replicas } = await service("app");
    const config = JSON.parse(await agent("net config get"));
    const configure = (AllowFrom: string[]) =>
      agent(`net config set '${JSON.stringify({ ...config, AllowFrom })}'`);
    await outside.must(
      `for range in ${config.Network} ${address}; do ip route add $range via ${h1.ip}; done`,
    );
    const gateway = await run(h2, ". /run/flannel/subnet.env; echo $FLANNEL_SUBNET | cut -d/ -f1");
    const requests = replicas.map((replica) => `${curl} --max-time 1 http://${replica.address}:8080/`);
    const succeed = async (commands: string[]) =>
      (await Promise.all(commands.map((command) => attempt(outside, command)))).map(({ code }) => code === 0);
    const others = [
      `${curl} --max-time 1 http://${address}:8080/`,
      `dig +time=1 +tries=1 @${gateway} app.argosy.internal`,
    ];
    t.same(await succeed([...requests, ...others]), [false, false, false, false, false]);
    t.match(await agent(`net explain ${outside.ip}`), /only to published ports/);
    await configure([outside.ip]);
    await eventually("the client reaches every replica", async () =>
      (await succeed(requests)).every(Boolean),
    );
    await configure([]);
  });

  steps.add("published ports", async (t) => {
    for (const host of servers)
      t.equal((await get(host, 8000)).stdout, `one ${outside.ip}`, `${host.name} keeps the client's address`);
    t.match(await get(h3, 8100), { stdout: /^edge / }, "a host without a replica forwards");
    t.match(await get(h2, 8100), { stdout: "other\n" }, "the program that had the port keeps it");
    t.equal((await get(h1, 8200)).stdout, `edge ${outside.ip}`, "a local port answers on the replica's host");
    t.equal((await get(h3, 8200)).code, curlRefused, "and on no other");

    await agent("service scale edge 0");
    t.equal((await get(h3, 8100)).code, curlRefused, "without a replica, the port refuses connections");
    const { address } = await service("edge");
    await t.rejects(
      inReplica(`${curl} http://${address}:8080/`),
      { message: `exit ${curlRefused}:` },
      "and so does the virtual IP",
    );
  });

  const rollout = steps.add("a rollout", async (t) => {
    const requests = await withoutFailures(t, async () => {
      t.match(await deploy({ "app.service": appFile("two") }), { code: 0 });
      await drained("app");
    });
    t.same(versionsOf(requests.filter(({ url }) => url.includes(":8000"))), ["one", "two"]);
    const datagrams = requests.filter((outcome) => !isHttp(outcome));
    const answered = datagrams.filter(({ error }) => !error);
    t.same(versionsOf(answered), ["one", "two"], "a UDP flow moves to a new replica");
    t.equal(datagrams.at(-1).body, "two");
    // A reply that is under way when its conntrack entry is deleted is lost.
    t.ok(
      datagrams.length - answered.length <= 1,
      `${answered.length} of ${datagrams.length} datagrams answered`,
    );
  });

  steps.add("a failed rollout", { needs: [rollout] }, (t) =>
    withoutFailures(t, async () => {
      const broken = appFile("broken").replace("Deadline=1m", "Deadline=3s");
      t.match(await deploy({ "app.service": broken }), { code: 1, stderr: /rolled back to version 2/ });
      await drained("app");
    }),
  );

  steps.add("a scale-down", (t) =>
    withoutFailures(t, async () => {
      await agent("service scale app 2");
      t.equal((await service("app")).replicas.length, 2, "the command waits for the draining replica");
    }),
  );

  steps.add("a drain", (t) =>
    withoutFailures(t, async () => {
      const [{ host }] = (await service("app")).replicas;
      await agent(`machine drain ${host} --wait`);
      for (const name of ["app", "web"])
        t.notOk(
          (await service(name)).replicas.some((replica) => replica.host === host),
          `${name} has left`,
        );
      await agent(`machine undrain ${host}`);
      await agent("service scale app 3");
    }),
  );

  async function restart(host: Host) {
    await host.must("systemctl restart argosy.service");
    await eventually(
      `${host.name} is back`,
      async () => (await attempt(host, "agent service list")).code === 0,
    );
  }

  steps.add("the agents restart one after the other", (t) =>
    withoutFailures(t, async () => {
      for (const host of servers) await restart(host);
      await drained("app");
    }),
  );

  steps.add("the agents restart all at once", (t) =>
    withoutFailures(t, async () => {
      await Promise.all(servers.map(restart));
      const backAt = Date.now();
      await until("the new leader could have declared a host suspect", () => Date.now() > backAt + 3000);
      await drained("app");
    }),
  );

  /** Requests to a host that is off fail whatever the cluster does. */
  const isToLiveHost = ({ url }: Outcome) => !servers.some(({ on, ip }) => !on && url.includes(`//${ip}:`));

  /** A SYN that is sent again after a second can reach another replica, but an impatient client would have failed. */
  const failedOrStalled = ({ error, connectMs }: Outcome) => error !== undefined || connectMs > 700;

  steps.add("idle connections to a former primary are reset", async (t) => {
    const greeter = "/bin/busybox nc -ll -p 7000 -e /bin/sh -c 'hostname; exec sleep 600'";
    const file = unitFile(greeter, "Replicas=3\nPublish=7000\nPrimary=exec test -e /run/primary");
    await h1.must("touch /run/primary");
    t.match(await deploy({ "db.service": file }), { code: 0 });
    const { address } = await service("db");
    const replica = `nsenter -t ${await pidOf(h2, "client@*.service")} -n`;
    const clients = [
      [outside, "", h1.ip],
      [outside, "", h3.ip],
      [h3, "", "127.0.0.1"],
      [h1, "", address],
      [h2, replica, address],
    ];
    for (const [primary, next] of [
      [h1, h2],
      [h2, null],
    ]) {
      const ends = [];
      for (const [host, prefix, target] of clients) {
        const read = (program) =>
          attempt(host, `${prefix} timeout 60 bash -c '${program} </dev/tcp/${target}/7000'`);
        await eventually(
          `${target} leads to ${primary.name}`,
          async () => (await read("head -1")).stdout.trim() === primary.name,
        );
        const path = `/run/greeting-${primary.name}-${target}`;
        ends.push(read(`cat >${path}`));
        await eventually(
          "the client is connected",
          async () => (await attempt(host, `test -s ${path}`)).code === 0,
        );
      }
      t.match(await agent("service status db"), new RegExp(`Primary: .* on ${primary.name}\n`));
      await next?.must("touch /run/primary");
      await primary.must("rm /run/primary");
      t.match(
        await Promise.all(ends),
        clients.map(() => ({ stderr: "reset by peer" })),
      );
    }
    t.match(await attempt(h1, "agent status --check-all"), { code: 1, stdout: "db has no primary" });
    await agent("service remove db");
  });

  const leaderOff = steps.add(
    "the leader is powered off: failures end within 5 s, and spares start",
    async (t) => {
      const { members } = await statusOf(h1);
      const leader = servers.find(({ name }) => members.some((each) => each.name === name && each.leader));
      t.ok(
        (await service("app")).replicas.some(({ host }) => host === leader.name),
        "the leader has a replica",
      );
      const survivors = servers.filter((host) => host !== leader);
      const pids = await Promise.all(
        survivors.map(async (host) => host.outsidePid(Number(await pidOf(host, "argosy.service")))),
      );
      // The second field of schedstat is the time in nanoseconds that a thread was runnable but had no CPU.
      const cpuWaitMs = () =>
        pids.reduce(
          (sum, pid) => sum + Number(readFileSync(`/proc/${pid}/schedstat`, "utf8").split(" ")[1]) / 1e6,
          0,
        );

      const [waitedBefore, offAt] = [cpuWaitMs(), Date.now()];
      // Without its cable, the host cannot close its connections, which would speed up the election.
      await leader.cableOff();
      await leader.powerOff();
      await until("5 s have passed", () => Date.now() > offAt + 5000);
      // Time that a busy machine took from the agents does not count. The cap stays far below the agent TTL of 30 s.
      const limitMs = Math.round(5000 + Math.min(cpuWaitMs() - waitedBefore, 10_000));
      const logs = await Promise.all(
        [...survivors, outside].map((host) => requestsOn(host, offAt, offAt + limitMs + 2000)),
      );
      const failed = logs
        .flat()
        .filter((outcome) => isHttp(outcome) && isToLiveHost(outcome) && failedOrStalled(outcome));
      const lastMs = Math.max(0, ...failed.map(({ startedAt }) => startedAt - offAt));
      const summary = `${failed.length} requests failed or stalled; the last started after ${lastMs} ms (limit ${limitMs} ms)`;
      t.comment(summary);
      t.ok(lastMs <= limitMs, summary);

      const ask = (words: string) => run(survivors[0], `agent ${words}`);
      await eventually("app has three healthy replicas again", async () => {
        return JSON.parse(await ask("service status app -o json")).healthy === 3;
      });
      const spare = `a spare for app@\\d+\\.service, because ${leader.name} is unreachable`;
      t.match(await ask("events app"), new RegExp(spare), "without waiting for the agent TTL");
    },
  );

  steps.add("traffic and DNS continue without a quorum", { needs: [leaderOff] }, async (t) => {
    const [one, other] = servers.filter(({ on }) => on);
    const rules = `table inet block {
      chain input { type filter hook input priority 0; tcp dport 2380 drop; tcp sport 2380 drop; }
    }\n`;
    await withoutFailures(
      t,
      async () => {
        await run(other, "nft -f -", rules);
        // Longer than the 3 s after which a silent host's replicas would leave the balancers.
        t.equal((await attempt(one, "agent put key value --command-timeout 4s")).code, 1, "a write fails");
      },
      isToLiveHost,
    );
  });

  await steps.run(t);
});
