/** The power fails right after each command that reports success. The server has this machine's podman, and the worker Debian 13's. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import tap, { test } from "tap";
import { writeNextRelease } from "../support/next-release.ts";
import { useCheapKeys } from "../support/restic-key.ts";
import { executable, skipReason } from "./cluster.ts";
import { diskPath, sharedPath } from "./host-script.ts";
import { type Host, Lab, stockRootSkipReason, until } from "./hosts.ts";
import { configurePodman, podmanSkipReason } from "./podman.ts";
import { call, dataDir } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_200_000);

const skip =
  (await skipReason()) ??
  podmanSkipReason() ??
  (await stockRootSkipReason()) ??
  (!existsSync("/usr/bin/restic") && "needs the package restic");

const installed = "/usr/local/bin/agent";
const archive = `${sharedPath}/site.tar`;

/** Two layers. The volume gets its first file from the upper one. */
const buildImage = `mkdir -p box/bin box/www site; cp /bin/busybox box/bin; echo base >box/base
for name in sh httpd cat sleep; do ln -s busybox box/bin/$name; done
tar -C box -c . | podman import --change "ENV PATH=/bin" - box
echo seed >site/file; printf 'FROM localhost/box\\nCOPY file /data/\\n' >site/Dockerfile
podman build --quiet --pull-never --tag site:1 site
podman save --quiet --output ${archive} site:1
podman rmi --all`;

const compose = `services:
  web:
    image: localhost/site:1
    command: sh -c 'cat /base /data/file /run/secrets/token >/www/index.html; exec httpd -f -p 8080 -h /www'
    stop_signal: SIGKILL
    network_mode: host
    volumes: ["data:/data"]
    secrets: [token]
    x-argosy: { HealthyFor: 200ms }
volumes: { data: {} }
secrets: { token: { external: true } }
`;

/** Runs the installed executable, not the build. */
async function run(host: Host, script: string, input = ""): Promise<string> {
  return (await host.must(`set -e; cd /root; PATH=/usr/local/bin:$PATH\n${script}`, { input })).trim();
}

async function powerCycle(...hosts: Host[]): Promise<void> {
  await Promise.all(hosts.map((host) => host.cutPower()));
  await Promise.all(hosts.map((host) => host.boot()));
}

async function serves(host: Host, words: string): Promise<void> {
  await until(`${host.name} serves "${words}"`, async () => {
    const { stdout } = await host.exec("busybox wget -Y off -qO- http://127.0.0.1:8080/");
    return stdout.trim().replaceAll("\n", " ") === words;
  }).catch(async (cause: unknown) => {
    throw new Error(await run(host, "journalctl --boot --lines=40 --output=cat"), { cause });
  });
}

