/**
 * A cluster that the released `agent init` created is upgraded host by host under requests. h1 to h3 are servers, and h4 is a worker
 * with the embedded driver. Each subtest builds on the earlier ones.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import tap, { test } from "tap";
import { replicaText } from "../../src/apps/services/core/template.ts";
import { checkedSpecs } from "../../src/apps/spec/validate.ts";
import { executable, skipReason } from "../lab/cluster.ts";
import { type Host, Lab } from "../lab/hosts.ts";
import { installImage, podmanSkipReason } from "../lab/podman.ts";
import { dataDir, etcdctl, eventually, hostsAre, overlayCarries } from "../lab/secured-hosts.ts";
import { clientCommand, requestsOn } from "../lab/traffic.ts";
import { newerVersion } from "../support/newer-settings.ts";
import { release, releasedCommits } from "./releases.ts";

tap.setTimeout(900_000);

const noLab = (await skipReason()) ?? podmanSkipReason();
const released = noLab ? { executable: "", skip: noLab } : await release(releasedCommits.secured);

const installed = "/usr/local/bin/agent";
const registry = "/_coreos.com/fleet/";
const secret = "correct-horse";
const curl = "curl -sSf --max-time 30 --noproxy '*'";
const quick = "[X-Deploy]\nHealthyFor=200ms";

const files = {
  "web.container": `[Container]
Image=localhost/box
Exec=httpd -f -p 8080 -h /run/secrets
Environment=MODE=production
${quick}
Replicas=2
Health=http 8080 /key
Secret=password:key
Publish=8081:8080
DrainFor=5s
`,
  "site.service": `[Service]
ExecStart=/bin/sh -c "exec busybox httpd -f -p 8080 -h $CREDENTIALS_DIRECTORY"
${quick}
Replicas=all
Health=tcp 8080
Secret=password:key
Memory=64M
Publish=8082:8080 local
`,
  "compose.yaml": `name: shop
services:
  store:
    image: localhost/box
    command: ["sh", "-c", "cat /proc/sys/kernel/random/uuid >>/data/key; exec httpd -f -p 8080 -h /data"]
    volumes: ["data:/data"]
    stop_grace_period: 0s
    x-argosy: { DrainFor: 0, HealthyFor: 200ms }
    healthcheck: { test: ["CMD", "test", "-s", "/data/key"] }
volumes:
  data:
`,
  "migrate.service": `[Service]\nExecStart=/bin/sh -c "echo ran >>/var/job-runs"\n[X-Deploy]\nMode=job\n`,
  "nightly.service": "[Service]\nExecStart=/bin/true\n[X-Deploy]\nMode=job\nSchedule=2099-01-01\n",
};

/** The process IDs of the replicas, without the children that httpd forks for each request. */
const mainProcesses = `ps -eo pid,ppid,args | awk '
  $3 ~ /^(httpd|busybox)$/ || $4 ~ /traffic-client/ { parent[$1] = $2 }
  END { for (pid in parent) if (!(parent[pid] in parent)) print pid }' | sort`;

/** Its health check prints the secret, and fails. */
const leaky = (host: Host) => `[Service]
ExecStart=/bin/sleep 1000
[X-Fleet]
MachineID=${host.machineId}
[X-Deploy]
Network=host
Secret=password
Health=exec /usr/local/bin/leak
HealthyFor=200ms
OnFailure=pause
HealthInterval=200ms
HealthRetries=1
HealthStartPeriod=0
`;

