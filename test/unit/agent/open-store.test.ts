/** Real agents reject a start while any of them is open. None of them runs units. */
import { test } from "tap";
import { silent } from "../../../src/base/ports.ts";
import { systemClock } from "../../../src/host/clock.ts";
import { RemoteKv } from "../../../src/store/client/remote-kv.ts";
import { freePorts, startCluster, type TestAgent, testAgent } from "../../support/agents.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { until } from "../../support/until.ts";

const options = [{ section: "Service", name: "ExecStart", value: "/bin/true" }];
const root = { authorization: `Basic ${btoa("root:secret")}` };

async function call({ endpoint }: TestAgent, method: string, path: string, body: object, more = {}) {
  const headers = { "content-type": "application/json", ...more };
  const response = await fetch(`http://${endpoint}${path}`, { method, headers, body: JSON.stringify(body) });
  return `${response.status} ${await response.text()}`;
}

const put = (agent: TestAgent, desiredState: string, headers = {}) =>
  call(agent, "PUT", "/fleet/v1/units/a.service", { desiredState, options }, headers);

async function reopen(agent: TestAgent, flags = {}) {
  await agent.stop();
  const everywhere = `http://${agent.endpoint.replace("127.0.0.1", "0.0.0.0")}`;
  await agent.start({
    "listen-client-urls": everywhere,
    "advertise-client-urls": `http://${agent.endpoint}`,
    ...flags,
  });
  await agent.agent.ready;
}

async function startWorker(t, server: TestAgent) {
  const [port] = await freePorts(1);
  const worker = testAgent("w1", port, {
    name: "w1",
    role: "worker",
    units: "off",
    network: "off",
    servers: `http://${server.endpoint}`,
    "listen-client-urls": `http://127.0.0.1:${port}`,
    "data-dir": testDirectory(t),
  });
  await worker.start();
  return worker;
}

test("one open member stops the others and the workers", async (t) => {
  const cluster = await startCluster(2);
  const [closed, open] = cluster.agents;
  await reopen(open, { "allow-unauthenticated-units": "true" });
  const worker = await startWorker(t, closed);
  t.teardown(() => worker.stop().then(cluster.close));
  const refusal = /^409 .*0\.0\.0\.0:\d+ \(m2, client port\).*--allow-unauthenticated-units/;
  for (const agent of [closed, worker]) {
    t.match(await put(agent, "launched"), refusal, agent.name);
    t.match(await call(agent, "POST", "/argosy/v1/deploys", {}), refusal, agent.name);
  }
  t.match(await put(closed, "inactive"), /^201/, "a unit can be submitted");
  t.match(await put(open, "launched"), /^204/, "the flag accepts it");
  t.match(
    await call(closed, "PUT", "/fleet/v1/units/a.service", { desiredState: "loaded" }),
    /^204/,
    "a stop",
  );
});

test("an open worker stops its server", async (t) => {
  const cluster = await startCluster(1);
  const [server] = cluster.agents;
  const worker = await startWorker(t, server);
  t.teardown(() => worker.stop().then(cluster.close));
  await reopen(worker);
  await t.resolves(until(async () => /^409 .*w1/.test(await put(server, "launched"))));
});

test("authentication closes the client port, unless there is a guest", async (t) => {
  const cluster = await startCluster(1);
  const [server] = cluster.agents;
  await reopen(server);
  const kv = new RemoteKv(
    { endpoints: [`http://${server.endpoint}`], requestTimeoutMs: 7000 },
    { clock: systemClock, logger: silent },
  );
  t.teardown(() => {
    kv.close();
    return cluster.close();
  });
  t.match(await put(server, "launched"), /^409/);
  await call(server, "PUT", "/v2/auth/users/root", { user: "root", password: "secret" });
  await kv.call("AuthEnable", {});
  t.match(await put(server, "launched", root), /^201/);

  await call(server, "DELETE", "/v2/auth/enable", {}, root);
  t.match(await call(server, "PUT", "/v2/auth/enable", {}), /^200/);
  t.match(await put(server, "launched", root), /^409 .*can write the store/);
});