test("power cuts", { skip }, async (t) => {
  await using lab = await Lab.up(2, { drives: [1, 2], systems: { 2: "debian-13" } });
  const [server, worker] = lab.hosts;
  const steps = new Steps();
  const hostsAreUp = (count: number) =>
    until(`${count} hosts are up`, async () => {
      const { hosts } = await call(server, "/argosy/v1/status");
      return hosts.filter(({ state }) => state === "up").length === count;
    });
  const volumeFile = "/var/lib/argosy-volumes/web/data/file";

  steps.setup("install", async (t) => {
    for (const host of lab.hosts)
      configurePodman(host, { driver: "overlay", root: `${diskPath}/containers` });
    worker.put("/usr/bin/restic", "/usr/bin/restic");
    worker.put(`${import.meta.dirname}/../../build/install.sh`, "/root/install.sh");
    server.write("/root/compose.yaml", compose);
    await run(server, buildImage);
    for (const host of lab.hosts) await host.drive.flush();
    writeFileSync(`${worker.root}/tmp/agent.gz`, gzipSync(readFileSync(executable), { level: 0 }));
    await run(worker, "sh install.sh --executable --file /tmp/agent.gz");
    await powerCycle(worker);
    t.ok(readFileSync(worker.root + installed).equals(readFileSync(executable)));
  });

  steps.setup("init with an executable that was just copied, and the recovery key", async (t) => {
    server.put(executable, installed);
    await run(server, "agent init; agent recovery-key >recovery.key");
    await powerCycle(server);
    await hostsAreUp(1);
    t.equal(server.read("/root/recovery.key").trim(), await run(server, "agent recovery-key"));
  });

  steps.setup("push, secret and certificate", async (t) => {
    await run(
      server,
      `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop.example.com \\
        -addext subjectAltName=DNS:shop.example.com -keyout key.pem -out cert.pem`,
    );
    // At the same time, so that one cut follows all three. The next step uses the image and the secret.
    await Promise.all([
      run(server, `agent image push --archive ${archive} site:1`),
      run(server, "agent secret create token", "secret"),
      run(server, "agent certificate upload cert.pem --key-file key.pem"),
    ]);
    await powerCycle(server);
    await hostsAreUp(1);
    t.match(await run(server, "agent certificate list"), "shop.example.com");
  });

  steps.setup("a deploy that pulls an image and fills a volume", async (t) => {
    await run(server, "agent deploy -p default compose.yaml");
    await powerCycle(server);
    await serves(server, "base seed secret");
    t.notMatch(await run(server, "journalctl --unit=argosy"), "damaged", "the image needed no repair");
  });

  steps.add("a damaged image is repaired under a container that shares its layers", async (t) => {
    const bystander = "podman inspect --format '{{.State.Pid}}' bystander; podman exec bystander cat /base";
    await run(server, "podman run --detach --name bystander --network=none $(podman images -q) sleep 999");
    const before = await run(server, bystander);
    await run(
      server,
      `cd ${diskPath}/containers/overlay; for file in */diff/data/file; do : >$file; : >\${file%%/*}/lower; done
      systemctl restart argosy`,
    );
    await hostsAreUp(1);
    await run(server, "agent service restart web");
    t.equal(await run(server, "podman run --rm --network=none $(podman images -q) cat /data/file"), "seed");
    t.equal(await run(server, bystander), before);
  });

  steps.add("a deploy names the damage of an image that has no other copy", async (t) => {
    server.write(
      "/root/only.container",
      "[Container]\nImage=localhost/only\nExec=/only\n[X-Deploy]\nMode=job\n",
    );
    await run(
      server,
      `cp /bin/busybox only; tar -c only | podman import - only
      truncate --size=0 ${diskPath}/containers/overlay/*/diff/only`,
    );
    await t.rejects(run(server, "agent deploy only.container"), /the image is damaged on this host/);
    await run(server, "agent service remove only");
  });

  steps.setup("join", async (t) => {
    await run(worker, "agent join -", await run(server, "agent token create --role worker"));
    await powerCycle(server, worker);
    await hostsAreUp(2);
    t.notOk(existsSync(`${worker.root}${dataDir}/setup-attempt`), "the join counts as finished");
  });

  const move = steps.add("a move to a host whose own copy of the layers is damaged", async (t) => {
    await run(worker, `podman load --input ${archive}`);
    // A cut does this only if the kernel has not written the files yet.
    await run(
      worker,
      "find /var/lib/containers/storage/overlay -mindepth 2 -type f -exec truncate -s 0 {} +",
    );
    await serves(server, "base seed secret");
    server.write(volumeFile, "moved\n");
    await run(server, "agent volume move web/data --to h2");
    await powerCycle(server, worker);
    await serves(worker, "base moved secret");
    t.equal(await run(worker, "podman run --rm --network=none localhost/site:1 cat /base"), "base");
  });

  const restore = steps.add("restore of a volume", { needs: [move] }, async (t) => {
    const repository = `${sharedPath}/backups`;
    await run(server, `RESTIC_PASSWORD=any restic init --repo ${repository}`);
    useCheapKeys(server.root + repository, "any");
    await run(server, "agent recovery-key");
    await run(server, `RESTIC_PASSWORD=any agent backup setup ${repository}; agent backup run`);
    await run(worker, `echo later >${volumeFile}; sync ${volumeFile}`);
    await run(server, "agent volume restore web/data; agent volume export web/data exported");
    await powerCycle(server, worker);
    await serves(worker, "base moved secret");
    t.equal(server.read("/root/exported/file"), "moved\n");
  });

  steps.add("upgrade", async (t) => {
    await hostsAreUp(2);
    const version = writeNextRelease(`${server.root}/tmp/next`);
    await run(server, "agent upgrade /tmp/next");
    await powerCycle(server, worker);
    await hostsAreUp(2);
    for (const host of lab.hosts) t.match(await run(host, "agent version"), `agent ${version} (`);
  });

  steps.add("snapshot, reset and restore of the cluster", { needs: [restore] }, async (t) => {
    await run(server, "agent snapshot save store.db; agent reset --force");
    await powerCycle(server);
    t.notOk(existsSync(`${server.root}${dataDir}/setup-attempt`), "the reset counts as finished");
    await run(server, "agent init --from-snapshot store.db --recovery-key-file recovery.key");
    await powerCycle(server, worker);
    await serves(worker, "base moved secret");
  });

  await steps.run(t);
});