test("upgrade of a secured cluster", { skip: released.skip }, async (t) => {
  await using lab = await Lab.up(4);
  const [h1, h2, h3, h4] = lab.hosts;
  const servers = [h1, h2, h3];

  const step = (name, body) => t.test(name, { skip: !t.passing() && "an earlier step failed" }, body);
  /** `agent` is the executable that the host has installed. */
  const run = async (host: Host, script: string, input = "") =>
    (await host.must(`set -e; cd /root; PATH=/usr/local/bin:$PATH\n${script}`, { input })).trim();
  const json = async (words: string) => JSON.parse(await run(h1, `agent ${words} -o json`));
  const onAll = (script: string) => Promise.all(lab.hosts.map((host) => run(host, script)));
  const fetchKey = (url: string) => run(h1, `${curl} ${url}/key`);
  const allUp = () => hostsAre(h1, { h1: "up", h2: "up", h3: "up", h4: "up" });
  const succeeds = (host: Host, script: string) =>
    eventually(`${host.name}: ${script}`, () =>
      run(host, script).then(
        () => true,
        () => false,
      ),
    );

  async function stored(prefix: string) {
    const { kvs = [] } = await json(`get --prefix ${prefix}`);
    return kvs.map(({ key, value, mod_revision }) => ({
      key: atob(key),
      value: atob(value ?? ""),
      mod_revision,
    }));
  }

  /** What an upgrade must not change. A restarted replica has a new process ID. */
  const contents = async () => ({
    processes: await onAll(mainProcesses),
    jobRuns: await onAll("cat /var/job-runs 2>/dev/null || true"),
    volume: await onAll("cat /var/lib/argosy-volumes/store/data/key 2>/dev/null || true"),
    units: (await stored(`${registry}job/`)).filter(({ key }) => !key.includes("leaky")),
    versions: await stored(`${registry}services/versions/`),
    large: await stored("/shop/large/"),
    secrets: await run(h1, "agent secret list | cut -d' ' -f1"),
    credentials: await run(h1, "agent credentials list | cut -d' ' -f1"),
  });

  async function deployAgain(cli: string) {
    const { changes } = JSON.parse(
      await run(h1, `${cli} deploy --detach -o json ${Object.keys(files).join(" ")}`),
    );
    return changes.map(({ action, version, diff }) => [action, version, ...diff].join(" "));
  }
  const unchanged = Object.keys(files).map(() => "none 1");

  await step("the released build creates and fills a cluster", async (t) => {
    await Promise.all(
      lab.hosts.map(async (host) => {
        await installImage(host);
        if (host === h4) host.write("/etc/default/argosy", "AGENT_UNIT_DRIVER=embedded\n");
        host.write("/usr/local/bin/leak", '#!/bin/sh\ncat "$CREDENTIALS_DIRECTORY/password"\nexit 1\n');
        // LoadCredential= needs shared mounts. No resolver listens on that address, so no query leaves the lab.
        await host.must(`set -e
          mount --make-rshared /
          echo nameserver 127.0.0.99 >/etc/resolv.conf
          chmod +x /usr/local/bin/leak
          install ${released.executable} ${installed}`);
      }),
    );
    await run(h1, "agent init");
    const join = async (host: Host, role: string) =>
      run(host, "agent join -", await run(h1, `agent token create --role ${role}`));
    await Promise.all([join(h4, "worker"), join(h2, "server").then(() => join(h3, "server"))]);
    await Promise.all([h2, h3, h4].map((host) => overlayCarries(h1, host)));
    await allUp();

    for (const [name, text] of Object.entries(files)) h1.write(`/root/${name}`, text);
    h1.write("/root/leaky.service", leaky(h2));
    await run(h1, "agent secret create password", secret);
    await run(
      h1,
      "agent credentials create eve --role viewer; agent credentials create shop --prefix /shop/",
    );
    for (const bytes of [2000, 300_000])
      await run(h1, `agent put /shop/large/${bytes}`, randomBytes(bytes / 2).toString("hex"));
    await Promise.all([
      run(h1, `agent deploy ${Object.keys(files).join(" ")}`),
      run(h1, "! agent deploy leaky.service"),
    ]);
    t.match(await run(h1, "agent events"), secret, "this release stores the output of a health check");
    for (const host of servers)
      await eventually(`${host.name} has value files`, () =>
        run(host, `find ${dataDir}/member -name '*.values' -size +0`),
      );
  });

  await step("the released build never runs a replica with a newer setting", async (t) => {
    const version = newerVersion("newer", "/bin/touch /var/newer-ran");
    h1.write("/root/newer@1.service", replicaText(version, {}));
    // Without Needs=, the engine assigns the unit, as it would have before the host was downgraded.
    for (const [index, { machineId }] of [h3, h4].entries())
      h1.write(
        `/root/newer@${index + 2}.service`,
        replicaText(version, { machine: machineId }).replace(/^Needs=.*\n/m, ""),
      );
    await run(h1, "agent unit start --no-block newer@1.service newer@2.service newer@3.service");
    await eventually("no host is eligible", async () => {
      const { machines } = await json("unit explain newer@1.service");
      return machines.every(({ obstacle }) => obstacle === "does not offer setting:capDrop") && machines[3];
    });
    for (const host of [h3, h4])
      await eventually(`${host.name} fails to start it`, () =>
        run(
          host,
          "journalctl -u argosy -o cat | grep 'replica is unhealthy' | grep argosy-upgrade-required || true",
        ),
      );
    t.same(await onAll("ls /var/newer-ran 2>/dev/null || true"), ["", "", "", ""]);
    await run(h1, "agent unit destroy newer@1.service newer@2.service newer@3.service");

    const [{ value }] = await stored(`${registry}services/state/nightly`);
    const key = `${registry}services/state/newer`;
    await run(h1, `agent put ${key}`, JSON.stringify({ ...JSON.parse(value), name: "newer", format: 2 }));
    h1.write("/root/newer.service", files["nightly.service"]);
    t.match(
      await run(h1, "! agent deploy newer.service 2>&1"),
      "this release cannot read; upgrade all servers",
    );
    await run(h1, `agent del ${key}`);
  });

  await step("specs and unit texts are the same in both builds", async (t) => {
    t.same(await deployAgain(executable), unchanged, "the new CLI with the released leader");
    const versions = (await stored(`${registry}services/versions/`)).map(({ value }) => JSON.parse(value));
    for (const { spec } of versions)
      t.equal(JSON.stringify(checkedSpecs([spec])), JSON.stringify([spec]), spec.name);
    const texts = (await stored(`${registry}unit/`)).map(({ value }) => JSON.parse(value).Raw);
    for (const version of versions.filter(({ spec }) => ["web", "site", "store"].includes(spec.name))) {
      const text = texts.find((each) => each.includes(`\nService=${version.spec.name}\n`));
      t.equal(
        replicaText(version, { machine: /^MachineID=(.*)$/m.exec(text)?.[1] }),
        text,
        `${version.spec.name}@`,
      );
    }
  });

  await step("the hosts are upgraded one by one", async (t) => {
    const urls = [
      ...["web", "site", "store"].map((name) => `http://${name}:8080/key`),
      ...lab.hosts.map(({ ip }) => `http://${ip}:8081/key`),
    ];
    h1.write(
      "/root/client.service",
      `[Service]\nExecStart=${clientCommand(50, urls)}\n${quick}\n[X-Fleet]\nMachineID=${h1.machineId}\n`,
    );
    h1.write("/var/traffic.log", "");
    for (const { ip } of lab.hosts) await succeeds(h1, `${curl} http://${ip}:8081/key`);
    await run(h1, "agent deploy client.service");
    const before = await contents();
    t.equal(before.jobRuns.join(""), "ran");
    t.equal(before.processes.join("\n").split("\n").length, 8, "2 of web, 4 of site, store and the client");
    const from = Date.now();

    const written: string[] = [];
    // In this order, the worker runs both builds with servers of both builds.
    for (const host of [h2, h4, h1, h3]) {
      const others = etcdctl(
        "shop",
        servers.filter((server) => server !== host),
      );
      let isUpgrading = true;
      const writing = (async () => {
        while (isUpgrading) {
          const key = `/shop/load/${String(written.length).padStart(5, "0")}`;
          await run(h1, `${others} put ${key} value`);
          written.push(key);
          // Without a pause, the starts of etcdctl take a CPU from the upgrade.
          await pause(500);
        }
      })();
      const upgrading = (async () => {
        await run(host, `install ${executable} ${installed}; systemctl restart argosy`);
        // A linearizable read shows that a server has caught up, so the next one can stop.
        await succeeds(host, host === h4 ? "agent status" : "agent get /shop/none");
        await allUp();
        await succeeds(h1, "test $(agent service list | grep -cE '^(web|site|store) .* healthy') = 3");
      })().finally(() => {
        isUpgrading = false;
      });
      await Promise.all([writing, upgrading]);
      t.same(await deployAgain("agent"), unchanged, `after ${host.name}, a deploy changes nothing`);
    }

    const requests = await requestsOn(h1, from, Date.now());
    t.same(
      requests.filter(({ error }) => error),
      [],
      `none of ${requests.length} requests failed`,
    );
    t.same(new Set(requests.map(({ url }) => url)), new Set(urls));
    t.same(
      (await stored("/shop/load/")).map(({ key }) => key),
      written,
      `all ${written.length} writes are stored`,
    );
    t.strictSame(await contents(), before);
    t.same(await deployAgain(released.executable), unchanged, "the released CLI with the new leader");
  });

  await step("the old credentials, secret and volume still work", async (t) => {
    t.match(await run(h1, "agent service list --credentials eve.credentials"), /web .*healthy/);
    t.match(
      await run(h1, "agent get --prefix /_coreos.com/fleet/unit/ --credentials eve.credentials"),
      /\/fleet\/unit\//,
      "a viewer from before the upgrade keeps its reads",
    );
    t.match(await run(h1, "agent credentials list"), /eve .*reads variables/);
    for (const server of servers)
      t.equal(
        (
          await run(
            h1,
            `${etcdctl("shop", [server])} get --consistency s --print-value-only /shop/large/300000`,
          )
        ).length,
        300_000,
      );
    // The health check can pass before httpd listens.
    const dataOf = async () => {
      const url = `http://${(await json("service status store")).replicas[0].address}:8080`;
      await succeeds(h1, `${curl} ${url}/key`);
      return fetchKey(url);
    };
    const data = await dataOf();
    await Promise.all([run(h1, "agent service restart store"), run(h1, "agent service scale web 3")]);
    t.ok((await dataOf()).startsWith(`${data}\n`), "a new replica adds to the volume");
    const [adopted] = await json("volume list");
    t.match(adopted, { id: "store/data", services: ["store"], copies: { length: 0 } });
    await run(h1, "agent volume move store/data");
    t.not((await json("service status store")).replicas[0].host, adopted.host);
    t.ok((await dataOf()).startsWith(`${data}\n`), "the adopted volume can be moved");
    const { replicas } = await json("service status web");
    t.same(
      await Promise.all(replicas.map(({ address }) => fetchKey(`http://${address}:8080`))),
      Array(3).fill(secret),
    );
  });

  await step("the output of health checks is only in the log", async (t) => {
    h1.write("/root/leaky4.service", leaky(h4));
    t.match(
      await run(h1, "! agent deploy leaky4.service 2>&1"),
      new RegExp(`Last log lines.*status 1: ${secret}`, "s"),
    );
    await eventually("the journal has the output", async () =>
      (await run(h1, "agent logs leaky")).includes(secret),
    );
    const viewer = "--credentials eve.credentials";
    for (const words of [
      "events",
      "service status leaky",
      "service status leaky4",
      "service explain leaky4",
    ]) {
      const output = await run(h1, `agent ${words} ${viewer}`);
      t.same([output.includes("health check failed"), output.includes(secret)], [true, false], words);
    }
    t.same(
      (await stored(registry)).filter(({ value }) => value.includes(secret)),
      [],
    );
  });
});
