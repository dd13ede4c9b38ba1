/** HAProxy and restic from a private registry, on workers that have neither their packages nor a way to that registry. */
import tap, { test } from "tap";
import { useCheapKeys } from "../support/restic-key.ts";
import { skipReason } from "./cluster.ts";
import { sharedPath } from "./host-script.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { installImage } from "./podman.ts";
import { password, Registry, registryName, registrySkipReason } from "./registry.ts";
import { attempt, call, dataDir, run } from "./secured-hosts.ts";
import { clearLog, requestsOn } from "./traffic.ts";

tap.setTimeout(1_200_000);

const skip =
  (await skipReason()) ??
  registrySkipReason() ??
  (await imagesSkipReason()) ??
  (await imagesSkipReason("debian-13")) ??
  false;
const curl = "curl --silent --max-time 30 --noproxy '*'";
const web = `[Service]
ExecStart=${process.execPath} ${import.meta.dirname}/https-server.ts 1
KillSignal=SIGINT
[X-Deploy]
Health=http 8080 /
HealthyFor=200ms
Route=shop.internal:8080
`;

test("the images of HAProxy and restic come through the cluster", { skip }, async (t) => {
  await using lab = await Lab.up(4);
  const [server, worker, late, dev] = lab.hosts;
  const agent = (words: string, input = "") => run(server, `agent ${words} 2>&1`, input);
  const join = async (host: Host) => {
    await installImage(host);
    await host.must("rm -f /usr/sbin/haproxy /usr/bin/restic /etc/resolv.conf");
    await run(host, "agent join -", await run(server, "agent token create --role worker"));
  };
  const serves = (host: Host) =>
    until(`${host.name} serves the route`, async () => {
      const request = `${curl} -fk --resolve shop.internal:443:${host.ip} https://shop.internal/hostname`;
      return (await dev.exec(request)).code === 0;
    }).catch(async (cause) => {
      throw new Error(await agent("ingress status"), { cause });
    });
  const registry = new Registry(dev);
  await installImages([dev], ["haproxy", "haproxy-3", "restic"]);
  await registry.install();
  await registry.push(`push haproxy:3.2 ${registryName}/haproxy:1`);
  const digest = await registry.push(`push restic/restic:0.18.1 ${registryName}/restic:1`);
  registry.introduceTo(server);
  await installImage(server);
  await agent("init");
  await join(worker);

  await agent(`ingress set --image ${registryName}/haproxy:1`);
  server.write("/root/web.service", web);
  await agent("deploy web.service");
  const problem = /the proxy on h2 .*agent registry login/;
  await until("the status names the missing login", async () =>
    problem.test((await attempt(server, "agent status")).stdout),
  );
  await agent(`registry login ${registryName} --username ci`, password);
  await serves(worker);
  await until("the problem ends", async () => !problem.test((await attempt(server, "agent status")).stdout));
  t.match(
    await run(worker, "grep NoNewPrivs /proc/$(pgrep -nx haproxy)/status"),
    /1$/,
    "HAProxy sets no_new_privs",
  );

  await run(
    server,
    `mkdir ${sharedPath}/backups; agent recovery-key >/dev/null
    RESTIC_PASSWORD=any agent backup setup ${sharedPath}/backups --image ${registryName}/restic@${digest}`,
  );
  await agent("image prune");
  t.match(await run(worker, "podman images"), digest.slice("sha256:".length), "a cleanup keeps restic");

  const body = JSON.stringify({ tool: "haproxy", name: `${registryName}/private:1` });
  t.match(
    await run(
      worker,
      `${curl} -k --cert ${dataDir}/tls/host.pem --json '${body}' https://${server.ip}:2379/argosy/v1/tool-images`,
    ),
    "not the cluster's image",
    "a worker cannot use the login for another image",
  );

  /** Moves the tag to a copy of `base` in which `path` is a script. */
  const publishScript = async (tag: string, base: string, path: string, script: string): Promise<void> => {
    dev.write("/root/changed/script", `#!/bin/sh\n${script}\n`);
    dev.write("/root/changed/Dockerfile", `FROM docker.io/${base}\nCOPY --chmod=755 script ${path}\n`);
    await run(dev, `podman build --quiet --pull-never --tag ${registryName}/${tag} changed`);
    await registry.push(`push ${registryName}/${tag}`);
  };
  const publishProxy = (script: string) =>
    publishScript("haproxy:1", "library/haproxy:3.0", "/usr/local/bin/haproxy", script);
  const refresh = () => attempt(server, "agent image refresh --tool haproxy 2>&1");
  const containers = () => run(worker, "podman ps --format '{{.Names}} {{.ID}}'");
  const addRoute = async (name: string): Promise<void> => {
    server.write("/root/web.service", `${web}Route=${name}:8080\n`);
    await agent("deploy web.service");
    await dev.must(`${curl} -fk --resolve ${name}:443:${worker.ip} https://${name}/`);
  };

  await t.test("a refresh of HAProxy fails no request", async (t) => {
    t.match(await agent("ingress status"), /h2 +serving +\S+haproxy:1 +2\.6\.\d+/);
    dev.write("/root/ca.pem", await agent("certificate ca"));
    clearLog(dev);
    await dev.must(`systemd-run --unit=client --setenv=NODE_EXTRA_CA_CERTS=/root/ca.pem ${process.execPath} \
      ${import.meta.dirname}/https-client.ts /var/traffic.log shop.internal h1-busy,h1-close,h2 ${worker.ip}`);
    await requestsOn(dev, 0, Date.now());
    const first = await containers();
    t.match(await refresh(), { code: 0 }, "the tag has not moved");

    await publishProxy("exit 1");
    t.match(await refresh(), { code: 1, stdout: /h2 +serving .* 2\.6\..*haproxy -c failed/ });
    // Like HAProxy, it replaces the master's socket before it fails.
    await publishProxy('[ "$1" = -c ] || { rm "$(echo "$6" | cut -d, -f1)"; exit 1; }');
    t.match(await refresh(), { code: 1, stdout: /h2 +serving .* 2\.6\..*exited at its start/ });
    await t.resolves(addRoute("a.internal"), "routes still change");
    t.equal(await containers(), first, "the first container still serves");

    // This request keeps the replaced process running while the agent restarts.
    await dev.must(
      `systemd-run --unit=slow ${curl} --max-time 600 -k --resolve shop.internal:443:${worker.ip} https://shop.internal/?ms=600000`,
    );
    await registry.push(`push haproxy:3.0 ${registryName}/haproxy:1`);
    t.match(await refresh(), { code: 0, stdout: /h2 +serving +\S+haproxy:1 +3\.0\.\d+/ });
    await worker.must("systemctl restart argosy");
    await until(
      "the agent adopts the proxy",
      async () => (await call(server, "/argosy/v1/routes")).proxies[1].version,
    );
    await t.resolves(addRoute("b.internal"), "routes change during the handover");
    await t.resolves(
      dev.must("systemctl is-active slow && systemctl stop slow"),
      "a long request stays open",
    );
    await until("only the main unit runs", async () => /^argosy-ingress \w+$/.test(await containers()));
    await addRoute("c.internal");
    t.match((await call(server, "/argosy/v1/routes")).proxies, [
      { version: /^2\.6\./ },
      { version: /^3\.0\./, problem: null },
    ]);
    t.notMatch(await run(worker, "journalctl -u 'argosy-ingress*'"), /Failed to get the sockets/);
    const requests = await requestsOn(dev, 0, Date.now());
    await dev.must("systemctl stop client");
    t.same(
      requests.filter(({ error }) => error),
      [],
      `none of ${requests.length} requests failed`,
    );
  });

  await t.test("restic changes to a refreshed image only if that works", async (t) => {
    const image = `${registryName}/restic:1`;
    const idOn = (host: Host) => run(host, `podman image inspect --format '{{.Id}}' ${image}`);
    // The setup runs restic on every host.
    const use = () =>
      run(server, `RESTIC_PASSWORD=any agent backup setup ${sharedPath}/backups --image ${image}`);
    const change = async (path: string): Promise<string> => {
      await publishScript("restic:1", "restic/restic:0.18.1", path, "exit 1");
      await agent("image refresh");
      await use();
      return idOn(worker);
    };
    useCheapKeys(`${server.root}${sharedPath}/backups`, "any");
    await use();
    const first = await idOn(worker);
    t.equal(await change("/usr/bin/restic"), first);
    t.equal(await change("/unused"), await idOn(dev));
  });

  await registry.stop();
  t.match(await refresh(), { code: 1, stdout: /cannot refresh haproxy: cannot look up/ });
  await join(late);
  t.ok(await serves(late), "a new host needs no registry");

  await run(
    worker,
    `podman tag ${registryName}/haproxy:1 localhost/proxy; podman save -o ${sharedPath}/proxy.tar localhost/proxy`,
  );
  await run(server, `podman load -i ${sharedPath}/proxy.tar; agent image push localhost/proxy`);
  await agent("ingress set --image localhost/proxy");
  await until("h3 runs the pushed image", async () =>
    /h3 +serving +localhost\/proxy/.test(await agent("ingress status")),
  );
  await agent("image prune --all");
  t.match(await agent("image list"), /^proxy:latest .* haproxy$/m, "a cleanup keeps its tag");
});
