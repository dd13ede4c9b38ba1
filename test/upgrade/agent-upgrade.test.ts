/**
 * A cluster of the previous release goes through its own `agent upgrade`, under requests and writes. The first attempt stops after one
 * server and is cancelled, and the second succeeds. h1 and h2 are servers, h3 is a witness, and h4 is a worker. h5 runs the clients.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import tap, { type Test, test } from "tap";
import { upgradeKey } from "../../src/agent/upgrade/core/records.ts";
import { highestFormat, lowestFormat } from "../../src/base/format.ts";
import { previousRelease } from "../../src/base/previous-release/hosts.ts";
import { registryKeys } from "../../src/units/core/registry.ts";
import { executable, skipReason } from "../lab/cluster.ts";
import { type Host, Lab, type Spawned, until } from "../lab/hosts.ts";
import { recipes } from "../lab/image-recipes.ts";
import { imagesSkipReason, installImages } from "../lab/images.ts";
import { call, copy, etcdctl, shareMounts } from "../lab/secured-hosts.ts";
import { Steps } from "../lab/steps.ts";
import { clearLog, requestsOn } from "../lab/traffic.ts";
import { base64 } from "../support/built-agent.ts";
import { builtVersion } from "../support/next-release.ts";
import { poolSkipReason } from "../support/pools.ts";
import { fieldsOf, metricsOf } from "./fields.ts";
import { previousCommit, release } from "./releases.ts";

tap.setTimeout(1_200_000);

const noLab =
  (await skipReason()) ??
  (await imagesSkipReason()) ??
  poolSkipReason() ??
  (!existsSync("/usr/sbin/haproxy") && "needs the package haproxy");
const previous = noLab ? { executable: "", skip: noLab } : await release(previousCommit);

const program = (name: string): string => `${process.execPath} ${join(import.meta.dirname, "../lab", name)}`;
const roots = "/root/roots.pem";

const vault = `name: vault
x-argosy: { Standby: 1G }
services:
  files:
    image: ${recipes.app.tag}
    volumes: ["uploads:/app/uploads"]
    secrets: [password]
    x-argosy: { HealthyFor: 200ms, DrainFor: 0, Health: tcp 8000, Route: "files.internal:8000 basic-auth=users" }
volumes: { uploads: {} }
secrets: { password: { external: true } }
`;

const echo = `[Service]
ExecStart=${program("https-server.ts")} echo
[X-Deploy]
Replicas=2
Health=tcp 8080
HealthyFor=200ms
Route=echo.internal:8080
`;

const withVolumes = `[Service]
ExecStart=/bin/sleep 1d
[X-Deploy]
Replicas=2
Volume=data:/data
Secret=password
HealthyFor=200ms
`;

const deploys = ["compose.yaml", "-p tools echo.service shard.service"];

const listings = [
  ...["project", "service", "volume", "route", "certificate", "secret"].map((noun) => `${noun} list`),
  "project status vault",
  "service status files.vault",
  "ingress status",
];

/** Only older clients call them. The changelog names their replacement. */
const removedRoutes = ["post /argosy/v1/projects/{name}/stop", "post /argosy/v1/projects/{name}/start"];

/** While this file exists, the host cannot start the new executable, so its watchdog restores the old one. */
const obstacle = {
  path: "/etc/systemd/system/argosy.service.d/obstacle.conf",
  text: `[Service]\nExecStartPre=/bin/sh -c '! cmp -s ${executable} /usr/local/bin/agent'\n`,
};

/** `agent` is the executable that the host has installed. */
async function run(host: Host, script: string): Promise<string> {
  return (await host.must(`set -e; cd /root; PATH=/usr/local/bin:$PATH\n${script}`)).trim();
}

