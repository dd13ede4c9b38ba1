/** A worker's copies of the registry and of the network follow servers that are restored from an older snapshot. */
import { test } from "tap";
import { silent as logger } from "../../src/base/ports.ts";
import { systemClock as clock } from "../../src/host/clock.ts";
import { NetworkKeys } from "../../src/network/shell/keys.ts";
import { StoreView } from "../../src/network/shell/store-view.ts";
import { RemoteKv } from "../../src/store/client/remote-kv.ts";
import { freePorts, startCluster, testAgent } from "../support/agents.ts";
import { until } from "../support/until.ts";
import { call } from "../unit/cli/fake-terminal.ts";

for (const [what, token, laterWrites] of [
  ["the same cluster id and an earlier revision", "first", 0],
  ["another cluster id and a later revision", "second", 30],
] as const) {
  test(what, async (t) => {
    const cluster = await startCluster(1);
    t.teardown(() => cluster.close());
    const server = cluster.agents[0]!;
    const put = (key: string) => server.agent.kv.put({ key: Buffer.from(key), value: Buffer.from("{}") });
    const [port] = await freePorts(1);
    const url = `http://${server.endpoint}`;
    const file = `${server.dataDir}.db`;
    await call(["snapshot", "save", file, "--endpoint", url]);
    const restore = async (directory: string, token: string): Promise<void> => {
      await server.stop();
      const flags = [
        "--name=m1",
        `--initial-cluster=m1=${server.peerUrl}`,
        `--initial-cluster-token=${token}`,
      ];
      t.equal((await call(["snapshot", "restore", file, `--data-dir=${directory}`, ...flags])).code, 0);
    };
    const [first, second] = [`${server.dataDir}.1`, `${server.dataDir}.2`];
    await restore(second, token);
    await server.start({ "data-dir": second });
    await server.agent.ready;
    for (let i = 0; i < laterWrites; i++) await put("other");
    await restore(first, "first");
    await server.start({ "data-dir": first });
    await server.agent.ready;

    const kv = new RemoteKv({ endpoints: [url], requestTimeoutMs: 120_000 }, { clock, logger });
    const ended = new AbortController();
    const worker = testAgent("w", port!, {
      role: "worker",
      servers: url,
      "data-dir": `${server.dataDir}.w`,
      "listen-client-urls": `http://127.0.0.1:${port}`,
      units: "off",
      network: "off",
    });
    t.teardown(() => {
      ended.abort();
      kv.close();
      return worker.stop();
    });
    await worker.start();
    const network: { config?: string | null; isSetBack?: boolean } = {};
    const sink = {
      configured(text: string | null) {
        network.config = text;
      },
      setBack() {
        network.isSetBack = true;
      },
      leased() {},
      problem() {},
    };
    void new StoreView({ keys: new NetworkKeys("/net") }, { logger, sink }).follow(ended.signal, {
      kv,
      clock,
      logger,
    });
    const units = `http://${worker.endpoint}/fleet/v1/units`;
    const isListed = async (): Promise<boolean | null> => {
      const response = await fetch(units);
      const text = await response.text();
      return response.ok ? text.includes("lost.service") : null;
    };
    await until("both have listed", async () => network.config === null && (await isListed()) === false);
    for (let i = 0; i < 10; i++) await put("other");
    await put("/net/config");
    const options = [{ section: "Service", name: "ExecStart", value: "/bin/true" }];
    await fetch(`${units}/lost.service`, {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ desiredState: "inactive", options }),
    });
    await until("both have seen the writes", async () => network.config === "{}" && (await isListed()));

    await server.stop();
    await server.start({ "data-dir": second });
    await until("the unit is gone", async () => (await isListed()) === false);
    await until("the network is set back", () => network.isSetBack);
    t.equal(network.config, null);
  });
}
