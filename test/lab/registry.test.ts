/**
 * Images on a cluster made by `agent init`: the commands of docs/guide/images.md, a private registry, and pushed images. h1 and h2 are
 * servers. h3 is a worker, which knows neither the registry's address nor its CA. h4 is the guide's `dev`, and runs the registry.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import tap, { test } from "tap";
import type { ImageView } from "../../src/apps/replicas/images/core/views.ts";
import type { ServiceStatus, VersionView } from "../../src/apps/rollout/controller/core/views/views.ts";
import { shortDigest } from "../../src/apps/spec/model/image.ts";
import { readDrills } from "../support/drill/page.ts";
import { onlyInLongRuns } from "../support/repetitions.ts";
import { skipReason } from "./cluster.ts";
import { attempt as attemptHere } from "./command.ts";
import { diskPath, sharedPath } from "./host-script.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { configurePodman, podmanSkipReason } from "./podman.ts";
import { busybox, password, Registry, registryName, registrySkipReason } from "./registry.ts";
import { attempt, call, copy, dataDir, run } from "./secured-hosts.ts";
import { type StepOptions, Steps } from "./steps.ts";

tap.setTimeout(1_200_000);

const guide = new URL("../../docs/guide/images.md", import.meta.url);
const drills = readDrills(guide);
const curl = "curl --silent --show-error --max-time 30 --noproxy '*'";
const app = `${registryName}/app:1`;
const hex = (digest: string) => digest.slice("sha256:".length);

const serviceFile = (image: string, more = "") => `[Container]
Image=${image}
StopTimeout=0
[X-Deploy]
Health=http 8080 /
HealthInterval=500ms
HealthRetries=60
HealthyFor=200ms
DrainFor=0
Parallelism=3
${more}
`;

const skip = (await skipReason()) ?? podmanSkipReason() ?? registrySkipReason() ?? false;

test("images", { skip }, async (t) => {
  await using lab = await Lab.up(4);
  const [h1, h2, h3, dev] = lab.hosts;
  const hosts = [h1, h2, h3];
  const registry = new Registry(dev);
  const steps = new Steps();

  const agent = (words: string) => run(h1, `agent ${words} 2>&1`);
  const status = (name: string): Promise<ServiceStatus> => call(h1, `/argosy/v1/services/${name}`);
  const history = async (name: string): Promise<VersionView[]> =>
    (await call(h1, `/argosy/v1/services/${name}/history`)).versions;
  const imageOf = async (digest: string): Promise<ImageView | undefined> =>
    (await call(h1, "/argosy/v1/images")).images.find((image) => image.digest === digest);
  const copiesAre = (digest: string, names: string) =>
    until(`${names} store ${digest}`, async () => (await imageOf(digest))?.copies.join() === names);
  const localImages = async (host: Host) =>
    (await run(host, "podman images --format '{{.Repository}}:{{.Tag}}'")).split("\n");
  const on = (host: Host) => `[X-Fleet]\nMachineID=${host.machineId}`;

  function deploy(name: string, file: string, flags = "") {
    h1.write(`/root/${name}.container`, file);
    return attempt(h1, `agent deploy ${name}.container ${flags} 2>&1`);
  }

  /** What each replica responds with, as `HOST TEXT`, once the service has settled. */
  async function served(name: string): Promise<string[]> {
    const { replicas } = await until(`${name} has settled`, async () => {
      const found = await status(name);
      const { healthy, wanted, replicas, rollout } = found;
      const isFinal = ["deployed", "rolled-back"].includes(rollout.phase);
      return isFinal && healthy === wanted && replicas.length === wanted && found;
    });
    const texts = replicas.map(async ({ host, address }) => {
      const own = hosts.find(({ name }) => name === host);
      return `${host} ${await run(own, `${curl} http://${address}:8080/`)}`;
    });
    return (await Promise.all(texts)).sort();
  }
  const texts = async (name: string) => (await served(name)).map((line) => line.slice("h1 ".length));

  async function loseStoredImages(victims: readonly Host[]): Promise<void> {
    await Promise.all(victims.map((host) => host.must(`systemctl stop argosy; rm -r ${dataDir}/images`)));
    await Promise.all(victims.map((host) => host.must("systemctl start argosy")));
  }

  async function follow(title: string): Promise<void> {
    let output = "";
    for (const step of drills.find((drill) => drill.title === title).steps) {
      if (step.type === "commands")
        for (const line of step.lines) output = await run(step.host === "dev" ? dev : h1, `${line} 2>&1`);
      else if (step.type === "says") assert.ok(output.includes(step.text), `no "${step.text}" in: ${output}`);
      else {
        const [verb, ...words] = step.words;
        if (verb === "fetch") await copy(h1, dev, words.join(" "));
        else if (verb === "serves")
          await until(`port 80 serves ${words}`, async () => {
            return (await attempt(dev, `${curl} http://${h3.ip}/`)).stdout === `${words.join(" ")}\n`;
          });
        else throw new Error(`unknown directive: ${verb}`);
      }
    }
  }
  const section = (title: string, options: StepOptions = {}) =>
    steps.add(`guide: ${title}`, options, async (t) => {
      await follow(title);
      t.pass("its commands and checks");
    });

  steps.setup("the cluster forms", async (t) => {
    for (const host of lab.hosts) {
      configurePodman(host, { driver: "overlay", root: `${diskPath}/containers` });
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf");
      host.write(
        "/etc/containers/registries.conf.d/lab.conf",
        '[[registry]]\nlocation = "docker.io"\nblocked = true\n',
      );
    }
    const join = async (host: Host, role: string) =>
      run(host, `agent join ${await run(h1, `agent token create --role ${role}`)}`);
    const form = async () => {
      await agent("init");
      await join(h2, "server");
      await join(h3, "worker");
    };
    await Promise.all([form(), registry.install()]);
    for (const server of [h1, h2]) registry.introduceTo(server);
    h1.write("/root/password.txt", `${password}\n`);
    for (const [, path, text] of readFileSync(guide, "utf8").matchAll(/`(shop\/\S+)`:\n\n```\w+\n(.*?)```/gs))
      dev.write(`/root/${path}`, text);
    t.equal(drills.length, 3, "procedures on the page");
  });

  const built = section("Deploy without a registry");

  steps.add("a missing login and a wrong password", async (t) => {
    t.match(await deploy("app", serviceFile(app)), {
      code: 1,
      stdout: `needs a login; run agent registry login ${registryName}`,
    });
    t.match(
      await attempt(h1, `agent registry login ${registryName} --username ci --password-stdin`, "wrong"),
      {
        code: 1,
        stderr: "rejected the user name or the password; nothing was stored",
      },
    );
    t.same(await call(h1, "/argosy/v1/registries"), { registries: [] });
  });

  const loggedIn = section("Use a private registry");

  let first = "";
  const deployed = steps.add("the cluster pulls each layer once", { needs: [loggedIn] }, async (t) => {
    await registry.build("localhost/one", "one");
    first = await registry.publishForeign(app, ["localhost/one"]);
    t.match(await deploy("app", serviceFile(app, on(h2))), { code: 0 });
    t.equal((await status("app")).imageDigest, first, "the version has the digest of the index");
    t.match(await deploy("twin", serviceFile(app, on(h3))), { code: 0 });
    t.same([await served("app"), await served("twin")], [["h2 one"], ["h3 one"]]);
    await copiesAre(first, "h1,h2");
    const blobs = registry.requests().filter((request) => request.includes("/blobs/"));
    t.ok(blobs.length >= 2, "the configuration and the top layer; the guide's image may have the same base");
    t.same(blobs, [...new Set(blobs)]);
  });

  steps.add("a worker gets only the images of its own replicas", { needs: [deployed] }, async (t) => {
    const tls = `--cacert ${dataDir}/tls/ca.pem --cert ${dataDir}/tls/host.pem`;
    const get = (path: string) =>
      run(h3, `${curl} ${tls} -o /dev/null -w '%{http_code}' 'https://${h1.ip}:2379${path}'`);
    t.equal(await get(`/argosy/v1/image-parts/${first}?service=twin&version=1`), "200");
    t.equal(await get(`/argosy/v1/image-parts/${first}?service=app&version=1`), "403");
    t.equal(await get(`/argosy/v1/host-images/content/${first}`), "403");
    t.equal(await get(`/v2/argosy/app/manifests/${first}`), "403");
  });

  steps.add("the password is in no journal, process or file", { needs: [deployed] }, async (t) => {
    const input = `${password}\n${btoa(`ci:${password}`)}\n`;
    for (const host of hosts) {
      await host.must(
        "journalctl --output export >/tmp/journal; cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ >/tmp/processes || true",
      );
      const places = [
        host.written,
        host.disk,
        `${host.root}/run`,
        `${host.root}/tmp/journal`,
        `${host.root}/tmp/processes`,
      ];
      const { stdout } = await attemptHere(["grep", "-rlsF", "-f", "-", ...places], { input });
      t.equal(stdout, host === h1 ? `${h1.written}/root/password.txt\n` : "", host.name);
    }
  });

  steps.add("a missing image and a wrong architecture fail at once", { needs: [deployed] }, async (t) => {
    const foreign = `${registryName}/foreign:1`;
    await registry.publishForeign(foreign);
    t.match(await deploy("app", serviceFile(`${registryName}/app:typo`)), {
      code: 1,
      stdout: `${registryName} does not have it; check the name and the tag`,
    });
    t.match(await deploy("app", serviceFile(foreign)), {
      code: 1,
      stdout: /cannot use .*foreign:1: .*s390x/,
    });
    t.equal((await history("app")).length, 1, "no rollout has started");
  });

  steps.add("a damaged layer fails the rollout with that cause", { needs: [deployed] }, async (t) => {
    const image = `${registryName}/app:damaged`;
    const pathOf = (digest: string) =>
      `/root/registry/data/docker/registry/v2/blobs/sha256/${hex(digest).slice(0, 2)}/${hex(digest)}/data`;
    const layer = JSON.parse(dev.read(pathOf(await registry.publish(image, "damaged")))).layers.at(-1);
    dev.write(pathOf(layer.digest), "x".repeat(layer.size));
    t.match(await deploy("twin", serviceFile(image, on(h3))), { code: 1, stdout: "rolled back" });
    t.match((await status("twin")).rollout.failure.reason, "does not match its digest");
    t.same(await served("twin"), ["h3 one"]);
  });

  const site = `${registryName}/site:1`;
  steps.add("a version is an exact image", { needs: [loggedIn] }, async (t) => {
    const old = await registry.publish(site, "old");
    const file = (replicas: number) => serviceFile(site, `Replicas=${replicas}`);
    t.match(await deploy("site", file(1)), { code: 0 });
    const moved = await registry.publish(site, "new");
    await agent("service scale site 2");
    t.same(await texts("site"), ["old", "old"], "scaling ignores the moved tag");

    await copiesAre(old, "h1,h2");
    t.equal((await imageOf(old)).hosts.length, 2, "one host has never run it");
    await registry.stop();
    await agent("service scale site 3");
    t.same(
      await served("site"),
      ["h1 old", "h2 old", "h3 old"],
      "it starts there while the registry is down",
    );
    t.match(await deploy("site", file(3)), { code: 0, stdout: "did not check for a newer image" });
    await registry.start();

    t.match(await deploy("site", file(3)), {
      code: 0,
      stdout: `has moved to ${shortDigest(moved)}; deploy with --pull`,
    });
    t.match(await status("site"), { version: 1, imageDigest: old });
    t.match(await deploy("site", file(3), "--pull"), { code: 0, stdout: "version 2 is deployed" });
    t.same(await texts("site"), ["new", "new", "new"]);
    await agent("service rollback site");
    t.same(await texts("site"), ["old", "old", "old"]);
    await agent("service remove site");
  });

  steps.add(
    "a host whose policy lists the registries pulls by itself",
    { skip: onlyInLongRuns, needs: [loggedIn] },
    async (t) => {
      const [image, path] = [`${registryName}/listed:1`, "/etc/containers/policy.json"];
      const original = h2.read(path);
      const docker = { [registryName]: [{ type: "insecureAcceptAnything" }] };
      h2.write(path, JSON.stringify({ default: [{ type: "reject" }], transports: { docker } }));
      await run(h2, `podman login --username ci --password-stdin ${registryName}`, password);
      await registry.publish(image, "listed");
      t.match(await deploy("listed", serviceFile(image, on(h2))), { code: 0 });
      t.same(await served("listed"), ["h2 listed"]);
      await agent("service remove listed");
      await run(h2, `podman logout ${registryName}`);
      h2.write(path, original);
    },
  );

  const legacy = { image: `${registryName}/legacy:1`, digest: "", container: "" };
  const containerOf = (host: Host, name: string) => run(host, `podman ps --quiet --filter name=${name}`);
  const unpinned = steps.add(
    "without the registry, a host's own image runs",
    { skip: onlyInLongRuns, needs: [loggedIn] },
    async (t) => {
      legacy.digest = await registry.publish(legacy.image, "legacy");
      await run(h2, `podman pull --quiet --creds ci:${password} ${legacy.image}`);
      await registry.publish(legacy.image, "moved");
      await registry.stop();
      t.match(await deploy("legacy", serviceFile(legacy.image, on(h2))), {
        code: 0,
        stdout: "so each host looks up the name itself",
      });
      t.equal((await status("legacy")).imageDigest, undefined);
      legacy.container = await containerOf(h2, "legacy");
      await registry.start();
    },
  );

  steps.add(
    "AutoUpdate= rolls out a moved tag, and tries a bad image once",
    { skip: onlyInLongRuns, needs: [loggedIn] },
    async (t) => {
      const image = `${registryName}/auto:1`;
      await registry.publish(image, "first");
      const file = serviceFile(image, "AutoUpdate=registry\nAutoUpdateInterval=5s");
      t.match(await deploy("auto", file), { code: 0 });
      const good = await registry.publish(image, "second");
      await until("the update starts", async () => (await status("auto")).imageDigest === good);
      t.same(await texts("auto"), ["second"]);
      const bad = await registry.publish(image, "third", { command: "sh -c false" });
      await until("it rolls back", async () => (await status("auto")).rollout.phase === "rolled-back");
      const checks = () =>
        registry.requests().filter((line) => line === "HEAD /v2/auto/manifests/1 200").length;
      const before = checks();
      // The second check begins only after the first has had its effect.
      await until("the tag is checked twice more", () => checks() >= before + 2);
      t.same(await texts("auto"), ["second"]);
      t.same(
        (await history("auto"))
          .slice(0, -1)
          .map(({ cause, outcome, imageDigest }) => [cause, outcome, imageDigest]),
        [
          ["auto-update", "failed", bad],
          ["auto-update", "current", good],
        ],
      );
      await agent("service remove auto");
    },
  );

  const pinned = steps.add(
    "a version without a digest gets one, without a restart",
    { skip: onlyInLongRuns, needs: [unpinned] },
    async (t) => {
      const found = await until("legacy is pinned", async () => (await status("legacy")).imageDigest);
      t.equal(found, legacy.digest, "the image that it runs, although the tag has moved");
      await copiesAre(legacy.digest, "h1,h2");
      t.match(await status("legacy"), { version: 1, restarts: 0 });
      t.match(legacy.container, /^\w{12}$/);
      t.equal(await containerOf(h2, "legacy"), legacy.container);
    },
  );

  let pushed = "";
  const direct = steps.add("podman pushes to a server directly", { needs: [built] }, async (t) => {
    const blocks = dev.read("/root/dev.credentials").match(/-----BEGIN.*?-----END.*?-----\n/gs);
    for (const [at, name] of ["client.cert", "client.key", "ca.crt"].entries())
      dev.write(`/root/certs/${name}`, blocks[at]);
    await registry.build("localhost/direct:2", "direct");
    pushed = await registry.push(`push --cert-dir certs direct:2 ${h2.ip}:2379/argosy/direct:2`);
    t.match(await imageOf(pushed), { source: "pushed", names: ["direct:2"], copies: ["h1", "h2"] });
    t.match(await deploy("direct", serviceFile("direct:2", on(h1))), { code: 0 });
    t.same(await served("direct"), ["h1 direct"]);
  });

  section("See and remove images", { needs: [built] });

  steps.add(
    "cleanup removes only our unused images",
    { skip: onlyInLongRuns, needs: [deployed, pinned, direct] },
    async (t) => {
      const prune = () => call(h1, "/argosy/v1/images/prune", { all: true });
      const isStored = (server: Host, digest: string) =>
        readdirSync(`${server.root}${dataDir}/images/blobs`).includes(hex(digest));
      await run(h3, `podman tag argosy.invalid/${registryName}/app:${hex(first)} localhost/mine:1`);
      // New content is leased for an hour, or until a cleanup finds a version that uses it.
      await prune();
      await agent("service remove app twin legacy web");
      const kept = `argosy.invalid/direct:${hex(pushed)}`;
      const left = await until("only the image of direct is left", async () => {
        await prune();
        const lists = await Promise.all(hosts.map(localImages));
        const isOurs = (name: string) => name.startsWith("argosy.invalid/");
        return (
          lists
            .flat()
            .filter(isOurs)
            .every((name) => name === kept) && lists
        );
      });
      t.same(left, [[kept], [legacy.image], ["localhost/mine:1"]]);
      for (const server of [h1, h2])
        t.same([isStored(server, first), isStored(server, pushed)], [false, true]);
    },
  );

  steps.add("a pushed image is restored from a backup", { needs: [direct] }, async (t) => {
    await run(h1, `mkdir ${sharedPath}/backups`);
    await agent("recovery-key");
    await agent(`backup setup ${sharedPath}/backups --password-file password.txt`);
    await agent("backup run");
    t.match(await agent("backup list"), /^images /m);
    await loseStoredImages([h1, h2]);
    await copiesAre(pushed, "h1,h2");
    await run(h1, `rm -r ${sharedPath}/backups`);
    t.match(await deploy("direct", serviceFile("direct:2", on(h3))), { code: 0 });
    t.same(await served("direct"), ["h3 direct"]);
  });

  // The worker may get a copy too, while a server is down.
  const serversStore = (digest: string) =>
    until(`the servers store ${digest}`, async () =>
      (await imageOf(digest))?.copies.join().startsWith("h1,h2"),
    );
  steps.add(
    "a build with a short name, secrets and a service as a context",
    { needs: [built] },
    async (t) => {
      dev.write("/root/token", "first");
      dev.write(
        "/root/full/Dockerfile",
        `FROM base
RUN --mount=type=secret,id=a --mount=type=secret,id=b mkdir -p /www && cat /run/secrets/* | tr a-z A-Z >/www/index.html
CMD httpd -f -p 8080 -h /www`,
      );
      dev.write(
        "/root/full/compose.yaml",
        `secrets: {a: {file: ../token}, b: {environment: TOKEN}}
services:
  base: {build: {dockerfile_inline: "FROM busybox:stable"}}
  full:
    build: {secrets: [a, b], additional_contexts: {base: "service:base"}}
    stop_signal: SIGKILL
    x-argosy: {Health: http 8080 /, HealthyFor: 200ms, DrainFor: 0}`,
      );
      const command =
        "agent deploy -p default full/compose.yaml --service full --credentials dev.credentials";
      await run(dev, `BUILDAH_ISOLATION=chroot TOKEN=second ${command} --build`);
      t.same(await texts("full"), ["FIRSTSECOND"]);
      t.notMatch(await agent("secret list"), /^[ab]\b/m);
      t.notMatch((await localImages(dev)).join(), "argosy-build");
      t.match(await run(dev, `rm token; ${command}`), "no changes");
      await agent("service remove full");
      await agent("image remove default-full");
    },
  );

  steps.add(
    "a manifest list in a project keeps its platforms, and loses its annotations",
    { skip: onlyInLongRuns, needs: [built] },
    async (t) => {
      const image = "localhost/shop.project/list";
      const push = `agent image push ${image} --credentials dev.credentials 2>&1`;
      dev.write("/root/list/foreign", "FROM scratch\nCOPY foreign /");
      dev.write(
        "/root/list/native",
        `FROM ${busybox}\nCMD mkdir /w; echo list >/w/index.html; httpd -f -p 8080 -h /w`,
      );
      const add = `podman build --quiet --manifest ${image} list`;
      t.match(
        await run(dev, `${add} -f list/foreign --platform linux/s390x; ${push}`),
        /warning: .* only s390x/,
      );
      t.notMatch(await run(dev, `${add} -f list/native --annotation run.oci.marker=1; ${push}`), "warning:");
      t.match(await deploy("list", serviceFile(image, on(h3))), { code: 0 });
      t.notMatch(await run(h3, "podman inspect argosy-list-1"), "run.oci.marker");
      await agent("service remove list");
      await agent(`image remove ${image}`);
    },
  );

  let large = "";
  const filled = steps.add("a full disk, and the only copy", { needs: [built] }, async (t) => {
    const push = (server: Host) =>
      attempt(
        dev,
        `agent image push large:1 --credentials dev.credentials --endpoint https://${server.ip}:2379 2>&1`,
      );
    dev.write("/root/large/Dockerfile", `FROM ${busybox}\nCOPY . /www/\nCMD httpd -f -p 8080 -h /www\n`);
    dev.write("/root/large/index.html", "large");
    await run(dev, "head -c 8000000 /dev/urandom >large/data; podman build --quiet --tag large:1 large");
    await h2.must(`mount -t tmpfs -o size=5m none ${dataDir}/images`);
    t.match(await push(h2), { code: 1, stdout: "the disk of h2 is full" });
    await until(
      "no partial file is left",
      () => readdirSync(`${h2.root}${dataDir}/images/partial`).length === 0,
    );

    t.match(await push(h1), { code: 0 });
    await Promise.all(hosts.map((host) => host.must("systemctl kill --signal KILL argosy")));
    large = await until("the push has survived kill -9 of all agents", async () => {
      const listed = await call(h1, "/argosy/v1/images").catch(() => null);
      const found = listed?.images?.find(({ names }) => names[0] === "large:1");
      return found?.copies.join() === "h1,h3" && found.digest;
    });

    await h3.must(`mount -t tmpfs -o size=5m none ${dataDir}/images`);
    for (const [server, words] of [
      [h1, "machine remove h1"],
      [h2, "machine remove h1"],
      [h1, "reset"],
    ] as const)
      t.match(await attempt(server, `agent ${words}`), {
        code: 1,
        stderr: /h1 (has|may have) the only copy of the pushed image .*large:1/,
      });
    await h3.must(`umount --lazy ${dataDir}/images; rm -r ${dataDir}/images`);
    await h2.must(`umount --lazy ${dataDir}/images; systemctl restart argosy`);
    await serversStore(large);
  });

  steps.add("a pull goes on when its source dies", { needs: [filled] }, async (t) => {
    const limit = `ip daddr ${h3.ip} meta length > 1400 quota over 3 mbytes counter drop`;
    for (const server of [h1, h2])
      await server.must(
        `nft 'add table ip slow; add chain ip slow out { type filter hook output priority 0; }; add rule ip slow out ${limit}'`,
      );
    t.match(await deploy("large", serviceFile("large:1", on(h3)), "--detach"), { code: 0 });
    const source = await until("a server has sent a part of the image", async () => {
      for (const server of [h1, h2])
        if (/packets [1-9]/.test(await server.must("nft list table ip slow"))) return server;
    });
    // The socket goes too: the kernel would otherwise deliver what the agent has already written.
    await source.must(
      `systemctl kill --signal STOP argosy; ss --kill dst ${h3.ip}; systemctl kill --signal KILL argosy; systemctl stop argosy`,
    );
    for (const server of [h1, h2]) await server.must("nft delete table ip slow");
    await until("h3 has the image", async () =>
      (await localImages(h3)).includes(`argosy.invalid/large:${hex(large)}`),
    );
    await source.must("systemctl start argosy");
    await serversStore(large);
    t.same(await served("large"), ["h3 large"]);
    await agent("service remove large");
  });

  steps.add("a lost copy is replaced", { needs: [direct] }, async (t) => {
    await run(h2, "agent reset");
    await copiesAre(pushed, "h1,h3");
    await loseStoredImages([h1]);
    await copiesAre(pushed, "h1,h3");
    t.pass("the only server copies it to the worker, and back");
  });

  await steps.run(t);
});
