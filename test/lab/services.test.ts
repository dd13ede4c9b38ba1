/**
 * Services on a cluster made by `agent init`, through the CLI. h1 and h2 run systemd and podman, h2 on a stock Debian 13. h3 runs the
 * embedded driver, and gets podman later.
 */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import tap, { test } from "tap";
import { skipReason } from "./cluster.ts";
import { type Host, Lab, stockRootSkipReason, until } from "./hosts.ts";
import { installImage, podmanSkipReason } from "./podman.ts";
import { attempt, dataDir, overlayCarries, run } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(900_000);

const guide = readFileSync(new URL("../../docs/guide/services.md", import.meta.url), "utf8");
const guideScript = /```sh\n(.*?)```/s.exec(guide)[1];
const guideImage = /^ +image: (.*)$/m.exec(guideScript)[1];

const curl = "curl --silent --show-error --fail --max-time 5 --noproxy '*'";

const unitFile = (service: string, deploy: string) =>
  `[Service]\n${service}\n\n[X-Deploy]\nHealthyFor=500ms\nDrainFor=0\n${deploy}\n`;
const on = (...hosts: Host[]) =>
  `[X-Fleet]\n${hosts.map(({ name }) => `MachineMetadata=host=${name}\n`).join("")}`;

/** Serves its version and its secret as an unprivileged user. */
const site = `#!/bin/sh -e
cd "$RUNTIME_DIRECTORY"
echo "$1" >version
cat "$CREDENTIALS_DIRECTORY/key" >secret
echo "serving $1"
exec busybox httpd -f -p 8080
`;

const siteFile = (command: string) =>
  unitFile(
    `ExecStart=${command}\nUser=nobody\nRuntimeDirectory=site-%i`,
    "Replicas=4\nParallelism=2\nHealth=http 8080 /version\nSecret=db-password:key\nCPU=0.1",
  );

const compose = `
name: default
services:
  store:
    image: localhost/box
    command: ["sh", "-c", 'echo "$$TEXT" >>/data/text; exec httpd -f -p 80 -h /data']
    user: "1000"
    environment:
      TEXT: "100% $$HOME \\"quoted\\" \\\\ ä\\nnext"
    ports: ["8081:80"]
    volumes: ["data:/data"]
    stop_grace_period: 0s
    x-argosy: { DrainFor: 0 }
    healthcheck:
      test: ["CMD", "test", "-s", "/data/text"]
    deploy:
      placement: { constraints: ["node.labels.host == h2"] }
      update_config: { monitor: 500ms }
  client:
    image: localhost/box
    command: ["sleep", "1000"]
    stop_grace_period: 0s
    x-argosy: { DrainFor: 0 }
    depends_on: [store]
    deploy:
      update_config: { monitor: 500ms }
volumes:
  data:
`;
const storedText = '100% $HOME "quoted" \\ ä\nnext';

const skip = (await skipReason()) ?? podmanSkipReason() ?? (await stockRootSkipReason()) ?? false;

