/** HAProxy and restic from a private registry, on workers that have neither their packages nor a way to that registry. */
import tap, { test } from "tap";
import { skipReason } from "./cluster.ts";
import { sharedPath } from "./host-script.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { installImage } from "./podman.ts";
import { password, Registry, registryName, registrySkipReason } from "./registry.ts";
import { attempt, dataDir, run } from "./secured-hosts.ts";

tap.setTimeout(1_200_000);

const skip = (await skipReason()) ?? registrySkipReason() ?? (await imagesSkipReason()) ?? false;
const curl = "curl --silent --max-time 30 --noproxy '*'";
const web = `[Service]
ExecStart=/bin/busybox httpd -f -p 8080 -h /etc
[X-Deploy]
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
  await installImages([dev], ["haproxy", "restic"]);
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
    `mkdir ${sharedPath}/backups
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

  await registry.stop();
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
