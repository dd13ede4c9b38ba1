/** Containers behave as under Docker, and never fail without a reason. h1 has this machine's system, and h2 is a stock Debian 13. */
import { readFileSync } from "node:fs";
import tap, { test } from "tap";
import { readServiceFiles } from "../../src/apps/spec/formats/read.ts";
import { volumesDirectory } from "../../src/apps/spec/model/volumes.ts";
import { skipReason } from "./cluster.ts";
import { checkQuadletOptions, compareOptions } from "./container-options.ts";
import { failureSetup, failures } from "./failures.ts";
import { diskPath } from "./host-script.ts";
import { type Host, Lab, stockRootSkipReason, until } from "./hosts.ts";
import { installImage, podmanSkipReason, startDocker } from "./podman.ts";
import { listedDifferences, probeScript, unlistedDifferences } from "./probe.ts";
import { call, dataDir, overlayCarries, run } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_500_000);

/** `checked` is in OCI format on Debian 13, as BuildKit writes it, and in Docker's format elsewhere. */
const images = (host: Host) => `
mkdir -p /tmp/full/bin /tmp/full/etc /tmp/full/tmp /tmp/oci/blobs/sha256; cd /tmp/full
cp /opt/busybox bin; chroot . /bin/busybox --install -s /bin
echo root:x:0:0:root:/root:/bin/sh >etc/passwd; echo root:x:0: >etc/group
tar -cf /tmp/oci/layer .; cd /tmp/oci
podman import -q -c 'ENV PATH=/bin' -c 'STOPSIGNAL 10' layer localhost/full
blob() {
  sum=$(sha256sum <$1 | cut -c1-64); cp $1 blobs/sha256/$sum
  printf '{"mediaType":"application/vnd.oci.image.%s","digest":"sha256:%s","size":%s}' $2 $sum $(wc -c <$1)
}
printf '{"architecture":"%s","os":"linux","config":{"Env":["PATH=/bin"],"Healthcheck":{"Test":["CMD-SHELL","test -e /tmp/up"]}},
  "rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' $(dpkg --print-architecture) $(sha256sum <layer | cut -c1-64) >config
printf '{"schemaVersion":2,"config":%s,"layers":[%s]}' $(blob config config.v1+json) $(blob layer layer.v1.tar) >manifest
printf '{"schemaVersion":2,"manifests":[%s]}' $(blob manifest manifest.v1+json) >index.json
echo '{"imageLayoutVersion":"1.0.0"}' >oci-layout
echo '[{"Config":"config","Layers":["layer"]}]' >manifest.json; tar -cf docker.tar manifest.json config layer
podman tag $(podman pull -q ${host.system === "local" ? "docker-archive:docker.tar" : "oci:/tmp/oci"}) localhost/checked`;

const box = (keys: string, deploy = "", image = "full") =>
  `[Container]\nImage=localhost/${image}\n${keys.includes("StopTimeout") ? "" : "StopTimeout=0\n"}${keys}\n[X-Deploy]\nHealthyFor=0\nDrainFor=0\n${deploy}\n`;
const sleeper = "[Service]\nExecStart=/bin/sleep 1000\n[X-Deploy]\nHealthyFor=0\nDrainFor=0\nReplicas=2\n";

const skip = (await skipReason()) ?? podmanSkipReason() ?? (await stockRootSkipReason()) ?? false;

