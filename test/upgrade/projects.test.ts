/**
 * A cluster of release 0.3.0 is upgraded by its own `agent upgrade`, under requests and writes. h1 to h3 are servers. h4 is a worker that
 * runs HAProxy and restic as containers. h5 is the ACME CA and the clients, and joins last.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import tap, { test } from "tap";
import { executable, skipReason } from "../lab/cluster.ts";
import { sharedPath } from "../lab/host-script.ts";
import { type Host, Lab, until } from "../lab/hosts.ts";
import { recipes } from "../lab/image-recipes.ts";
import { imagesSkipReason, installImages } from "../lab/images.ts";
import { createTable, databaseFile, Rows } from "../lab/rows.ts";
import { call, etcdctl, shareMounts } from "../lab/secured-hosts.ts";
import { allowSsh, sshdSkipReason } from "../lab/sshd.ts";
import { Steps } from "../lab/steps.ts";
import { clearLog, requestsOn } from "../lab/traffic.ts";
import { builtVersion } from "../support/next-release.ts";
import { useCheapKeys } from "../support/restic-key.ts";
import { fieldsOf, metricsOf } from "./fields.ts";
import { release, releasedCommits } from "./releases.ts";

tap.setTimeout(1_200_000);

const missing = ["/usr/sbin/haproxy", "/usr/bin/pebble", "/usr/bin/restic"].find((path) => !existsSync(path));
const noLab = (await skipReason()) ?? (missing && `needs ${missing}`) ?? (await imagesSkipReason());
const released = noLab ? { executable: "", skip: noLab } : await release(releasedCommits.projects);

const program = (name: string): string => `${process.execPath} ${join(import.meta.dirname, "../lab", name)}`;
const roots = "/root/roots.pem";
const repository = `${sharedPath}/backups`;

/** Their certificates come from ACME, from the private CA and from an upload. */
const names = ["echo.example.com", "files.internal", "reader.example.com"];

const quick = "HealthyFor: 200ms, DrainFor: 0, Health: tcp 8000";

/**
 * files and reader share a volume, and each replica of shard has its own. Both state the constraint, because in release 0.3.0 the first
 * replica to start chooses the volume's host without regard to the other service.
 */
const compose = `name: shop
services:
  files:
    image: shop:1
    volumes: ["uploads:/app/uploads"]
    deploy: { placement: { constraints: [node.hostname == h4] } }
    x-argosy: { ${quick}, Route: "files.internal:8000" }
  reader:
    image: shop:1
    volumes: ["uploads:/app/uploads:ro", "./motd.txt:/app/motd.txt:ro"]
    security_opt: ["no-new-privileges:true"]
    deploy: { placement: { constraints: [node.hostname == h4] } }
    x-argosy: { ${quick}, Route: "reader.example.com:8000 basic-auth=users" }
volumes:
  uploads:
`;

const shard = `[Container]
Image=shop:1
Volume=data:/app/uploads
[X-Deploy]
Replicas=2
Health=tcp 8000
HealthyFor=200ms
DrainFor=0
`;

const echo = `[Service]
ExecStart=${program("https-server.ts")} echo
[X-Deploy]
Health=tcp 8080
HealthyFor=200ms
Route=echo.example.com:8080
`;

const bank = (service: string): string =>
  databaseFile(service, "data", "deploy: { placement: { constraints: [node.hostname == h4] } }");

const deploys = ["compose.yaml", "-p tools shard.container echo.service"];

const listings = [
  ...["project", "service", "volume", "image", "route", "certificate", "secret"].map(
    (noun) => `${noun} list`,
  ),
  "project status shop",
  "service status files.shop",
  "backup status",
  "ingress status",
];

/** A Pebble on `host`, whose root the clients there trust. Its own certificate, own.pem, is also the one to upload. */
async function startPebble(host: Host): Promise<void> {
  const pebble = {
    listenAddress: ":14000",
    managementListenAddress: ":14001",
    httpPort: 80,
    tlsPort: 443,
    certificate: "/root/own.pem",
    privateKey: "/root/own.key",
  };
  host.write("/root/pebble.json", JSON.stringify({ pebble }));
  await run(
    host,
    `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=own -days 90 \
      -addext subjectAltName=IP:${host.ip},DNS:reader.example.com -keyout own.key -out own.pem
    cp own.pem ${roots}`,
  );
  host.spawn(
    "PEBBLE_VA_NOSLEEP=1 exec pebble -config /root/pebble.json >/var/pebble.log 2>&1",
    host.consolePath,
  );
  const fetchRoot = `curl -sfk https://localhost:14001/roots/0 >>${roots}`;
  await until("Pebble is up", async () => (await host.exec(fetchRoot)).code === 0);
}

