/** `agent net docker-opts` writes what mk-docker-opts.sh writes, byte for byte (flannel.md 5). */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { frontFor } from "../../../../src/cli/fronts.ts";
import { gatewayed } from "../../../../src/cli/net/kernel-routes.ts";
import { call } from "../fake-terminal.ts";

const subnetEnv = `FLANNEL_NETWORK=10.1.0.0/16
FLANNEL_SUBNET=10.1.74.1/24
FLANNEL_MTU=1472
FLANNEL_IPMASQ=false
`;
const single = `DOCKER_OPT_BIP="--bip=10.1.74.1/24"
DOCKER_OPT_IPMASQ="--ip-masq=true"
DOCKER_OPT_MTU="--mtu=1472"
`;
const all = " --bip=10.1.74.1/24 --ip-masq=true --mtu=1472";

test("every combination of its flags", async (t) => {
  const path = join(t.testdir({ "subnet.env": subnetEnv }), "subnet.env");
  const print = (flags: string) => call(`net docker-opts -f ${path} ${flags}`);
  const table: [flags: string, out: string][] = [
    ["", `${single}DOCKER_OPTS="${all}"\n`],
    ["-i -c", `${single}DOCKER_OPTS="${all}"\n`],
    ["-i", single],
    ["-c", `DOCKER_OPTS="${all}"\n`],
    ["-ck DOCKER_NETWORK_OPTIONS", `DOCKER_NETWORK_OPTIONS="${all}"\n`],
    ["-m -c", `DOCKER_OPTS=" --bip=10.1.74.1/24 --mtu=1472"\n`],
    ["-i -m", single.replace(/DOCKER_OPT_IPMASQ.*\n/, "")],
  ];
  for (const [flags, out] of table) t.same(await print(flags), { code: 0, out, err: "" }, flags);

  const file = join(t.testdirName, "docker_opts.env");
  t.same(await print(`-c -d ${file}`), { code: 0, out: "", err: "" });
  t.equal(readFileSync(file, "utf8"), `DOCKER_OPTS="${all}"\n`);

  const front = await frontFor("mk-docker-opts.sh")();
  t.same(await call(`-f ${path} -i -d ${file}`, {}, { front }), { code: 0, out: "", err: "" });
  t.equal(readFileSync(file, "utf8"), single, "called by the program's name");

  writeFileSync(path, `${subnetEnv}FLANNEL_IPMASQ="true"\n`);
  t.match((await print("-i")).out, '--ip-masq=false"', "Docker masquerades where the network does not");
});

test("what cannot be used is refused in one line", async (t) => {
  const directory = t.testdir({
    six: "FLANNEL_IPV6_SUBNET=fc00::1/64\n",
    odd: `${subnetEnv}FLANNEL_IPMASQ=perhaps\n`,
  });
  const refused = async (words: string) => {
    const { code, out, err } = await call(`net docker-opts ${words}`);
    t.equal(out, "", words);
    return `${code} ${err}`;
  };
  t.match(await refused(`-f ${directory}/none`), /^1 .*none does not exist yet; run "agent net status"/);
  t.match(await refused(`-f ${directory}/six`), /^1 .*FLANNEL_SUBNET is not set/);
  t.match(await refused(`-f ${directory}/odd`), /^1 .*must be true or false, got "perhaps"/);
  t.match(await refused("-k 1;reboot"), /^2 .*not a valid variable name/);
});

test("routes through a gateway, as /proc/net/route has them", async (t) => {
  const table = `Iface	Destination	Gateway 	Flags	RefCnt	Use	Metric	Mask		MTU	Window	IRTT
eth0	00000000	0100000A	0003	0	0	0	00000000	0	0	0
flannel.1	004A010A	004A010A	0003	0	0	0	00FFFFFF	0	0	0
eth0	0000000A	00000000	0001	0	0	0	00FFFFFF	0	0	0
`;
  t.same([...gatewayed(table)], ["0.0.0.0/0", "10.1.74.0/24"]);
});
