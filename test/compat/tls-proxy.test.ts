/** TLS before and behind the proxies: Debian's etcdctl and curl through them to agents with certificates of the test's own. */
import { test } from "tap";
import { hostPort, parseProxy } from "../../src/agent/config/proxy.ts";
import { openProxy } from "../../src/agent/open-proxy.ts";
import { silent } from "../../src/base/ports.ts";
import { TcpGateway } from "../../src/host/gateway/tcp-gateway.ts";
import { freePorts, type TestAgent } from "../support/agents.ts";
import { authority, type Issued, loopback } from "../support/certificates.ts";
import { systemClock } from "./clock.ts";
import { etcdctl } from "./etcdctl.ts";
import { clientPort, curl, needsCurl, needsEtcdctl, shows, start } from "./tls-support.ts";

test("grpc-proxy: certificates on both sides", { skip: needsEtcdctl || needsCurl }, async (t) => {
  const [inside, outside] = [authority(t, "inside"), authority(t, "outside")];
  const server = clientPort(inside.issue("server", { hosts: loopback }));
  const flags = { ...server, "trusted-ca-file": inside.ca, "client-cert-auth": "true" };
  const [agent] = (await start(t, 1, flags)).agents as [TestAgent];
  const front = outside.issue("proxy", { hosts: loopback });
  const proxy = async (ca: string, own: Issued): Promise<string> => {
    const [port] = await freePorts(1);
    const words = {
      endpoints: agent.endpoint,
      "listen-addr": `127.0.0.1:${port}`,
      "advertise-client-url": "",
      ...{ cacert: ca, cert: own.cert, key: own.key },
      ...{ "cert-file": front.cert, "key-file": front.key, "trusted-ca-file": outside.ca },
    };
    const opened = await openProxy(parseProxy(words, null), { clock: systemClock, logger: silent });
    t.teardown(() => opened.close());
    return `https://127.0.0.1:${port}`;
  };
  const endpoint = await proxy(inside.ca, inside.issue("caller"));
  const client = outside.issue("client");
  const say = async (who: readonly string[], at: string, ...words: string[]): Promise<string> => {
    const { stdout, stderr } = await etcdctl(at, [...who, "--command-timeout=2s", ...words]);
    return (stdout || stderr).trim();
  };
  t.equal(await say(shows(outside, client), endpoint, "put", "a", "1"), "OK");
  t.equal(await say(shows(outside, client), endpoint, "get", "a"), "a\n1");
  const asClient = ["--cacert", outside.ca, "--cert", client.cert, "--key", client.key];
  t.match(await curl(...asClient, `${endpoint}/health`), /"health":"true"/);
  t.match(
    await say(shows(outside), endpoint, "get", "a"),
    /deadline exceeded/,
    "a client needs a certificate",
  );
  t.match(await say(shows(inside, client), endpoint, "get", "a"), /deadline exceeded/, "and knows the proxy");
  const stranger = await proxy(inside.ca, client);
  t.notMatch(await say(shows(outside, client), stranger, "get", "a"), /^a/, "a proxy needs one, too");
});

test("gateway: TLS passes through", { skip: needsEtcdctl }, async (t) => {
  const own = authority(t);
  const flags = clientPort(own.issue("server", { hosts: loopback }));
  const [agent] = (await start(t, 1, flags)).agents as [TestAgent];
  const gateway = new TcpGateway(
    {
      listen: { host: "127.0.0.1", port: 0 },
      endpoints: [hostPort("endpoints", agent.endpoint)],
      retryDelayMs: 60_000,
      connectionsMax: 10,
    },
    { clock: systemClock, logger: silent },
  );
  const { port } = await gateway.listen();
  t.teardown(() => gateway.close());
  const { stdout } = await etcdctl(`https://127.0.0.1:${port}`, [...shows(own), "put", "a", "1"]);
  t.equal(stdout.trim(), "OK", "the certificate that the client sees is the server's");
});
