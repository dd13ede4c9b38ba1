/** Wildcard addresses serve both IP families, and an endpoint without a host is this host. */
import { createServer } from "node:net";
import { networkInterfaces } from "node:os";
import { test } from "tap";
import { listenOn } from "../../src/base/listen.ts";
import { BuiltAgent, notBuilt } from "../support/built-agent.ts";
import { freePorts } from "../support/ports.ts";

const hasIpv6 = networkInterfaces().lo?.some(({ address }) => address === "::1");
const skip = notBuilt || (hasIpv6 ? false : "needs ::1 on the loopback interface");

test("every listener on 0.0.0.0 or an empty host serves IPv4 and IPv6", { skip }, async (t) => {
  const agent = await BuiltAgent.create();
  t.teardown(() => agent.close());
  const [client, peer] = [agent.endpoint, agent.peerUrl].map((address) => address.split(":").at(-1));
  const [metrics, both, gateway, proxy] = await freePorts(4);
  await agent.start({
    "listen-client-urls": `http://0.0.0.0:${client},http://0.0.0.0:${both},http://[::1]:${both}`,
    "advertise-client-urls": `http://${agent.endpoint}`,
    "listen-peer-urls": `http://:${peer}`,
    "listen-metrics-urls": `http://0.0.0.0:${metrics}`,
  });
  const urls = [
    `${client}/health`,
    `${both}/health`,
    `${peer}/version`,
    `${metrics}/health`,
    `${gateway}/health`,
    `${proxy}/health`,
  ].flatMap((rest) => [`http://127.0.0.1:${rest}`, `http://[::1]:${rest}`]);
  const { stdout } = await agent.shell(`
    etcd gateway start --endpoints=:${client} --listen-addr=:${gateway} >/dev/null 2>&1 & first=$!
    etcd grpc-proxy start --endpoints=:${client} --listen-addr=0.0.0.0:${proxy} >/dev/null 2>&1 & second=$!
    for url in ${urls.map((url) => `'${url}'`).join(" ")}; do
      curl -gsf --noproxy '*' --retry 6 --retry-connrefused -o /dev/null "$url" && echo "$url"
    done
    kill $first $second; wait`);
  t.same(stdout.trim().split("\n"), urls);

  const commands = [
    `etcdctl --endpoints=:${client} put k v`,
    `etcdctl --endpoints=http://:${client} endpoint health`,
    `ETCDCTL_API=2 etcdctl --endpoints=:${client} ls`,
    `agent get k --endpoint :${client}`,
    `agent member list --endpoint http://:${client}`,
  ];
  for (const command of commands)
    t.match(await agent.shell(`unset ETCDCTL_ENDPOINTS AGENT_ENDPOINT; ${command}`), { code: 0 }, command);
});

test("a kernel without IPv6 gets an IPv4 listener", async (t) => {
  for (const host of ["", "0.0.0.0", "::"]) {
    const server = createServer();
    const listen = server.listen.bind(server);
    server.listen = (options) => {
      if (options.host !== "::") return listen(options);
      process.nextTick(() => server.emit("error", Object.assign(new Error(), { code: "EAFNOSUPPORT" })));
      return server;
    };
    await listenOn(server, { host, port: 0 });
    t.match(server.address(), { address: "0.0.0.0" });
    server.close();
  }
});
