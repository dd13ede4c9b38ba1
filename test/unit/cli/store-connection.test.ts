/** etcdctl's variables in `agent member` and `agent snapshot save`. */
import { join } from "node:path";
import { test } from "tap";
import { Arguments } from "../../../src/cli/command.ts";
import { endpointOf } from "../../../src/cli/common-options.ts";
import { withEtcdctlVariables } from "../../../src/cli/store-connection.ts";
import { startCluster } from "../../support/agents.ts";
import { call } from "./fake-terminal.ts";

test("variables fill in what flags leave open", async (t) => {
  const environment = {
    ETCDCTL_ENDPOINTS: "a:1,http://b:1",
    ETCDCTL_CERT: "c.pem",
    ETCDCTL_KEY: "c.key",
    ETCDCTL_USER: "ann",
    ETCDCTL_PASSWORD: "pw",
  };
  const read = (flags: Record<string, string>) => {
    const given = withEtcdctlVariables(new Arguments(flags), { environment });
    return ["endpoint", "user", "cert", "key"].map((flag) => given.maybe(flag));
  };
  t.same(read({}), ["https://a:1,http://b:1", "ann:pw", "c.pem", "c.key"]);
  t.same(read({ endpoint: "http://c:1", user: "bob" }), ["http://c:1", "bob", "c.pem", "c.key"]);
  t.equal(
    withEtcdctlVariables(new Arguments({}), { environment: {} }).text("endpoint"),
    "http://127.0.0.1:2379",
  );
});

test("the commands reach the cluster of ETCDCTL_ENDPOINTS", async (t) => {
  const cluster = await startCluster(1);
  t.teardown(() => cluster.close());
  const { endpoint, peerUrl, dataDir } = cluster.agents[0]!;
  const environment = { ETCDCTL_ENDPOINTS: endpoint };
  t.match((await call("member list", environment)).out, peerUrl);
  t.equal((await call(["snapshot", "save", join(dataDir, "saved.db")], environment)).code, 0);
});

test("the default endpoint uses TLS if a TLS flag is given", async (t) => {
  const cases: [Record<string, string>, string][] = [
    [{}, "http://127.0.0.1:2379"],
    [{ cacert: "ca.pem" }, "https://127.0.0.1:2379"],
    [{ cacert: "ca.pem", endpoint: "http://127.0.0.1:2379" }, "http://127.0.0.1:2379"],
  ];
  for (const [flags, expected] of cases) {
    t.equal(endpointOf(new Arguments(flags)), expected);
    t.equal(withEtcdctlVariables(new Arguments(flags), { environment: {} }).text("endpoint"), expected);
  }
});
