/** The hosts of a project with a standby change their roles, and then docs/guide/leaving.md takes the cluster apart. */
import { readFileSync } from "node:fs";
import tap, { test } from "tap";
import { root } from "../../build/platform.ts";
import { poolSkipReason } from "../support/pools.ts";
import { skipReason } from "./cluster.ts";
import { Lab, until } from "./hosts.ts";
import { recipes } from "./image-recipes.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { attempt, call, run, shareMounts } from "./secured-hosts.ts";

tap.setTimeout(1_200_000);

const guide = readFileSync(`${root}docs/guide/leaving.md`, "utf8");
const [save, load, uninstall] = Array.from(guide.matchAll(/```sh\n(.*?)```/gs), (match) => match[1]);
const skip = (await skipReason()) ?? poolSkipReason() ?? (await imagesSkipReason()) ?? false;

const compose = `name: shop
x-argosy: { Standby: 1G }
services:
  db:
    image: ${recipes.app.tag}
    volumes: ["data:/app/uploads"]
    secrets: [password]
    x-argosy: { HealthyFor: 200ms, DrainFor: 0, Route: "shop.test:8000 http=only" }
volumes: { data: {} }
secrets: { password: { external: true } }
`;

test("changing roles, and leaving", { skip }, async (t) => {
  await using lab = await Lab.up(3);
  const [h1, h2, h3] = lab.hosts;
  await installImages(lab.hosts, ["app"]);
  for (const host of lab.hosts) {
    await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.99 >/etc/resolv.conf");
    await shareMounts(host);
  }
  const { stdout } = await attempt(h1, "AGENT_CONTEXT=production agent doctor");
  t.match(
    stdout,
    /^skipped +selected +Not checked: the selected cluster/m,
    "on a client, the doctor says so",
  );
  await run(h1, "agent init; agent recovery-key; printf staple | agent secret create password");
  const token = await run(h1, "agent token create --role worker");
  await Promise.all([h2, h3].map((host) => run(host, `agent join ${token}`)));
  h1.write("/root/compose.yaml", compose);
  await run(h1, "agent deploy");
  const write = "cd /app/uploads; echo kept >row; stat -c %u:%g row";
  const owner = await run(h1, `agent exec db.shop -- sh -c '${write}'`);

  const paired = async (server) => {
    const { standby } = await until("the standby is paired", async () => {
      const project = await call(server, "/argosy/v1/projects/shop");
      return project.standby?.promise.hasAnsweredWrites && project;
    });
    const primary = lab.hosts.find(({ name }) => name === standby.primary);
    const start = await primary.must("systemctl show --value -p ExecMainStartTimestampMonotonic 'db.shop@*'");
    return { primary: standby.primary, standby: standby.host, start };
  };

  await t.test("every host changes its role, and the replica keeps running", async (t) => {
    const before = await paired(h1);
    await h2.must([
      "nft",
      "add table inet own; add chain inet own in { type filter hook input priority 0; }",
    ]);
    await h2.must("nft add rule inet own in tcp dport 2380 reject with tcp reset");
    await t.rejects(run(h1, "agent machine role h2 server"), /cannot reach its agent at .* on TCP port 2380/);
    await h2.must("nft delete table inet own");
    for (const [server, words] of [
      [h1, "h2 server"],
      [h1, "h3 server"],
      [h2, "h1 worker"],
    ]) {
      await run(server, `agent machine role ${words}`);
      t.same(await paired(server), before, words);
    }
    t.equal(await run(h1, `curl -sf --noproxy '*' -H 'Host: shop.test' http://${h1.ip}/uploads/row`), "kept");
  });

  await t.test("the guide saves the data, and removes Argosy", async (t) => {
    t.match(await run(h2, save), /Every volume is saved.$/);
    t.equal(h2.read("/root/export/password"), "staple");
    await run(h2, `docker() { podman "$@"; }\n${load}`);
    const row = "$(podman volume inspect -f '{{.Mountpoint}}' shop_data)/row";
    t.equal(await run(h2, `stat -c %u:%g ${row}; cat ${row}`), `${owner}\nkept`);
    for (const host of [h1, h2, h3]) {
      await run(host, uninstall);
      const remains = `find /etc /var/lib /var/cache /usr/local /home -xdev -iname '*argosy*' -prune
        systemctl list-units --no-legend --plain | grep -i argosy
        losetup --all | grep ${host.name}/.*argosy
        (cat /proc/self/mounts; nft list tables; ip -o link; podman ps -a) | grep -i 'argosy-[vr]\\|table.*argosy\\|flannel'
        true`;
      t.equal((await host.exec(remains)).stdout, "", `nothing is left on ${host.name}`);
    }
  });
});