/** `agent` is the executable that the host has installed. */
async function run(host: Host, script: string): Promise<string> {
  return (await host.must(`set -e; cd /root; PATH=/usr/local/bin:$PATH\n${script}`)).trim();
}

test("agent upgrade from release 0.3.0", { skip: released.skip }, async (t) => {
  await using lab = await Lab.up(5);
  const [h1, h2, h3, worker, outside] = lab.hosts;
  const hosts = [h1, h2, h3, worker];
  const steps = new Steps();
  const rows = new Rows(outside);
  let before: Awaited<ReturnType<typeof contents>>;
  let fieldsBefore: string[];

  const agent = (words: string) => run(h1, `agent ${words}`);
  const json = async (words: string) => JSON.parse(await agent(`${words} -o json`));
  const onAll = (script: string) => Promise.all(hosts.map((host) => run(host, script)));
  const curl = (host: Host, url: string, flags = "") =>
    run(
      outside,
      `curl -sSf -m 30 -u ann:secret --cacert ${roots} --connect-to ::${host.ip}: ${flags} 'https://${url}'`,
    );
  const upload = (name: string, text: string) =>
    curl(h2, `files.internal/cgi-bin/upload?${name}`, `-d ${text}`);
  /** After an election, the leader knows no addresses until the hosts have reported to it. */
  const replicasOf = (service: string) =>
    until(`the leader knows the addresses of ${service}`, async () => {
      const { replicas } = await call(h1, `/argosy/v1/services/${service}`);
      return replicas.every(({ address }) => address !== null) && replicas;
    });

  const inside = (service: string, script: string) => agent(`exec ${service} -- sh -c '${script}'`);
  const backedUp = () => before.volumes.filter(({ id }) => id !== "db.bank/data");

  async function served(name: string): Promise<void> {
    try {
      for (const host of hosts)
        await until(`${host.name} serves ${name}`, () => curl(host, name).catch(() => null));
    } catch (cause) {
      throw new Error(`${cause.message}\n${await agent("route list")}`, { cause });
    }
  }

  /** Requests `path` from each replica of shard, on its own host. */
  async function onShards(path: string, flags = ""): Promise<string[]> {
    const responses = (await replicasOf("shard.tools")).map(async ({ host, address }) => {
      const own = hosts.find(({ name }) => name === host);
      return `${host}: ${await run(own, `curl -sSf ${flags} 'http://${address}:8000/${path}'`)}`;
    });
    return (await Promise.all(responses)).sort();
  }

  /** What an upgrade must not change. A restart changes a process ID; a reload keeps that of HAProxy's master, the oldest. */
  async function contents() {
    const certificates = hosts.flatMap((host) =>
      names.map((name) => curl(host, name, "-o /dev/null -w '%{certs}'")),
    );
    return {
      serials: (await Promise.all(certificates)).map((text) => /Serial Number:(\S+)/.exec(text)[1]),
      containers: await onAll("podman ps --sort names --format '{{.Names}} {{.ID}} {{.Pid}}'"),
      programs: await onAll("pgrep -f 'https-serve[r]' || true"),
      proxies: await onAll("pgrep -ox haproxy"),
      versions: await agent("get --prefix /_coreos.com/fleet/services/versions/"),
      tags: await agent("get --prefix /_coreos.com/fleet/services/images/tags/"),
      volumes: (await json("volume list")).map(({ id, host, services, path, copies }) => ({
        id,
        host,
        services,
        path,
        copies,
      })),
      inodes: await onAll("stat -c '%n %i' /var/lib/argosy-volumes/*/* 2>/dev/null || true"),
      backups: (await json("backup list")).map(({ bytes, ...backup }) => backup),
      shards: await onShards("uploads/owner"),
      storedFile: await curl(h1, "reader.example.com/motd.txt"),
    };
  }

  /** The JSON fields and metrics that need a secured cluster with services, which http.test.ts does not have. */
  async function fields(): Promise<string[]> {
    const metrics = await onAll("curl -sSf --unix-socket /run/argosy/agent.sock http://localhost/metrics");
    const found = metricsOf(metrics.join("\n")).filter((line) => line.startsWith("# TYPE argosy_"));
    for (const words of listings) found.push(...fieldsOf(await json(words), words));
    const { paths } = await call(h1, "/argosy/v1/openapi.json");
    for (const [path, methods] of Object.entries(paths))
      found.push(...Object.keys(methods).map((method) => `${method} ${path}`));
    // A field that is null can have a value later.
    return [...new Set(found.filter((field) => !field.endsWith(": null")))];
  }

  steps.setup("the release creates a cluster", async () => {
    await startPebble(outside);
    for (const server of [h1, h2, h3]) await installImages([server], []);
    await installImages([outside], ["app"]);
    await installImages([worker], ["haproxy", "restic", "postgres"]);
    await run(
      worker,
      `rm /usr/sbin/haproxy /usr/bin/restic; podman tag ${recipes.haproxy.tag} localhost/proxy`,
    );
    for (const host of lab.hosts) {
      // No resolver listens there, so no query leaves the lab.
      await host.must(`rm -f /etc/resolv.conf; echo nameserver 127.0.0.99 >/etc/resolv.conf
        echo ${worker.ip} echo.example.com new.example.com >>/etc/hosts`);
      await shareMounts(host);
    }
    await run(h1, `${released.executable} init`);
    const add = async (host: Host, role: string) =>
      run(host, `${released.executable} join ${await agent(`token create --role ${role}`)}`);
    await Promise.all([add(worker, "worker"), add(h2, "server").then(() => add(h3, "server"))]);
  });

  steps.setup("and fills it", async (t) => {
    const files = {
      "compose.yaml": compose,
      "bank/compose.yaml": bank("db"),
      "shard.container": shard,
      "echo.service": echo,
      "motd.txt": "hello",
    };
    for (const [name, text] of Object.entries(files)) h1.write(`/root/${name}`, text);
    for (const path of ["/root/own.pem", "/root/own.key"]) h1.write(path, outside.read(path));
    await run(outside, `podman save -q -o ${sharedPath}/app.tar ${recipes.app.tag}`);
    await run(
      h1,
      `agent image push shop:1 --archive ${sharedPath}/app.tar
      agent ingress set --image localhost/proxy --acme-directory https://${outside.ip}:14000/dir --acme-roots own.pem
      agent certificate upload own.pem --key-file own.key
      agent credentials create load --prefix /load/
      echo ann:secret | agent secret create users`,
    );
    await Promise.all([...deploys, "-p bank bank/compose.yaml"].map((words) => agent(`deploy ${words}`)));
    await inside("db.bank", `psql -U postgres -c "${createTable}"`);
    outside.write(roots, `${outside.read(roots)}${await agent("certificate ca")}\n`);
    for (const name of names) await served(name);
    // After the routes: in this release, a restic that runs first makes /run/argosy-replicas inaccessible to HAProxy.
    await run(
      h1,
      `mkdir ${repository}
      RESTIC_PASSWORD=staple agent backup setup ${repository} --schedule 2099-01-01`,
    );
    useCheapKeys(h1.root + repository, "staple");
    await upload("state", "backed-up");
    await onShards("cgi-bin/upload?owner", "-d $(hostname)");
    await agent("backup run");
    await upload("state", "changed");

    before = await contents();
    fieldsBefore = await fields();
    t.match(before.containers.at(-1), "argosy-ingress", "the worker's proxy is a container");
    t.same(before.volumes.map(({ services }) => services.length).sort(), [1, 1, 1, 2]);
  });

  steps.setup("the upgrade fails no request and loses no write", async (t) => {
    clearLog(outside);
    const words = `/var/traffic.log echo.example.com h1,h2,ws ${hosts.map(({ ip }) => ip).join(" ")}`;
    const client = outside.spawn(
      `NODE_EXTRA_CA_CERTS=${roots} exec ${program("https-client.ts")} ${words}`,
      outside.consolePath,
    );
    t.teardown(() => client.kill("SIGKILL"));
    await requestsOn(outside, 0, 0);
    rows.start(hosts);
    await rows.awaitMore();

    const written: string[] = [];
    const acknowledged: string[] = [];
    let isUpgrading = true;
    const upgrading = agent(`upgrade ${executable} --timeout 5m`).finally(() => {
      isUpgrading = false;
    });
    async function write(): Promise<void> {
      while (isUpgrading) {
        const name = `w${String(written.length).padStart(4, "0")}`;
        await upload(name, name);
        written.push(name);
        // A put can fail if its server stops meanwhile.
        const put = await h1.exec(`${etcdctl("/root/load", [h1, h2, h3])} put /load/${name} ${name}`);
        if (put.code === 0) acknowledged.push(name);
        // Without a pause, the starts of these programs take a CPU from the upgrade.
        await pause(1000);
      }
    }
    const [output] = await Promise.all([upgrading, write()]);
    t.match(output, `All hosts run ${builtVersion}`);
    await onAll(`cmp ${executable} /proc/$(systemctl show --value -p MainPID argosy)/exe`);

    const requests = await requestsOn(outside, 0, Date.now() + 1000);
    t.same(
      requests.filter(({ error }) => error).slice(0, 10),
      [],
      `none of ${requests.length} requests failed`,
    );
    const stored = await agent("get --prefix /load/ --print-value-only");
    t.ok(
      acknowledged.length >= written.length - 3,
      `${acknowledged.length} of ${written.length} puts succeeded`,
    );
    t.same(
      acknowledged.filter((name) => !stored.includes(name)),
      [],
      "and are stored",
    );
    t.equal(
      await curl(h3, `reader.example.com/uploads/{${written}}`),
      written.join(""),
      "the volume has every upload",
    );
  });

  steps.add("nothing has changed or restarted, even after a deploy with either CLI", async (t) => {
    for (const cli of ["agent", released.executable])
      for (const words of deploys) {
        const { changes } = JSON.parse(await run(h1, `${cli} deploy --detach -o json ${words}`));
        t.same(
          changes.map(({ action }) => action),
          ["none", "none"],
          words,
        );
      }
    const now = await fields();
    t.same(
      fieldsBefore.filter((field) => !now.includes(field)),
      [],
      `${fieldsBefore.length} fields, routes and metrics remain`,
    );
    t.strictSame(await contents(), before);
    await t.rejects(curl(worker, "reader.example.com", "-u ann:wrong"), /error: 401/);
    const [[reader], [other]] = await Promise.all(["reader.shop", "shard.tools"].map(replicasOf));
    const fetchFrom = (address: string) =>
      agent(`exec files.shop -- timeout 3 wget -qO- http://${address}:8000/healthz`);
    t.equal(await fetchFrom(reader.address), "ok");
    await t.rejects(fetchFrom(other.address), "the projects are still isolated");
  });

  steps.add("each replica has the slot of its volume, and that slot's name", async (t) => {
    const replicas = await replicasOf("shard.tools");
    for (const [slot, id] of [
      [1, "shard.tools/data"],
      [2, "shard.tools/data@2"],
    ]) {
      const { host } = before.volumes.find((volume) => volume.id === id);
      t.equal(replicas.find((replica) => replica.slot === slot)?.host, host);
      t.equal(await inside(replicas[0].unit, `wget -qO- shard-${slot}:8000/uploads/owner`), host);
    }
  });

  steps.add("PostgreSQL has every acknowledged row after the upgrade and a rename", async (t) => {
    h1.write("/root/bank/compose.yaml", bank("postgres"));
    t.match(await agent("deploy --prune -p bank bank/compose.yaml"), "takes over the data in db.bank/data");
    await rows.awaitMore();
    await rows.stop();
    t.ok(await rows.check((script) => inside("postgres.bank", script)));
    t.match(await agent("logs postgres.bank"), "database system was shut down", "the old server had stopped");
  });

  steps.add("new routes get certificates from the same ACME account and private CA", async (t) => {
    h1.write("/root/echo.service", `${echo}Route=new.example.com:8080\nRoute=new.internal:8080\n`);
    await agent("deploy -p tools echo.service");
    for (const name of ["new.example.com", "new.internal", ...names]) await served(name);
    t.same(outside.read("/var/pebble.log").match(/now \d+ accounts/g), ["now 1 accounts"]);
    t.same(await onAll("pgrep -ox haproxy"), before.proxies);
  });

  steps.add("the release's backup is restored, and a new one is made", async (t) => {
    const state = () => curl(worker, "reader.example.com/uploads/state");
    t.equal(await state(), "changed");
    await onShards("cgi-bin/upload?owner", "-d changed");
    await Promise.all(backedUp().map(({ id }) => agent(`volume restore ${id}`)));
    await served("reader.example.com");
    t.equal(await state(), "backed-up");
    t.same(await onShards("uploads/owner"), before.shards);
    await agent(`volume backup ${backedUp()[0].id}`);
  });

  steps.add(
    "the release's machine add installs this build, which gets a volume and the image",
    { skip: sshdSkipReason ?? false },
    async (t) => {
      await allowSsh(h1, outside);
      await run(outside, "podman rmi --all");
      await run(h1, `${released.executable} machine add root@${outside.ip} --executable ${executable}`);
      t.equal(await run(outside, "agent version"), await agent("version"));
      hosts.push(outside);
      const { id, host } = backedUp().at(-1);
      await agent(`volume move ${id} --to ${outside.name}`);
      t.equal((await onShards("uploads/owner")).at(-1), `${outside.name}: ${host}`);
    },
  );

  await steps.run(t);
});
