/** Published ports and masquerading on the real kernel: who reaches a container through its host, and what is left when it goes. */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { test } from "tap";
import { until } from "../../../../support/until.ts";
import { CniHost, whyNoHost } from "./cni-host.ts";

const missing = ["/usr/sbin/nft", "/usr/bin/ss", "/usr/sbin/sysctl"].find((path) => !existsSync(path));
const skip = whyNoHost() || (missing ? `needs ${missing}` : false);
const subnetEnv =
  "FLANNEL_NETWORK=10.5.0.0/16\nFLANNEL_SUBNET=10.5.34.1/24\nFLANNEL_IPV6_NETWORK=fd00:5::/48\n" +
  "FLANNEL_IPV6_SUBNET=fd00:5:0:34::1/64\nFLANNEL_MTU=1400\nFLANNEL_IPMASQ=false\n";

let host: CniHost;

test("a host for containers", { skip }, async () => {
  host = new CniHost(subnetEnv);
  await host.startAgent();
});

/** Says who asks, in a container. Takes both families. */
const echo = `require("node:net").createServer((socket) => socket.end(socket.remoteAddress.replace("::ffff:", ""))).listen(80, "::")`;

/** The address that the server saw, or what went wrong. Where silence is expected, `patienceMs` is what it takes. */
function ask(from: string, address: string, port: number, patienceMs = 60_000): string {
  const client = `require("node:net").connect({host: "${address}", port: ${port}, timeout: ${patienceMs}})
    .on("timeout", () => process.exit(1)).on("error", (error) => console.log(error.code)).on("data", (text) => console.log(String(text)))`;
  try {
    return host.inside(from, process.execPath, "-e", client).trim();
  } catch {
    return "silence";
  }
}