test("agent upgrade from the previous release", { skip: previous.skip }, async (t) => {
  await using lab = await Lab.up(5);
  const [h1, h2, witness, worker, outside] = lab.hosts;
  const withUnits = [h1, h2, worker];
  const steps = new Steps();
  let before: Awaited<ReturnType<typeof contents>>;
  let fieldsBefore: string[];

  const oldCli = (words: string, host = h1) => run(host, `${previous.executable} ${words}`);
  const agent = (words: string) => run(h1, `agent ${words}`);
  const get = (path: string) => call(h1, `/argosy/v1/${path}`);
  const stored = async (key: string) => (await call(h1, "/v3/kv/range", { key: base64(key) })).kvs?.[0];
  const format = async () => Number(atob((await stored(registryKeys.format()))?.value ?? ""));
  const onAll = (script: string) => Promise.all(withUnits.map((host) => run(host, script)));
  const curl = (host: Host, url: string, flags = "") =>
    run(
      outside,
      `curl -sSf -m 30 -u ann:secret --cacert ${roots} --connect-to ::${host.ip}: ${flags} 'https://${url}'`,
    );

  async function hostsRun(t: Test, versionOf: (name: string) => string): Promise<void> {
    const wanted = [h1, h2, witness, worker].map(({ name }) => `${name} up ${versionOf(name)}`).join(", ");
    await until(wanted, async () => {
      const { hosts } = await get("hosts");
      const listed = hosts.map(({ name, state, version }) => `${name} ${state} ${version}`);
      return listed.sort().join(", ") === wanted;
    });
    t.pass(wanted);
  }

  const storeStatus = (server: Host) => call(server, "/v3/maintenance/status", {});
  const leads = async (server: Host) => {
    const { header, leader } = await storeStatus(server);
    return header.member_id === leader;
  };

  async function handOver(from: Host, to: Host): Promise<void> {
    if (await leads(to)) return;
    const targetID = (await storeStatus(to)).header.member_id;
    await call(from, "/v3/maintenance/transfer-leadership", { targetID });
    // A new leader serves reads only after a write to its disk, and `agent upgrade` refuses a host that cannot read.
    const read = `agent get ${registryKeys.format()}`;
    for (const host of [h1, h2, witness])
      await until(
        `${host.name} reads the store`,
        async () => (await run(host, read).catch(() => null)) !== null,
      );
  }

  const currentStandby = () =>
    until("the standby is current", async () => {
      const volume = (await get("volumes")).volumes.find(({ id }) => id === "files.vault/uploads");
      return volume?.standby?.state === "current" && volume;
    });

  /** What an upgrade must not change. A reload keeps the process ID of HAProxy's master, the oldest. */
  async function contents() {
    const { standby } = await currentStandby();
    const { volumes } = await get("volumes");
    const units = await onAll("systemctl show -p Id,InvocationID,MainPID '*.vault@*' '*.tools@*'");
    return {
      services: (await get("services")).services.map(({ name, version }) => `${name} ${version}`),
      volumes: volumes.map(({ id, host, slot, path }) => ({ id, host, slot, path })),
      standby: { host: standby.host, lastFailover: standby.lastFailover },
      replicas: units
        .flatMap((text) => text.split("\n\n"))
        .filter(Boolean)
        .sort(),
      containers: await onAll("podman ps --sort names --format '{{.Names}} {{.ID}} {{.Pid}}'"),
      proxies: await onAll("pgrep -ox haproxy"),
    };
  }

  /** The JSON fields, routes and metrics that need a secured cluster with services, which http.test.ts does not have. */
  async function fields(): Promise<string[]> {
    const metrics = await onAll("curl -sSf --unix-socket /run/argosy/agent.sock http://localhost/metrics");
    const found = metricsOf(metrics.join("\n")).filter((line) => line.startsWith("# TYPE argosy_"));
    for (const words of listings) found.push(...fieldsOf(JSON.parse(await agent(`${words} -o json`)), words));
    for (const [path, methods] of Object.entries((await get("openapi.json")).paths))
      found.push(...Object.keys(methods).map((method) => `${method} ${path}`));
    // A field that is null can have a value later.
    return [...new Set(found.filter((field) => !field.endsWith(": null")))];
  }

  /** Deploys a service with volumes, which then belongs to what must not change. */
  async function deployThrough(t: Test, host: Host, name: string): Promise<void> {
    host.write(`/root/${name}.service`, withVolumes.replace(":/data", ":/data:sharing=per-replica"));
    await run(host, `agent deploy -p tools ${name}.service`);
    const now = await contents();
    t.same(
      now.replicas.filter((text) => !text.includes(`Id=${name}.tools@`)),
      before.replicas,
      "the other replicas have not restarted",
    );
    const isNew = ({ id }) => id.startsWith(`${name}.tools/`);
    t.same(
      now.volumes.filter((volume) => !isNew(volume)),
      before.volumes,
    );
    t.equal(now.volumes.filter(isNew).length, 2, `${name} has its volumes`);
    before = { ...before, services: now.services, volumes: now.volumes, replicas: now.replicas };
  }

  const written: string[] = [];
  const acknowledged: string[] = [];
  const failedUploads: string[] = [];
  const stopWriting = new AbortController();
  let client: Spawned;
  let writing = Promise.resolve();

  async function write(): Promise<void> {
    while (!stopWriting.signal.aborted) {
      const name = `w${String(written.length).padStart(4, "0")}`;
      const entry = withUnits[written.length % withUnits.length];
      await curl(entry, `files.internal/cgi-bin/upload?${name}`, `-d ${name}`).catch(({ message }) =>
        failedUploads.push(message),
      );
      written.push(name);
      const put = await outside.exec(`${etcdctl("/root/load", [h1, h2])} put /load/${name} ${name}`);
      if (put.code === 0) acknowledged.push(name);
      // Without a pause, the starts of these programs take a CPU from the upgrade.
      await pause(1000);
    }
  }

  steps.setup("the previous release creates a cluster", async (t) => {
    await installImages(withUnits, ["app"]);
    for (const host of lab.hosts) {
      // No resolver listens there, so no query leaves the lab.
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.99 >/etc/resolv.conf");
      await shareMounts(host);
    }
    await oldCli("init");
    const add = async (host: Host, role: string) =>
      oldCli(`join ${await agent(`token create --role ${role}`)}`, host);
    await Promise.all([add(worker, "worker"), add(h2, "server").then(() => add(witness, "witness"))]);
    await hostsRun(t, () => previousRelease);
  });

  steps.setup("and fills it", async (t) => {
    const files = { "compose.yaml": vault, "echo.service": echo, "shard.service": withVolumes };
    for (const [name, text] of Object.entries(files)) h1.write(`/root/${name}`, text);
    await run(
      h1,
      `agent credentials create load --prefix /load/
      echo ann:secret | agent secret create users
      printf staple | agent secret create password`,
    );
    await copy(h1, outside, "load");
    await Promise.all(deploys.map((words) => agent(`deploy ${words}`)));
    outside.write(roots, await agent("certificate ca"));
    for (const name of ["echo.internal", "files.internal"])
      for (const host of withUnits)
        await until(`${host.name} serves ${name}`, () => curl(host, name).catch(() => null));
    before = await contents();
    fieldsBefore = await fields();
    t.equal(before.replicas.length, 5, "replicas");
    t.equal(await format(), 0);

    clearLog(outside);
    const words = `/var/traffic.log echo.internal h1,h2,ws ${withUnits.map(({ ip }) => ip).join(" ")}`;
    client = outside.spawn(
      `NODE_EXTRA_CA_CERTS=${roots} exec ${program("https-client.ts")} ${words}`,
      outside.consolePath,
    );
    await requestsOn(outside, 0, 0);
    writing = write();
  });

  steps.setup("an upgrade of the servers stops at the second, under a new leader", async (t) => {
    await handOver(h2, h1);
    h1.write(obstacle.path, obstacle.text);
    await run(h1, "systemctl daemon-reload");
    await t.rejects(
      oldCli(`upgrade ${executable} --timeout 5m --skip ${witness.name} --skip ${worker.name}`),
      /h1 returned to its previous executable/,
    );
    await run(h1, `rm ${obstacle.path}; systemctl daemon-reload`);
    await hostsRun(t, (name) => (name === h2.name ? builtVersion : previousRelease));
    t.ok(await leads(h2));
    t.equal(await format(), lowestFormat);
    t.strictSame(await contents(), before);
  });

  steps.setup("an old server forwards a deploy to a new leader", async (t) => {
    await deployThrough(t, h1, "second");
    t.ok(await leads(h2));
  });

  steps.setup("a new server forwards a deploy to an old leader", async (t) => {
    await handOver(h2, h1);
    await deployThrough(t, h2, "third");
    t.ok(await leads(h1));
  });

  steps.setup("after cancelling, the previous release has every service and volume", async (t) => {
    await oldCli("upgrade --cancel");
    await hostsRun(t, () => previousRelease);
    t.equal(await format(), lowestFormat);
    t.strictSame(await contents(), before);
  });

  steps.setup("the next upgrade succeeds, and only its end raises the format", async (t) => {
    t.match(await oldCli(`upgrade ${executable} --timeout 5m`), `All hosts run ${builtVersion}`);
    await hostsRun(t, () => builtVersion);
    await until("the format is raised", async () => (await format()) === highestFormat);
    t.equal(JSON.parse(await agent("status -o json")).cluster.format, highestFormat);
    const ended = await stored(upgradeKey);
    t.match(JSON.parse(atob(ended.value)), { state: "succeeded" });
    // The migration has compacted the history.
    t.ok(Number((await stored(registryKeys.format())).mod_revision) > Number(ended.mod_revision));
  });

  steps.setup("no request has failed, and no write is lost", async (t) => {
    stopWriting.abort();
    await writing;
    const requests = await requestsOn(outside, 0, Date.now() + 1000);
    client.kill();
    t.same(
      requests.filter(({ error }) => error).slice(0, 10),
      [],
      `none of ${requests.length} requests failed`,
    );
    t.same(failedUploads, [], `none of ${written.length} uploads failed`);
    t.equal(await curl(worker, `files.internal/uploads/{${written}}`), written.join(""));
    // A put can fail if its server stops meanwhile. h1 and h2 have restarted five times.
    t.ok(
      acknowledged.length >= written.length - 5,
      `${acknowledged.length} of ${written.length} puts succeeded`,
    );
    const values = await agent("get --prefix /load/ --print-value-only");
    t.same(
      acknowledged.filter((name) => !values.includes(name)),
      [],
      "and are stored",
    );
  });

  steps.add("the standby receives the last write", async (t) => {
    const standby = withUnits.find(({ name }) => name === before.standby.host);
    const snapshots = "/var/lib/argosy-volumes/.standby/vault/snapshots";
    const find = `find ${snapshots} -name ${written.at(-1)} -size +0 -print -quit`;
    const path = await until("a snapshot has it", async () => (await standby.exec(find)).stdout || null);
    t.match(path, "/files.vault/uploads/");
  });

  steps.add("nothing has changed or restarted, even after a deploy with either CLI", async (t) => {
    for (const cli of [agent, oldCli]) {
      const { changes } = JSON.parse(await cli(`deploy --detach -o json ${deploys[1]}`));
      t.same([...new Set(changes.map(({ action }) => action))], ["none"]);
      const { plan } = JSON.parse(await cli(`deploy --dry-run -o json ${deploys[0]}`));
      // The previous release has recorded no digest if the hosts were slow to report theirs.
      const [first] = plan.filter(({ text }) => !text.startsWith("pins its image"));
      t.match(first, { service: "files.vault", text: /^becomes isolated/ });
      t.match(plan.at(-1).text, /^replication becomes synchronous/);
    }
    t.strictSame(await contents(), before);
    t.equal(await agent("exec files.vault -- cat /run/secrets/password"), "staple");
    await t.rejects(curl(worker, "files.internal", "-u ann:wrong"), /error: 401/);
    const now = await fields();
    t.same(
      fieldsBefore.filter((field) => !now.includes(field)),
      removedRoutes,
      `the rest of ${fieldsBefore.length} fields, routes and metrics remain`,
    );
  });

  steps.add("a project that its file names is a problem until a deploy isolates it", async (t) => {
    const isListed = async () => (await get("problems")).problems.some(({ id }) => id === "isolation:vault");
    await until("the problem is listed", isListed);
    await agent(`deploy ${deploys[0]}`);
    await until("the problem has ended", async () => !(await isListed()));
    t.equal(await curl(worker, `files.internal/uploads/${written[0]}`), written[0]);
  });

  steps.add("the previous release can neither join nor be installed again", async (t) => {
    const token = await agent("token create --role worker");
    await t.rejects(oldCli(`join ${token}`, outside), /h5 runs \S+, which is too old for this cluster/);
    await t.rejects(
      agent(`upgrade ${previous.executable}`),
      new RegExp(`is an unsafe downgrade, because it cannot read format ${highestFormat}`),
    );
    await hostsRun(t, () => builtVersion);
  });

  await steps.run(t).finally(() => stopWriting.abort());
  await writing;
});
