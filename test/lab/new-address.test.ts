/** A host that boots with another address says what to do, and the commands of docs/guide/setup.md keep its volumes. */
import { readFileSync } from "node:fs";
import tap, { test } from "tap";
import { skipReason } from "./cluster.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { call, run } from "./secured-hosts.ts";

tap.setTimeout(900_000);

const guide = readFileSync(new URL("../../docs/guide/setup.md", import.meta.url), "utf8");
const [rejoin, ...moveCluster] = guide
  .split("## Change the address of a host")[1]!
  .match(/(?<=```sh\n).*?(?=```)/gs)!;

const service = `[Service]
ExecStart=/bin/sh -c "cat /srv/rows >/run/rows; exec sleep infinity"
[X-Deploy]
HealthyFor=200ms
Volume=data:/srv
`;

/** Returns the agent's error. */
async function bootWithAddress(host: Host, lastNumber: number): Promise<string> {
  const net = host.ip.replace(/\.\d+$/, "");
  await host.must("systemctl disable argosy");
  await host.powerOff();
  await host.boot();
  await run(
    host,
    `ip -4 address flush eth0; ip address add ${net}.${lastNumber}/24 dev eth0; ip route add default via ${net}.254
    systemctl enable --now argosy`,
  );
  return until(
    `the agent of ${host.name} fails`,
    async () => /.*address.*/.exec(await host.must("journalctl -b -o cat -t argosy"))?.[0],
  );
}

/** What the host's replica has found in its volume since the last boot. */
const rowsOn = (host: Host): Promise<string> =>
  until(`the replica on ${host.name} starts`, async () => (await host.exec("cat /run/rows")).stdout || null);

test("a new address", { skip: (await skipReason()) ?? false }, async (t) => {
  await using lab = await Lab.up(3);
  const [h1, h2, h3] = lab.hosts;
  const token = (role: string): Promise<string> => run(h1, `agent token create --role ${role}`);
  await run(h1, "agent init");
  await run(h2, `agent join ${await token("worker")}`);
  for (const { name } of [h1, h2]) {
    h1.write(`/root/${name}.service`, service);
    h1.write(`/root/${name}/rows`, `rows of ${name}`);
    await run(h1, `agent volume import ${name}/data ${name} --to ${name}`);
  }
  await run(h1, "agent deploy h1.service h2.service");

  await t.test("of the only server", async (t) => {
    t.match(await bootWithAddress(h1, 11), `run ip address add ${h1.ip}/32 dev lo`);
    await run(
      h1,
      moveCluster.join("").replaceAll("10.0.0.1", h1.ip).replace("ip address del", "rm -f /run/rows; $&"),
    );
    t.equal(await rowsOn(h1), "rows of h1");
    await until("the worker knows the new address", () =>
      h2.read("/var/lib/argosy/host.json").includes(".11:2379"),
    );
  });

  await t.test("of a worker, which returns as a server", async (t) => {
    t.match(await bootWithAddress(h2, 12), "run agent reset and then agent join");
    await run(h2, rejoin.replace("TOKEN", await token("server")));
    t.equal(await rowsOn(h2), "rows of h2");
  });

  await t.test("of one of three servers", async (t) => {
    await run(h3, `agent join ${await token("server")}`);
    await until("all servers vote", async () =>
      (await call(h1, "/argosy/v1/status")).members.every(({ isLearner }) => !isLearner),
    );
    t.match(await bootWithAddress(h2, 22), "run agent reset and then agent join");
    await run(h2, rejoin.replace("TOKEN", await token("server")));
    t.equal(await rowsOn(h2), "rows of h2");
  });
});
