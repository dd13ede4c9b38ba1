/** `agent net status`, `leases`, `explain`, `check` and `config check`: what they print, and their exit codes for scripts. */
import type { AddressInfo } from "node:net";
import Fastify from "fastify";
import { type Test, test } from "tap";
import { agentApi } from "../../../support/agent-api.ts";
import { MemoryKv } from "../../../support/memory-kv.ts";
import { call } from "../fake-terminal.ts";
import { sampleStatus } from "../sample-status.ts";
import { SampleNetwork } from "./sample-network.ts";

async function setUp(t: Test) {
  const network = new SampleNetwork();
  const status = { status: async () => sampleStatus };
  const app = Fastify();
  app.register(agentApi({ networkPrefix: "/coreos.com/network" }, { kv: new MemoryKv(), status, network }));
  await app.listen({ port: 0, host: "127.0.0.1" });
  t.teardown(() => app.close());
  const endpoint = `http://127.0.0.1:${(app.server.address() as AddressInfo).port}`;
  return { network, net: (line: string) => call(`net ${line} --endpoint ${endpoint}`) };
}

test("status and leases", async (t) => {
  const { network, net } = await setUp(t);
  const { code, out } = await net("status");
  t.equal(code, 0);
  t.equal(
    out,
    `network    10.5.0.0/16, vxlan
subnet     10.5.1.0/24 on flannel.1
MTU        1450
public IP  192.168.0.1
peers      2
`,
  );
  t.same(JSON.parse((await net("status --json")).out), network.report());
  network.away = "no default route";
  network.leasing = true;
  t.match(await net("status"), { code: 1, out: /^subnet +none yet; acquiring a lease$/m });
  network.leasing = false;
  t.match(await net("status"), {
    code: 1,
    out: "problem    no default route\nnetwork    10.5.0.0/16, vxlan\n",
  });
  const leases = (await net("leases")).out.split("\n");
  t.same(leases.slice(1, 4), [
    "10.5.1.0/24  192.168.0.1  vxlan    -     this host",
    "10.5.2.0/24  192.168.0.2  vxlan    -     -",
    "10.5.3.0/24  192.168.0.3  vxlan    -     reserved",
  ]);
});

test("explain", async (t) => {
  const { network, net } = await setUp(t);
  t.same(await net("explain 10.5.2.7"), {
    code: 0,
    err: "",
    out: `10.5.2.7 is in 10.5.2.0/24, leased by 192.168.0.2 (vxlan)
  ok       route 10.5.2.0/24 via 10.5.2.0 dev flannel.1 onlink
  ok       neighbour 10.5.2.0
  maximum packet size: 1450 bytes
do this
`,
  });
  t.match(await net("explain 10.5.2.8"), { code: 1, out: /MISSING {2}neighbour/ });
  network.away = "no default route";
  t.match(await net("explain 10.5.2.7"), { code: 1, err: /this host has no subnet: no default route/ });
});

test("check", async (t) => {
  const { network, net } = await setUp(t);
  t.match(await net("check"), { code: 0, out: /^10.5.3.0\/24 +192.168.0.3 +ok +1.25 ms +1450 +-$/m });
  t.same(network.asked.at(-1)?.subnets, ["10.5.2.0/24", "10.5.3.0/24"], "the others, not itself");
  for (const who of ["10.5.3.7", "192.168.0.3"]) {
    await net(`check ${who} --port 22`);
    t.match(network.asked.at(-1), { subnets: ["10.5.3.0/24"], port: 22 }, who);
  }
  t.match(await net("check 10.5.9.9"), { code: 1, err: /no other host has the address 10.5.9.9/ });
  t.match(await net("check host2"), {
    code: 2,
    err: /"host2" is not an IP address or the name of another host; run agent net leases/,
  });
  t.match(await net("check --port http"), { code: 2, err: /"http" is not a port/ });

  network.third = { state: "tcp-silent", advice: "name a port" };
  t.match(await net("check"), { code: 0, out: /^192.168.0.3: name a port$/m }, "containers can talk");
  network.third = { state: "checksum", advice: "run --fix" };
  t.match(await net("check"), { code: 1, out: /checksum(.|\n)*run --fix/ });
  t.equal(network.asked.at(-1)?.offloadOff, false, "nothing is changed unasked");
  t.match(await net("check --fix"), { code: 0, err: /disabled checksum offload/, out: /192.168.0.3 +ok/ });
  t.same(network.asked.at(-1), { subnets: ["10.5.3.0/24"], port: 1, offloadOff: true });
  network.third = {};
  t.match(await net("check --fix"), { code: 0, err: "" }, "offload is not to blame");
  network.away = "no such devices";
  t.match(await net("check"), { code: 1, out: "", err: /cannot reach other hosts: no such devices/ });
});

test("config check asks nobody", async (t) => {
  const check = (json: string) => call(["net", "config", "check", json]);
  t.same(await check('{"Network":"10.5.0.0/16"}'), {
    code: 0,
    err: "",
    out: "10.5.0.0/16, vxlan: up to 255 hosts, with subnets from 10.5.1.0/24 to 10.5.255.0/24\n",
  });
  t.match(await check('{"Network":"10.5.0.0/33"}'), { code: 1, out: "", err: /Network/ });
});