test("containers on stock hosts", { skip }, async (t) => {
  await using lab = await Lab.up(2, { systems: { 2: "debian-13" } });
  const [h1, h2] = lab.hosts;
  const steps = new Steps();
  const api = (path: string, body?: object) => call(h1, `/argosy/v1/${path}`, body);
  const poll = (what: string, probe) => until(what, probe, { everyMs: 500 });
  const statusWhen = (name: string, holds) =>
    poll(`${name}: ${holds}`, async () => [await api(`services/${name}`)].find(holds));
  const deployed = (name: string) => statusWhen(name, ({ rollout }) => rollout.phase === "deployed");
  const eventsOf = async (name: string) =>
    (await api(`events?service=${name}`)).events.map(({ message }) => message).join("\n");
  const remove = (...names: string[]) => run(h1, `agent service remove --detach ${names.join(" ")}`);
  const logWith = (words: string, text: RegExp) =>
    until(`the log of ${words} has ${text}`, async () => {
      const lines = (await run(h1, `agent logs -n 1000 ${words}`))
        .split("\n")
        .map((line) => line.replace(/^.*? \| /, ""));
      return lines.some((line) => text.test(line)) && lines;
    });

  /** Does not wait for the rollout. */
  async function deploy(name: string, text: string, host?: Host) {
    const path = `/root/${name}.${text.includes("[Container]") ? "container" : "service"}`;
    h1.write(path, host ? `${text}[X-Fleet]\nMachineMetadata=host=${host.name}\n` : text);
    const { specs } = await readServiceFiles([h1.root + path], { environment: {} });
    await api("deploys", { services: specs });
  }

  /** Runs `body` for both hosts at once, each with a service of its own. */
  async function onBoth(prefix: string, body) {
    const names = lab.hosts.map(({ name }) => `${prefix}-${name}`);
    const inside = (index: number) => (command: string) =>
      run(lab.hosts[index], `podman exec argosy-${names[index]}-1 ${command}`);
    await Promise.all(lab.hosts.map((host, index) => body(names[index], host, inside(index))));
    await remove(...names);
  }

  steps.setup("the cluster forms", async () => {
    for (const host of lab.hosts) {
      await installImage(host);
      await run(host, images(host));
      host.write("/etc/default/argosy", `AGENT_METADATA=host=${host.name}\n`);
      host.write("/srv/probe/run", probeScript);
    }
    await h2.must(`mkdir ${dataDir} && mount -t tmpfs -o size=100m,mode=700 disk ${dataDir}`);
    // The host's overlayfs has no ID-mapped mounts.
    await h2.must(
      `mkdir -m 700 ${diskPath}/volumes ${volumesDirectory} && mount --bind ${diskPath}/volumes ${volumesDirectory}`,
    );
    await run(h1, "agent init");
    await run(h2, "agent join -", await run(h1, "agent token create --role worker"));
    await overlayCarries(h1, h2);
  });

  steps.add("the image's health check decides", (t) =>
    onBoth("checked", async (name, host, inside) => {
      await deploy(name, box("Exec=sleep 1000\nHealthStartPeriod=10m", "", "checked"), host);
      const status = await statusWhen(name, ({ replicas }) =>
        /HEALTHCHECK failed: exited with status 1;?( see|$)/.test(replicas[0]?.problem),
      );
      t.equal(status.healthy, 0);
      await inside("touch /tmp/up");
      await deployed(name);
      await deploy(name, box("Exec=sleep 1000\nHealthCmd=none", "", "checked"), host);
      t.equal((await deployed(name)).version, 2, "unless it is disabled");
    }),
  );

  steps.add("an init process reaps what a timed-out check leaves", (t) =>
    onBoth("init", async (name, host, inside) => {
      const check =
        "HealthCmd=test -e /tmp/up || (sleep 600 &) | cat\nHealthTimeout=5s\nHealthStartPeriod=10m";
      await deploy(name, box(`Exec=sleep 1000\nRunInit=true\n${check}`), host);
      await statusWhen(name, ({ replicas }) => /timed out/.test(replicas[0]?.problem));
      await inside("touch /tmp/up");
      t.match(await inside("cat /proc/1/cmdline"), /init/);
      await until("no zombie is left", async () => !(await inside("ps -o stat")).includes("Z"));
    }),
  );

  steps.add("a container can write its hosts file and resolv.conf, but cannot fill /run", async (t) => {
    await onBoth("etc", async (name, host, inside) => {
      await deploy(name, box("Exec=sleep 1000"), host);
      await deployed(name);
      await inside("sh -c 'echo 192.0.2.1 added >>/etc/hosts; echo nameserver 192.0.2.1 >/etc/resolv.conf'");
      t.match(await inside("tail -qn1 /etc/hosts /etc/resolv.conf"), /added\nnameserver 192.0.2.1/);
      const directory = `/run/argosy-replicas/*/${name}@1.service`;
      t.notMatch(await run(host, `cat ${directory}/resolver/resolv.conf`), "192.0.2.1", "the doctor's copy");
      for (const file of ["/etc/hosts", "/etc/resolv.conf"])
        t.match(await inside(`dd if=/dev/zero of=${file} bs=1M count=4 2>&1 || true`), /No space left/);
    });
    for (const host of lab.hosts)
      await poll(
        "the tmpfs is unmounted",
        async () => !(await run(host, "cat /proc/mounts")).includes("/etc-h"),
      );
  });

  steps.add("the log has the program's output, to its last line", async (t) => {
    await deploy("flood", box('Exec=sh -c "seq 60000; echo FATAL; exit 3"', "Mode=job"), h2);
    await statusWhen("flood", ({ runs }) => runs[0]?.state === "failed");
    const expected = Array.from({ length: 999 }, (_, index) => `${59_002 + index}`);
    t.same(await logWith("flood", /^FATAL/), [...expected, "FATAL"]);
    await deploy("short", box("Exec=echo done", "Mode=job"), h2);
    await logWith("short --system", /container (create|init|start|attach)/);
    t.same(await logWith("short", /done/), ["done"]);
    const limited =
      "LogRateLimitIntervalSec=2s\nLogRateLimitBurst=5\nExecStart=/bin/sh -c 'while sleep 1; do seq 100; done'";
    await deploy("limited", `[Service]\n${limited}\n`, h2);
    await logWith("limited", /\d+ lines were dropped by journald/);
    await remove("limited");
  });

  steps.add("status and events give the cause of every failure", async (t) => {
    await h2.must(failureSetup);
    const check = async ([name, [file, cause]]) => {
      await deploy(name, file, h2);
      const shown = async () => JSON.stringify(await api(`services/${name}`));
      await poll(name, async () => cause.test(await shown()) && cause.test(await eventsOf(name))).then(
        () => t.pass(name),
        async () => t.fail(name, { status: await shown(), events: await eventsOf(name) }),
      );
    };
    await Promise.all(Object.entries(failures).map(check));
    await remove(...Object.keys(failures));
  });

  steps.add("a host that cannot run a replica loses it", async (t) => {
    const hostsOf = async (name: string) =>
      (await deployed(name)).replicas.filter(({ health }) => health === "stable").map(({ host }) => host);
    const obstacleIs = (pattern: RegExp) =>
      poll(`h2 is ${pattern}`, async () =>
        pattern.test((await api("services/moved/explain")).hosts[1].obstacle ?? "eligible"),
      );
    await h1.must("ln -s /bin/sleep /srv/sleep");
    await deploy("moved", sleeper.replace("/bin/", "/srv/").replace("HealthyFor=0", "HealthyFor=10s"));
    t.same(await hostsOf("moved"), ["h1", "h1"]);
    t.match(await eventsOf("moved"), /on h2: it cannot start there: .*the program is missing/);

    await h2.exec(`cat /dev/zero >${dataDir}/filler`);
    await obstacleIs(/the disk of \/var\/lib\/argosy is full/);
    await deploy("placed", sleeper);
    t.same(await hostsOf("placed"), ["h1", "h1"]);
    await h2.must(`rm ${dataDir}/filler`);

    await h2.must(
      "cd /usr/local/bin; printf '#!/bin/sh\\necho systemd 245\\n' >systemctl; chmod +x systemctl",
    );
    await obstacleIs(/systemd 245 is too old.*install 247/);
    await h2.must("rm /usr/local/bin/systemctl");
    await obstacleIs(/eligible/);
  });

  steps.add("a container sees what it sees under Docker", async (t) => {
    await startDocker(h2, ["localhost/full"]);
    const variants = {
      plain: ["", ""],
      custom: [
        "--user 1000 --workdir /new --read-only --init",
        "User=1000\nWorkingDir=/new\nReadOnly=true\nRunInit=true",
      ],
    };
    for (const [variant, [flags, keys]] of Object.entries(variants)) {
      await h2.must(
        `docker run -d --name ${variant} --dns 127.0.0.1 -v /srv/probe:/probe:ro,z ${flags} localhost/full sh /probe/run`,
      );
      await until("Docker's probe waits", async () =>
        (await h2.must(`docker logs ${variant}`)).includes("waiting"),
      );
      const expected = (
        await run(h2, `docker stop -t 100 ${variant} >/dev/null; docker logs ${variant} 2>&1`)
      ).split("\n");
      t.match(expected.at(-1), /STOPSIGNAL/);
      await onBoth(variant, async (name, host) => {
        const file = (count: number) =>
          box(
            `Exec=sh /probe/run\nStopTimeout=100\nVolume=/srv/probe:/probe:ro,z\n${keys}`,
            `Replicas=${count}`,
          );
        await deploy(name, file(1), host);
        await deployed(name);
        await logWith(name, /waiting/);
        await deploy(name, file(0), host);
        const trimmed = (lines: string[]) => lines.map((line) => line.trim());
        t.same(unlistedDifferences(trimmed(expected), trimmed(await logWith(name, /STOPSIGNAL/))), [], name);
      });
    }
    const reference = readFileSync(new URL("../../docs/reference/containers.md", import.meta.url), "utf8");
    for (const subject of Object.keys(listedDifferences))
      t.ok(reference.includes(`\n| ${subject} |`), `${subject} is listed`);
  });

  steps.add("the options of Compose and Quadlet files are applied", async (t) => {
    await startDocker(h2, ["localhost/full"]);
    await Promise.all([compareOptions(t, h1, h2), checkQuadletOptions(t, h1, h2)]);
  });

  steps.add("a replica stays reachable without a quorum", async (t) => {
    await run(h1, "agent secret create word", "hello");
    const command = 'Exec=sh -c "cp /run/secrets/word /tmp; exec httpd -f -p 8080 -h /tmp"';
    await deploy(
      "web",
      box(command, "Publish=80:8080\nSecret=word\nHealth=http 8080 /word\nHealthInterval=1s"),
      h2,
    );
    const { address } = (await deployed("web")).replicas[0];
    const responds = (when: string) =>
      poll(
        `the port responds ${when}`,
        async () => (await h2.exec(`curl -sf -m 2 --noproxy '*' http://${h2.ip}/word`)).stdout === "hello",
      );
    await responds("at first");
    await h1.powerOff();
    await h2.must("podman exec argosy-web-1 rm /tmp/word");
    await responds("after a restart");
    await h2.must("nsenter --net=$(echo /run/argosy-replicas/*/web@1.service/netns) ip link delete eth0");
    await responds("after its link was deleted");
    t.ok(
      h2
        .read(await run(h2, "echo /run/argosy-replicas/*/web@1.service/etc/hosts"))
        .includes(`\n${address}\t`),
    );
  });

  await steps.run(t);
});
