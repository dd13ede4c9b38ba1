/** Projects on a cluster made by `agent init`: the file and the commands of docs/guide/compose.md. h1 is a server, and h2 a worker. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import process from "node:process";
import tap, { test } from "tap";
import { readDrills } from "../support/drill/page.ts";
import { onlyInLongRuns } from "../support/repetitions.ts";
import { skipReason } from "./cluster.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { podmanSkipReason } from "./podman.ts";
import { attempt, call, run } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_200_000);

const guide = new URL("../../docs/guide/compose.md", import.meta.url);
const curl = "curl --silent --show-error --fail --max-time 20 --noproxy '*'";
const nginxConfig = (text: string) => `server {
  resolver 127.0.0.11;
  set $web web;
  location = /config { return 200 "${text}"; }
  location / { proxy_pass http://$web:8000; }
}\n`;
const quick = "image: localhost/app, stop_grace_period: 0s, x-argosy: {HealthyFor: 200ms, DrainFor: 0}";
const on = (host: string) => `deploy: {placement: {constraints: [node.hostname == ${host}]}}`;

const skip = (await skipReason()) ?? podmanSkipReason() ?? (await imagesSkipReason()) ?? false;

test("projects", { skip }, async (t) => {
  await using lab = await Lab.up(2);
  const [h1, h2] = lab.hosts;
  const steps = new Steps();

  const agent = (words: string) => run(h1, `agent ${words} 2>&1`);
  const status = (name: string) => call(h1, `/argosy/v1/services/${name}`);
  const settled = (name: string) =>
    until(`${name} has settled`, async () => {
      const found = await status(name);
      assert.equal(found.rollout.failure, null);
      return (
        found.rollout.phase === "deployed" &&
        found.healthy === found.wanted &&
        found.replicas.length === found.wanted &&
        found
      );
    });
  const get = (port: number, path: string, host: Host = h2) =>
    run(h1, `${curl} http://${host.ip}:${port}${path}`);

  async function replicaOf(name: string) {
    const [{ unit, host: hostName, address }] = (await settled(name)).replicas;
    const host = lab.hosts.find((each) => each.name === hostName);
    const container = `argosy-${unit.replace(".service", "").replace("@", "-")}`;
    const enter = `nsenter -n -t $(cat /run/argosy-replicas/*/${unit}/container.pid)`;
    const exec = (script: string) => host.exec(["podman", "exec", container, "sh", "-c", script]);
    return {
      ...{ host, address, enter, exec },
      /** An attempt that should fail gets less time. */
      reaches: async (target: string, port: number, seconds = 1) =>
        (await exec(`nc -w ${seconds} ${target} ${port} -e true`)).code === 0,
      resolves: async (target: string) =>
        !/bad address/.test((await exec(`nc -w 1 ${target} 1 -e true`)).stderr),
    };
  }

  async function follow(title: string): Promise<void> {
    let output = "";
    for (const step of readDrills(guide).find((drill) => drill.title === title).steps) {
      if (step.type === "says") assert.ok(output.includes(step.text), `no "${step.text}" in: ${output}`);
      for (const line of step.lines ?? []) {
        const { code, stdout } = await attempt(h1, `${line} 2>&1`);
        assert.equal(code, Number(step.fails), stdout);
        output = stdout;
      }
    }
  }

  steps.setup("the cluster forms", async (t) => {
    for (const host of lab.hosts) {
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf");
      host.write(
        "/etc/containers/registries.conf.d/lab.conf",
        '[[registry]]\nlocation = "docker.io"\nblocked = true\n',
      );
    }
    // The hosts differ in the two settings that change the way of a packet.
    await h1.must("sysctl -e net.ipv4.conf.all.rp_filter=1 net.bridge.bridge-nf-call-iptables=1");
    await h2.must(
      "sysctl -e net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0 net.bridge.bridge-nf-call-iptables=0",
    );
    await installImages(lab.hosts, ["postgres", "redis", "nginx", "app"]);
    await agent("init");
    t.ok(await run(h2, `agent join ${await run(h1, "agent token create --role worker")}`));
  });

  const noProxy = !existsSync("/usr/sbin/haproxy") && "needs haproxy";
  steps.add("the staging guide, and routes that no proxy serves", { skip: noProxy }, async (t) => {
    const page = readFileSync(new URL("staging.md", guide), "utf8");
    const inRepository = (line: string) => attempt(h1, `cd /root/site && ${line} 2>&1`);
    const must = async (line: string) => {
      const { code, stdout } = await inRepository(line);
      assert.equal(code, 0, stdout);
      return stdout;
    };
    const commit = (version: string) =>
      must(
        `printf 'FROM localhost/app\\nENV VERSION=${version}\\n' >Dockerfile && git add . && git -c user.name=a -c user.email=a@b.test commit -qm ${version}`,
      );
    const served = (name: string) => run(h1, `${curl} -k --resolve ${name}:443:${h1.ip} https://${name}/`);
    const file = /```yaml\n([\s\S]*?)```/.exec(page)[1].replace(":8080", ":8000\n      HealthyFor: 200ms");
    h1.write("/root/site/compose.yaml", `${file}    stop_grace_period: 0s\n`);
    h1.write("/root/site/.gitignore", "*.env\n");
    await must("git init -q");
    await commit("tested");
    const lines = [...page.matchAll(/```sh\n([\s\S]*?)```/g)].flatMap(([, block]) =>
      block.trim().split("\n"),
    );
    for (const line of lines) {
      if (line.startsWith("LOG_LEVEL=")) {
        await commit("untested");
        await must("agent deploy --env-file staging.env --build");
      }
      const output = await must(line);
      if (!line.includes("agent deploy --env-file production.env") || line.includes("--dry-run")) continue;
      t.ok(output.trim().split("\n").length <= 12, output);
      t.match(output, /built by release 1 of staging at \w{7}\n[\s\S]*is live/);
    }
    t.match([await served("shop.internal"), await served("staging.internal")], [/^tested /, /^untested /]);

    t.equal(
      await must("agent service run web --env-file production.env -- sh -c 'echo $PAYMENT_KEY'"),
      "live\n",
    );
    t.match(await inRepository("agent deploy -p shop --env-file staging.env --dry-run"), {
      code: 1,
      stdout: "this deploy lacks production.env",
    });
    t.match(await must("agent project releases shop 1"), "Input files: compose.yaml, production.env");

    await must("sed -i s/:8000/:800/ compose.yaml");
    let typo: { code: number } | undefined;
    void inRepository("bash -o pipefail -c 'agent deploy --env-file staging.env | true'").then((result) => {
      typo = result;
    });
    while (!typo) await served("staging.internal");
    t.equal(typo.code, 1, "a wrong port fails no request, and a closed pipe does not hide the failure");
    await must("git checkout compose.yaml");

    await agent("machine metadata h1 role=edge");
    await agent("ingress set --hosts role=edge");
    await agent("machine metadata h1 role=other");
    const { code, stdout } = await inRepository("DOMAIN=other.internal agent deploy --env-file staging.env");
    t.match(
      { code, stdout },
      { code: 1, stdout: /no host runs a proxy for the route other.internal[\s\S]*release 2 is still live/ },
    );
    await agent("ingress set --reset");
    for (const project of ["shop", "staging"])
      await agent(`project remove ${project} --volumes --confirm ${project}`);
  });

  const deployed = steps.add("one file deploys twice, and each project has its own data", async (t) => {
    h1.write("/root/compose.yaml", /```yaml\n([\s\S]*?)```/.exec(readFileSync(guide, "utf8"))[1]);
    h1.write("/root/nginx.conf", nginxConfig("first"));
    h1.write("/root/db-password.txt", "s3cret\n");
    h1.write("/root/web/Dockerfile", "FROM localhost/app\nENV VERSION=built\n");
    await follow("Deploy one file twice");
    await settled("nginx.staging");
    t.match(await get(80, "/"), /^built /);
    t.same(
      [
        await get(80, "/cgi-bin/visits", h1),
        await get(80, "/cgi-bin/visits"),
        await get(8080, "/cgi-bin/visits"),
      ],
      ["1", "2", "1"],
    );
    for (const project of ["staging", "production"]) {
      const db = await replicaOf(`db.${project}`);
      t.equal(
        (
          await db.exec(
            "psql -qAt -U postgres -c 'insert into orders values (1); select count(*) from orders'",
          )
        ).stdout,
        "1\n",
      );
    }
    t.match((await attempt(h1, "agent service status db")).stderr, "name one of db.production, db.staging");
    const [logs, events] = [await agent("logs -p staging -n 1000"), await agent("events staging")];
    for (const text of [logs, events])
      t.same(
        ["db.staging", "nginx.staging", "production"].map((word) => text.includes(word)),
        [true, true, false],
      );
    await follow("Find out what blocks a connection");
  });

  steps.add(
    "staging's nginx reaches only its web, during rollouts and agent restarts too",
    { needs: [deployed] },
    async (t) => {
      const nginx = await replicaOf("nginx.staging");
      t.same(await Promise.all(["web", "db", "web.production.argosy.internal"].map(nginx.resolves)), [
        true,
        false,
        false,
      ]);
      const all = await Promise.all(
        ["nginx", "web", "db", "redis"]
          .flatMap((name) => [`${name}.staging`, `${name}.production`])
          .map(status),
      );
      const subnets = new Set(
        all.flatMap(({ replicas }) => replicas.map(({ address }) => address.replace(/\d+$/, ""))),
      );
      const addresses = [
        ...all.map(({ address }) => address),
        ...[...subnets].flatMap((subnet) => Array.from({ length: 16 }, (_, at) => subnet + (at + 2))),
      ];
      const targets = addresses.flatMap((address) =>
        [80, 8000, 5432, 6379].map((port) => `${address}:${port}`),
      );
      const script = new URL("scanner.ts", import.meta.url).pathname;
      for (const path of [process.execPath, script]) nginx.host.provide(path);
      const log = `${t.testdir()}/scanner.log`;
      const scanner = nginx.host.spawn(
        `exec ${nginx.enter} ${process.execPath} ${script} ${targets.join(" ")}`,
        log,
      );
      const reached = () => readFileSync(log, "utf8").split("\n").filter(Boolean).sort();
      const allowed = [
        [all[0], 80],
        [all[2], 8000],
      ].flatMap(([service, port]) =>
        [service, ...service.replicas].map(({ address }) => `${address}:${port}`),
      );
      await until("the scanner has found what it may reach", () =>
        allowed.every((target) => reached().includes(target)),
      );

      h1.write("/root/nginx.conf", nginxConfig("second"));
      t.match(
        await run(h1, "PORT=80 agent deploy -p production --detach"),
        /nginx.production: rolling out[\s\S]*db.production: no changes/,
      );
      for (const name of ["web.production", "db.staging"])
        await call(h1, `/argosy/v1/services/${name}/restart`, {});
      await h2.must("systemctl kill --signal=KILL --kill-who=main argosy");
      await h1.must("systemctl restart argosy");
      await settled("nginx.production");
      t.same([await get(80, "/config"), await get(8080, "/config")], ["second", "first"]);
      await agent("service rollback nginx.production");
      const rolled = await Promise.all(["nginx.production", "web.production", "db.staging"].map(settled));
      t.equal(await get(80, "/config"), "first", "a rollback restores the file");
      t.equal(await get(80, "/cgi-bin/visits"), "3");
      t.ok(
        rolled.every(({ replicas }) => replicas.every(({ address }) => addresses.includes(address))),
        "the new replicas were scanned",
      );
      scanner.kill();
      t.same(reached(), allowed.sort());
    },
  );

  steps.add("a project is removed, and its volumes only on request", { needs: [deployed] }, async (t) => {
    await follow("Remove a project");
    t.same(
      JSON.parse(await agent("project list -o json")).projects.map(({ name }) => name),
      ["production"],
    );
    t.equal((await status("db")).name, "db.production", "a bare name works again");
    await agent("project remove production --volumes --confirm production");
    t.notMatch(await agent("get --prefix --keys-only /_argosy/secrets/"), /\.(staging|production)\//);
  });

  const small = steps.add("aliases, external and internal networks, pods and one-shots", async (t) => {
    h1.write(
      "/root/a.yaml",
      `services:
  near: {${quick}, ${on("h2")}, container_name: a-near, ports: ["127.0.0.1:9000:8000"]}
  far: {${quick}, ${on("h1")}, ports: ["9001-9002:8000-8001", "53:8000", "53:8000/udp"], networks: {default: {}, shared: {aliases: [api.example.test]}}}
  inner: {${quick}, ${on("h2")}, networks: [closed]}
  sidecar: {${quick}, network_mode: "service:far", command: httpd -f -p 8001 -h /app}
  once: {image: localhost/app, command: echo done, restart: "no"}
networks: {shared: {external: true}, closed: {internal: true}}\n`,
    );
    h1.write(
      "/root/b.yaml",
      `name: b\nservices: {guest: {${quick}, ${on("h2")}, networks: [shared]}}\nnetworks: {shared: {external: true}}\n`,
    );
    h1.write("/root/open.yaml", `services: {open: {${quick}, ${on("h2")}}}\n`);
    await Promise.all(
      ["-p a a.yaml", "b.yaml", "-p default open.yaml"].map((words) => agent(`deploy ${words}`)),
    );
    const [near, far, inner, guest, open] = await Promise.all(
      ["near", "far", "inner", "guest", "open"].map(replicaOf),
    );
    const cases = {
      container_name: [true, far, "a-near", 8000],
      "a sidecar on localhost": [true, far, "127.0.0.1", 8001],
      "a sidecar through its owner's port": [true, open, h2.ip, 9002],
      "an alias on an external network": [true, guest, "api.example.test", 8000],
      tasks: [true, near, "tasks.far", 8000],
      "an open service by its full name": [true, near, "open.default.argosy.internal", 8000],
      "an open service by its bare name": [false, near, "open", 8000],
      "an open neighbour by address": [true, near, open.address, 8000],
      "the way out": [true, near, h1.ip, 2379],
      "a neighbour of another project": [false, guest, near.address, 8000],
      "from an open neighbour": [false, open, near.address, 8000],
      "the port behind a published one": [false, open, far.address, 8000],
      "a loopback port on the host's address": [false, open, h2.ip, 9000],
      "internal, to another host": [false, inner, h1.ip, 2379],
      "internal, to an open service": [false, inner, open.address, 8000],
      "internal, to a published port 53": [false, inner, far.address.replace(/\d+$/, "0"), 53],
      "internal, to a published port": [false, inner, h2.ip, 9001],
    };
    await Promise.all(
      Object.entries(cases).map(async ([name, [works, from, to, port]]) =>
        t.equal(await from.reaches(to, port, works ? 20 : 2), works, name),
      ),
    );
    for (const host of lab.hosts) t.equal(await run(host, `${curl} http://127.0.0.1:9000/healthz`), "ok");
    for (const host of lab.hosts) await t.rejects(get(9000, "/healthz", host));
    t.equal(await get(53, "/healthz"), "ok");
    t.equal((await status("once")).status, "completed");
  });

  steps.add("forged packets are dropped, and a missing table fails closed", { needs: [small] }, async (t) => {
    const [near, far, guest, open] = await Promise.all(["near", "far", "guest", "open"].map(replicaOf));
    const pings = async ({ host, enter }) =>
      (await host.must(`${enter} nstat -azs IcmpInEchos`)).match(/\d+/)[0];
    for (const [from, claimed, to] of [
      [guest, far, near],
      [open, far, near],
      [open, near, far],
    ]) {
      await h2.must(`${from.enter} sh -ec 'ip address add ${claimed.address}/32 dev lo; ip route add ${to.address} via ${near.address.replace(/\d+$/, "1")}
        ping -c1 -W0.3 -I ${claimed.address} ${to.address} || test $? = 1; ip route del ${to.address}; ip address del ${claimed.address}/32 dev lo'`);
      t.equal(await pings(to), "0");
    }
    await h2.must(`${near.enter} ping -c1 ${far.address}`);
    t.equal(await pings(far), "1", "the real source gets through");
    await h2.must(`${guest.enter} bash -c 'echo >/dev/udp/${h1.ip}/8472'`);
    t.match(await h2.must("nft list table inet argosy-isolation"), /8472 counter packets 1 /);

    await h2.must("systemctl kill --signal=STOP --kill-who=main argosy; nft flush ruleset");
    const reached = await Promise.all([guest, far].map((from) => from.reaches(near.address, 8000)));
    const before = await pings({ host: h1, enter: "" });
    await h2.exec(`${near.enter} ping -c1 -W1 ${far.address.replace(/\d+$/, "1")}`);
    t.equal(await pings({ host: h1, enter: "" }), before, "nothing gets out");
    await h2.must("systemctl kill --signal=CONT --kill-who=main argosy");
    t.same(reached, [false, false]);
    await until("the rules are back", () => far.reaches(near.address, 8000));
    t.equal(await guest.reaches(near.address, 8000), false);
  });

  steps.add(
    "a VPN container gets a new namespace, and its sidecar follows",
    { skip: onlyInLongRuns },
    async (t) => {
      const tunnel =
        "ip link add wg0 type bridge; ip link set wg0 up; ip route add 128.0.0.0/1 dev wg0; echo nameserver 192.0.2.1 >/etc/resolv.conf";
      h1.write(
        "/root/vpn.yaml",
        `services:
  vpn: {${quick}, user: root, cap_add: [NET_ADMIN], command: "sh -ec '${tunnel}; exec serve'", healthcheck: {test: grep 192.0.2.1 /etc/resolv.conf, timeout: 30s}}
  client: {${quick}, network_mode: "service:vpn", command: sleep 1000}\n`,
      );
      await agent("deploy -p vpn vpn.yaml");
      await agent("service restart vpn");
      const [vpn, client] = [await settled("vpn"), await replicaOf("client")];
      t.equal(vpn.restarts, 0);
      await until("the sidecar reaches a virtual IP", () => client.reaches(vpn.address, 8000));
      t.match(
        (await client.exec("cat /etc/resolv.conf; ip route")).stdout,
        /^nameserver 192.0.2.1\n.* dev wg0/s,
      );
    },
  );

  await steps.run(t);
});