test("a published port", { skip }, async (t) => {
  const [server, client, outside] = [
    host.container("server"),
    host.container("client"),
    host.container("outside"),
  ];
  // Somebody beyond the overlay.
  host.run("ip", "link", "add", "wan", "type", "veth", "peer", "name", "wan", "netns", outside);
  host.run("ip", "address", "add", "192.0.2.1/24", "dev", "wan");
  host.run("ip", "link", "set", "wan", "up");
  host.inside(outside, "ip", "address", "add", "192.0.2.9/24", "dev", "wan");
  host.inside(outside, "ip", "link", "set", "wan", "up");

  const portMappings = [
    { hostPort: 8080, containerPort: 80, protocol: "tcp" },
    { hostPort: 8081, containerPort: 80, protocol: "tcp", hostIP: "192.0.2.1" },
    { hostPort: 8082, containerPort: 80, protocol: "tcp", hostIP: "127.0.0.1" },
  ];
  const { result } = await host.call("ADD", server, { config: { runtimeConfig: { portMappings } } });
  const own = result.ips[0].address.split("/")[0];
  await host.call("ADD", client);
  const program: ChildProcess = spawn("ip", ["netns", "exec", server, process.execPath, "-e", echo]);
  t.teardown(() => program.kill());
  await until("the server listens", () => host.inside(server, "ss", "-Htln").includes(":80 "));

  t.equal(ask(outside, "192.0.2.1", 8080), "192.0.2.9", "the world, with its own address");
  t.equal(ask(host.name, "127.0.0.1", 8080), "10.5.34.1", "the host by its loopback");
  t.equal(
    ask(host.name, "::1", 8080),
    "ECONNREFUSED",
    "which is 127.0.0.1 alone, and a client hears that at once",
  );
  t.equal(ask(host.name, "192.0.2.1", 8080), "192.0.2.1", "the host by an address");
  t.equal(ask(client, "192.0.2.1", 8080), "10.5.34.1", "a neighbour on the bridge");
  t.equal(ask(server, "192.0.2.1", 8080), "10.5.34.1", "the container itself");
  t.equal(ask(client, "fd00:5:0:34::1", 8080), "fd00:5:0:34::1", "by IPv6, too");
  t.equal(ask(outside, "192.0.2.1", 8081), "192.0.2.9", "a port of one address there");
  t.equal(ask(client, "10.5.34.1", 8081), "ECONNREFUSED", "and nowhere else");
  t.equal(ask(client, own, 80), "10.5.34.3", "containers see each other's addresses");

  await t.test("is back after somebody has flushed the firewall", async () => {
    host.run("nft", "flush", "ruleset");
    await until("the port answers", () => ask(outside, "192.0.2.1", 8080, 1000) === "192.0.2.9");
  });

  await t.test("and is known to an agent that comes later", async () => {
    await host.stopAgent();
    host.run("nft", "flush", "ruleset");
    await host.startAgent();
    await until("the port answers", () => ask(outside, "192.0.2.1", 8080, 1000) === "192.0.2.9");
  });

  await t.test("containers talk to the world as their host, and are not let near its loopback", async (t) => {
    const listener = spawn("ip", ["netns", "exec", outside, process.execPath, "-e", echo]);
    t.teardown(() => listener.kill());
    await until("the outside listens", () => host.inside(outside, "ss", "-Htln").includes(":80 "));
    t.equal(ask(client, "192.0.2.9", 80), "192.0.2.1");
    // A container may send to any address; the host routes its own 127.0.0.1 for the sake of published ports.
    const local = spawn("ip", [
      "netns",
      "exec",
      host.name,
      process.execPath,
      "-e",
      echo.replace('"::"', '"127.0.0.1"'),
    ]);
    t.teardown(() => local.kill());
    await until("the host listens", () => ask(host.name, "127.0.0.1", 80) === "127.0.0.1");
    host.inside(client, "sysctl", "-q", "net.ipv4.conf.all.route_localnet=1");
    host.inside(client, "ip", "address", "del", "127.0.0.1/8", "dev", "lo");
    host.inside(client, "ip", "route", "add", "127.0.0.0/8", "via", "10.5.34.1", "src", "10.5.34.3");
    t.equal(ask(client, "127.0.0.1", 80, 1000), "silence");
    // So may a neighbour of the host, for a port that is published to the host alone.
    t.equal(ask(host.name, "127.0.0.1", 8082), "10.5.34.1");
    host.inside(outside, "sysctl", "-q", "net.ipv4.conf.all.route_localnet=1");
    host.inside(outside, "ip", "route", "add", "127.0.0.0/8", "via", "192.0.2.1", "src", "192.0.2.9");
    t.equal(ask(outside, "127.0.0.1", 8082, 1000), "silence");
  });

  for (const name of [server, client]) await host.call("DEL", name);
  t.equal(ask(outside, "192.0.2.1", 8080), "ECONNREFUSED");
  t.notMatch(host.run("nft", "list", "ruleset"), "argosy-cni");
  const local = host.run("sysctl", "-n", "net.ipv4.conf.cni0.route_localnet");
  t.equal(local.trim(), "0", "without the guard nobody on the bridge gets at 127.0.0.1");
});

test("a client of UDP that never falls silent reaches the next container", { skip }, async (t) => {
  const talk = `
    const socket = require("node:dgram").createSocket("udp4");
    socket.on("message", (text) => console.log(String(text)));
    socket.on("error", () => {});
    setInterval(() => socket.send("x", 5353, "10.5.34.1"), 10);`;
  const answer = (word: string): string => `
    const socket = require("node:dgram").createSocket("udp4");
    socket.on("message", (_, { port, address }) => socket.send("${word}", port, address)).bind(53);`;
  const talker = host.container("talker");
  await host.call("ADD", talker);
  const client = spawn("ip", ["netns", "exec", talker, process.execPath, "-e", talk]);
  t.teardown(() => client.kill());
  let last = "";
  client.stdout.setEncoding("utf8").on("data", (text: string) => {
    last = text.trim().split("\n").at(-1)!;
  });
  const config = {
    runtimeConfig: { portMappings: [{ hostPort: 5353, containerPort: 53, protocol: "udp" }] },
  };
  for (const word of ["first", "second"]) {
    const name = host.container(word);
    t.equal((await host.call("ADD", name, { config })).status, 0);
    const server = spawn("ip", ["netns", "exec", name, process.execPath, "-e", answer(word)]);
    await until(`the ${word} is heard`, () => last === word);
    server.kill();
    t.equal((await host.call("DEL", name)).status, 0);
  }
  await host.call("DEL", talker);
});

test("the host goes", { skip }, () => host.close());