test("services", { skip }, async (t) => {
  await using lab = await Lab.up(3, { systems: { 2: "debian-13" } });
  const [h1, h2, h3] = lab.hosts;

  const steps = new Steps();
  const agent = (words: string, input = "") => run(h1, `agent ${words}`, input);
  const statusOf = async (service: string) => JSON.parse(await agent(`service status ${service} -o json`));
  const hostsOf = async (service: string) =>
    (await statusOf(service)).replicas.map(({ host }) => host).sort();
  const get = (address: string, path: string) => run(h1, `${curl} http://${address}${path}`);
  const getAll = async (service: string, path: string) =>
    Promise.all((await statusOf(service)).replicas.map(({ address }) => get(`${address}:8080`, path)));
  const statusWhen = (service: string, what: string, holds) =>
    until(`${service} ${what}`, async () =>
      [await statusOf(service).catch(() => null)].find((status) => status && holds(status)),
    );

  /** Resolves to the exit code and all output. */
  async function tryDeploy(files: Record<string, string>, flags = "") {
    for (const [name, text] of Object.entries(files)) h1.write(`/root/${name}`, text);
    const { code, stdout, stderr } = await attempt(
      h1,
      `agent deploy ${flags} ${Object.keys(files).join(" ")}`,
    );
    return { code, output: stdout + stderr };
  }

  async function deploy(files: Record<string, string>, flags = "") {
    const { code, output } = await tryDeploy(files, flags);
    if (code !== 0) throw Object.assign(new Error(`agent deploy exited with ${code}`), { output });
  }

  const installPodman = () => h3.must("test -e /usr/bin/podman || mv /usr/bin/podman.absent /usr/bin/podman");

  async function prepare(host: Host) {
    await installImage(host);
    host.write("/usr/local/bin/site", site);
    host.write(
      "/etc/default/argosy",
      `AGENT_METADATA=host=${host.name}\n${host === h3 ? "AGENT_UNIT_DRIVER=embedded\n" : ""}`,
    );
    // LoadCredential= needs shared mounts, which systemd sets up itself only outside containers.
    host.write(
      "/etc/systemd/system/share-mounts.service",
      "[Unit]\nBefore=argosy.service\n[Service]\nType=oneshot\nExecStart=mount --make-rshared /\n[Install]\nWantedBy=multi-user.target\n",
    );
    await host.must(`set -e
      systemctl enable --now share-mounts.service
      chmod +x /usr/local/bin/site
      echo nameserver 127.0.0.53 >/etc/resolv.conf
      podman tag box ${guideImage}`);
  }

  steps.setup("the cluster forms", async (t) => {
    await Promise.all(lab.hosts.map(prepare));
    await h3.must("mv /usr/bin/podman /usr/bin/podman.absent");
    await agent("init");
    const join = async (host: Host) => run(host, "agent join -", await agent("token create --role worker"));
    for (const output of await Promise.all([h2, h3].map(join))) t.match(output, /joined the cluster/);
    await Promise.all([h2, h3].map((host) => overlayCarries(h1, host)));
  });

  const secret = steps.add("the guide leads from an image to three replicas with a secret", async (t) => {
    await run(h1, guideScript);
    const { replicas } = await statusOf("web");
    t.same(
      replicas.map(({ health }) => health),
      ["stable", "stable", "stable"],
    );
    t.equal(new Set(replicas.map(({ address }) => address)).size, 3, "each has its own address");
    // Only its own host reaches an isolated replica.
    for (const { host, address } of replicas)
      t.equal(
        await run(
          lab.hosts.find(({ name }) => name === host),
          `${curl} http://${address}:8080/`,
        ),
        "ok",
      );
    t.same([...new Set(await hostsOf("web"))], ["h1", "h2"]);
    t.match(await agent("service explain web"), /h3 .*podman/);
    const inside = "podman exec --user 1000 $(podman ps --format '{{.Names}}' | head -1)";
    t.equal(await run(h2, `${inside} cat /run/secrets/db-password`), "correct horse");
    for (const host of [h1, h2])
      t.equal(
        await run(host, `grep -rl 'correct horse' ${dataDir} /run/fleet || true`),
        "",
        "no plain text on disk",
      );
    // It drains during the next step.
    await agent("service remove web --detach");
  });

  const program = steps.add(
    "a program runs with both drivers, and rolls out",
    { needs: [secret] },
    async (t) => {
      await deploy({ "site.service": siteFile("/usr/local/bin/site one") });
      t.same([...new Set(await hostsOf("site"))], ["h1", "h2", "h3"]);
      t.same(await getAll("site", "/secret"), Array(4).fill("correct horse"));
      const { unit } = (await statusOf("site")).replicas.find(({ host }) => host === "h2");
      t.equal(await run(h2, `systemctl show --value -p CPUQuotaPerSecUSec ${unit}`), "100ms");

      await deploy({ "site.service": siteFile("/usr/local/bin/site two") });
      t.same(await getAll("site", "/version"), Array(4).fill("two"));
      const log = await agent("logs site");
      t.same(
        [log.match(/serving one/g)?.length, log.match(/serving two/g)?.length],
        [4, 4],
        "logs of all hosts, also of replaced replicas",
      );

      await agent("secret update db-password", "battery staple");
      t.same(await getAll("site", "/secret"), Array(4).fill("battery staple"));
    },
  );

  steps.add("a removed service leaves nothing behind", { needs: [secret] }, async () => {
    for (const host of [h1, h2])
      await until(`${host.name} has no trace of web`, async () => {
        const traces = `podman ps -aq; find /run/argosy-replicas ${dataDir}/replicas -name 'web.shop@*'
          grep -rl argosy-web /var/lib/cni; grep argosy-replicas/web.shop@ /proc/mounts; pgrep -x httpd; true`;
        return (await run(host, `set +e; ${traces}`)) === "";
      });
  });

  steps.add("a failed rollout is rolled back", { needs: [program] }, async (t) => {
    const unitsOf = async () => (await statusOf("site")).replicas.map(({ unit }) => unit);
    const before = await unitsOf();
    const missing = "[Container]\nImage=localhost/absent\n";
    const hanging = unitFile(
      "ExecStart=/bin/sleep 1000",
      'Health=exec sh -c "sleep 777; true"\nHealthTimeout=200ms\nHealthInterval=200ms\nHealthRetries=1\nHealthStartPeriod=0\nDeadline=10s',
    );
    const [crash, image, hang] = await Promise.all([
      tryDeploy({ "site.service": siteFile('/bin/sh -c "echo no database; exit 3"') }),
      tryDeploy({ "absent.container": missing }),
      tryDeploy({ "hanging.service": hanging }),
    ]);
    t.match(crash, { code: 1, output: /exited with status 3.*no database/s });
    t.match(image, { code: 1, output: /image localhost\/absent not found/ });
    t.match(hang, { code: 1, output: /exec health check failed: timed out/ });
    t.same(await unitsOf(), before, "the running replicas are untouched");
    t.same(await getAll("site", "/version"), Array(4).fill("two"));
    for (const host of lab.hosts)
      await until(
        "the hanging checks are killed",
        async () => (await host.exec(["pgrep", "-f", "^sleep 777"])).code === 1,
      );
  });

  const volumes = steps.add("Compose, volumes and the other health checks", async (t) => {
    const notify = "ExecStart=/bin/sh -c 'systemd-notify --ready; exec sleep 1000'\nNotifyAccess=all";
    const notes = "ExecStart=/bin/sh -c 'echo started >>/srv/notes/log; exec sleep 1000'\nUser=nobody";
    await Promise.all([
      deploy({ "compose.yaml": compose }),
      deploy({
        "port.service": unitFile(
          "ExecStart=/bin/busybox httpd -f -p 8082 -h /etc",
          "Network=host\nReplicas=all\nHealth=tcp 8082",
        ),
        "ready.service": unitFile(notify, "Health=notify") + on(h1),
        "notes.service":
          unitFile(notes, "Volume=notes:/srv/notes\nHealth=exec test -s /srv/notes/log") + on(h2),
      }),
    ]);
    t.equal(await get(`${h2.ip}:8081`, "/text"), storedText, "a published port, and text that stays text");
    for (const { name, ip } of lab.hosts) t.equal(await get(`${ip}:8082`, "/hostname"), name);
    t.equal(h2.read("/var/lib/argosy-volumes/notes/notes/log"), "started\n");
    const { replicas } = await statusOf("store");
    const typo = await tryDeploy({ "compose.yaml": compose.replace("localhost/box", "localhost/absent") });
    t.match(typo, { code: 1, output: /h2: image localhost\/absent not found/ });
    t.same(
      (await statusOf("store")).replicas,
      replicas,
      "a missing image does not stop a stop-first service",
    );
    const large = await tryDeploy(
      { "large.service": unitFile("ExecStart=/bin/true", "Memory=1000G") },
      "--dry-run",
    );
    t.match(large.output, /cannot be placed.*memory/i);
  });

  const jobs = steps.add("jobs", async (t) => {
    const job = (script: string, more: string) =>
      unitFile(`ExecStart=/bin/sh -c '${script}'`, `Mode=job\n${more}`);
    const [once, failing] = await Promise.all([
      tryDeploy({ "once.service": job("echo ran >>/var/once", "") + on(h3) }),
      tryDeploy({ "failing.service": job("exit 4", "Retries=1") + on(h1) }),
      deploy({ "tick.service": job("true", "Schedule=*:*:0/2") }),
      deploy({ "long.service": job("echo ran >>/var/long; exec sleep 1000", "") + on(h2) }, "--detach"),
    ]);
    t.same([once.code, failing.code], [0, 1]);
    t.match((await statusOf("once")).runs, [{ state: "succeeded", exitStatus: 0, host: "h3" }]);
    t.equal(h3.read("/var/once"), "ran\n");
    const outcomes = (await statusOf("failing")).runs.map(
      ({ state, exitStatus }) => `${state} ${exitStatus}`,
    );
    t.same(outcomes, ["failed 4", "failed 4"]);
    const { runs } = await statusWhen(
      "tick",
      "has run twice",
      ({ runs }) => runs.filter(({ state }) => state === "succeeded").length > 1,
    );
    t.equal(new Set(runs.map(({ tick }) => tick)).size, runs.length, "one run per tick");
    await agent("service remove tick");
  });

  steps.add("restarting the agents restarts no replica", { needs: [program, volumes, jobs] }, async (t) => {
    // httpd forks for each health check, and those children come and go.
    const processesOn = async (host: Host) => {
      const rows = [
        ...(await run(host, "ps -eo pid=,ppid=,args=")).matchAll(
          /^ *(\d+) +(\d+) (?:\/bin\/)?(?:busybox httpd|httpd|sleep 1000)/gm,
        ),
      ];
      assert.ok(rows.length > 0, `${host.name} runs no replica`);
      return rows.filter(([, , parent]) => !rows.some(([, pid]) => pid === parent)).map(([, pid]) => pid);
    };
    const processes = () => Promise.all(lab.hosts.map(processesOn));
    const before = [await processes(), (await statusOf("site")).replicas];
    await Promise.all(lab.hosts.map((host) => host.must("systemctl restart argosy.service")));
    const { replicas } = await statusWhen("site", "is stable", ({ replicas }) =>
      replicas.every(({ health }) => health === "stable"),
    );
    t.same([await processes(), replicas], before);
  });

  steps.add(
    "replicas come back after a reboot, and a job does not start again",
    { needs: [program, volumes, jobs] },
    async (t) => {
      const addressOfStore = async () => (await statusOf("store")).replicas[0].address;
      const address = await addressOfStore();
      await h2.powerOff();
      await h2.boot();
      await until(
        "the published port responds",
        async () => (await attempt(h1, `${curl} http://${h2.ip}:8081/text`)).code === 0,
      );
      t.equal(
        await get(`${h2.ip}:8081`, "/text"),
        `${storedText}\n${storedText}`,
        "the volume kept its data",
      );
      t.equal(await until("store has an address", addressOfStore), address, "the replica kept its address");
      const { runs } = await statusWhen("long", "has ended", ({ runs }) => runs[0].state !== "running");
      t.same([runs.map(({ state }) => state), h2.read("/var/long")], [["failed"], "ran\n"]);
      // A slow reboot leaves spares for a while.
      await statusWhen(
        "site",
        "is healthy",
        ({ healthy, replicas }) => healthy === 4 && replicas.length === 4,
      );
      t.same(await getAll("site", "/secret"), Array(4).fill("battery staple"));
    },
  );

  steps.add("a drain moves what it can, and names what stays", { needs: [program, volumes] }, async (t) => {
    await installPodman();
    t.match(await agent("machine drain h2 --wait"), /store@\d+\.service stays/);
    t.notMatch((await hostsOf("site")).join(), /h2/);
    t.same(await hostsOf("store"), ["h2"]);
  });

  steps.add("the fence stops a container", async (t) => {
    const container = "[Container]\nImage=localhost/box\nExec=sleep 4242\nStopTimeout=0\n";
    await deploy({
      "fenced.container": `${container}[X-Deploy]\nHealthyFor=0\nDrainFor=0\n${on(h1)}Lost=stop\n`,
    });
    const pids = async () => (await h1.exec(["pgrep", "-f", "^sleep 4242"])).stdout;
    const before = await pids();
    t.match(before, /^\d+\n$/);
    await until(
      "podman has exited",
      async () => (await h1.exec(["pgrep", "-f", "^podman run .*4242"])).code === 1,
    );
    const main = () => run(h1, "cat /proc/$(systemctl show -P MainPID 'fenced@*')/comm");
    await until("conmon is the main process", async () => (await main()) === "conmon");
    await h1.must("systemctl start argosy-fence.target");
    await until("the container has ended", async () => !(await pids()).includes(before));
    await until("it runs again once the host is confirmed", async () => /^\d+\n$/.test(await pids()));
  });

  steps.add(
    "a container runs with the embedded driver once podman is installed",
    { needs: [program] },
    async (t) => {
      await installPodman();
      const container =
        "[Container]\nImage=localhost/box\nExec=httpd -f -p 8080 -h /run/secrets\nStopTimeout=0\n";
      await deploy({
        "late.container": `${container}[X-Deploy]\nHealth=tcp 8080\nHealthyFor=0\nDrainFor=0\nSecret=db-password\n${on(h3)}`,
      });
      t.same(await getAll("late", "/db-password"), ["battery staple"]);
    },
  );

  await steps.run(t);
});
