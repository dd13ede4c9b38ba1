/** Members that find each other at a discovery service, and by an etcd cluster. */
import { readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "tap";
import { type Agent, startAgent } from "../../../../../src/agent/agent.ts";
import { asWorker } from "../../../../../src/agent/as-worker.ts";
import { parseConfig } from "../../../../../src/agent/config/config.ts";
import type { RunFlags } from "../../../../../src/agent/config/flags.ts";
import { utf8 } from "../../../../../src/base/bytes.ts";
import { hex } from "../../../../../src/base/ids.ts";
import { type Logger, silent } from "../../../../../src/base/ports.ts";
import { SystemRandom, systemClock } from "../../../../../src/host/clock.ts";
import { RemoteKv } from "../../../../../src/store/client/remote-kv.ts";
import { ServiceRegistry } from "../../../../../src/store/server/bootstrap/service-registry.ts";
import { memberIdOf } from "../../../../../src/store/server/identity.ts";
import { AuthUserAddRequest } from "../../../../../src/store/state/wire/admin-messages.ts";
import { startCluster, type TestAgent } from "../../../../support/agents.ts";
import { authority } from "../../../../support/certificates.ts";
import { startDiscoveryService } from "../../../../support/discovery-service.ts";
import { freePorts } from "../../../../support/ports.ts";
import { testDirectory } from "../../../../support/test-directory.ts";

test("the ids are those that etcd computes", async (t) => {
  const urls = ["http://127.0.0.1:34211", "http://127.0.0.1:34311"];
  t.equal(hex(memberIdOf(urls, "http://127.0.0.1:34001/v2/keys/discovery/tok")), "cb686e110f7760e3");
});

/** `fatal` fails the test that runs. */
function start(flags: RunFlags, logger: Logger = silent): Promise<Agent> {
  const fatal = (error: unknown): never => {
    throw error;
  };
  return startAgent(parseConfig(flags), { clock: systemClock, random: new SystemRandom(), logger, fatal });
}

async function flagsFor(directory: string, names: readonly string[], more: RunFlags): Promise<RunFlags[]> {
  const ports = await freePorts(2 * names.length);
  return names.map((name, at) => ({
    name,
    "data-dir": join(directory, name),
    "initial-advertise-peer-urls": `http://127.0.0.1:${ports[2 * at]}`,
    "listen-client-urls": `http://127.0.0.1:${ports[2 * at + 1]}`,
    units: "off",
    network: "off",
    ...more,
  }));
}

function put(url: string, value: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    request(url, { method: "PUT", headers }, (response) => response.resume().on("end", resolve))
      .on("error", reject)
      .end(`value=${value}`);
  });
}

const namesIn = async (agent: Agent): Promise<string[]> =>
  (await agent.kv.memberList({ linearizable: true })).members.map((member) => member.name).sort();

test("an answer without an end is refused", async (t) => {
  const endless = createServer((_request, response) => {
    const more = (): void => {
      while (!response.destroyed && response.write("x".repeat(65_536)));
    };
    response.on("drain", more);
    more();
  });
  await new Promise<void>((resolve) => endless.listen(0, "127.0.0.1", resolve));
  t.teardown(() => endless.close());
  const { port } = endless.address() as AddressInfo;
  await t.rejects(new ServiceRegistry(`http://127.0.0.1:${port}/t`).size(), /too large/);
});

test("discovery by a service", async (t) => {
  const service = await startDiscoveryService();
  t.teardown(() => service.close());
  const discovery = `${service.url}/t1`;
  const directory = testDirectory(t);
  const [a, b, late] = await flagsFor(directory, ["a", "b", "late"], { discovery });
  await t.rejects(start(a!), {
    code: "bootstrap.no-token",
    message: /write the number of members to .*_config\/size/,
  });

  await put(`${discovery}/_config/size`, "2");
  const agents = await Promise.all([start(a!), start(b!)]);
  await Promise.all(agents.map((agent) => agent.server!.published));
  t.same(await namesIn(agents[0]!), ["a", "b"]);

  const full = await start(late!).catch((error) => error);
  t.match(full, { code: "bootstrap.full", message: /is full/ });
  t.equal(
    await asWorker(parseConfig(late!), full, { logger: silent }),
    null,
    "it exits unless told otherwise",
  );
  const worker = await asWorker(parseConfig({ ...late!, "discovery-fallback": "proxy" }), full, {
    logger: silent,
  });
  const endpoints = [a!, b!].map((flags) => flags["listen-client-urls"]).sort();
  t.same(worker?.store.type === "servers" && [...worker.store.endpoints].sort(), endpoints);

  await Promise.all(agents.map((agent) => agent.close()));
  const again = await Promise.all([a!, b!].map((flags) => start(flags)));
  await again[0]!.server!.published;
  t.same(await namesIn(again[0]!), ["a", "b"], "a directory with data asks nobody");
  await Promise.all(again.map((agent) => agent.close()));
  await t.rejects(start({ ...a!, "data-dir": join(directory, "other") }), {
    code: "bootstrap.registered",
    message: /is already registered at .*, but its data is missing/,
  });
});

test("discovery by a cluster that runs", async (t) => {
  const old = await startCluster(1);
  t.teardown(() => old.close());
  const { kv } = old.agents[0]!.agent;
  await kv.put({ key: utf8.encode("/_etcd/registry/t2/_config/size"), value: utf8.encode("2") });
  const flags = await flagsFor(testDirectory(t), ["c", "d"], {
    "discovery-token": "t2",
    "discovery-endpoints": `http://${old.agents[0]!.endpoint}`,
  });
  const agents = await Promise.all(flags.map((each) => start(each)));
  await Promise.all(agents.map((agent) => agent.server!.published));
  t.same(await namesIn(agents[1]!), ["c", "d"]);
  await Promise.all(agents.map((agent) => agent.close()));
});

test("discovery by a cluster with TLS and auth", async (t) => {
  const own = authority(t);
  const server = own.issue("server", { hosts: ["127.0.0.1"] });
  const port = { "cert-file": server.cert, "key-file": server.key, "bcrypt-cost": "4" };
  const old = await startCluster(1, port, { client: "https" });
  t.teardown(() => old.close());
  const [{ agent, endpoint }] = old.agents as [TestAgent];
  await agent.kv.put({ key: utf8.encode("/_etcd/registry/t3/_config/size"), value: utf8.encode("1") });
  const remote = new RemoteKv(
    {
      endpoints: [`https://${endpoint}`],
      requestTimeoutMs: 60_000,
      tls: () => ({ ca: readFileSync(own.ca) }),
    },
    { clock: systemClock, logger: silent },
  );
  t.teardown(() => remote.close());
  await remote.call("UserAdd", AuthUserAddRequest.create({ name: "root", password: "secret" }));
  await remote.call("UserGrantRole", { user: "root", role: "root" });
  await remote.call("AuthEnable", {});
  const there = { "discovery-token": "t3", "discovery-endpoints": `https://${endpoint}` };
  const [flags] = await flagsFor(testDirectory(t), ["e"], { ...there, "discovery-cacert": own.ca });
  await t.rejects(start(flags!), { code: "bootstrap.refused" });
  await t.rejects(start({ ...flags, "discovery-user": "root:other" }), { code: "bootstrap.refused" });
  const found = await start({ ...flags, "discovery-user": "root:secret" });
  await found.server!.published;
  t.same(await namesIn(found), ["e"]);
  await found.close();
});
