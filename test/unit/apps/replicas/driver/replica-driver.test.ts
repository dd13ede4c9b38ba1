import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { test } from "tap";
import {
  checkHealth,
  checkPort,
  checkRoutePorts,
} from "../../../../../src/apps/replicas/driver/host/checks.ts";
import { ReplicaDriver } from "../../../../../src/apps/replicas/driver/host/replica-driver.ts";
import { settingsOptions } from "../../../../../src/apps/spec/model/replica-unit.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock as clock } from "../../../../../src/host/clock.ts";
import { serializeUnitFile } from "../../../../../src/units/core/unit-file.ts";
import { logLines } from "../../../../../src/units/supervisor/host/log-frame.ts";
import { testDirectory } from "../../../../support/test-directory.ts";
import { until } from "../../../../support/until.ts";
import { container, exited, Manager, running, settings } from "./sample.ts";

const name = "web@1.service";
const textOf = (changes: object) =>
  serializeUnitFile([
    { section: "Service", name: "ExecStart", value: "/bin/web" },
    ...settingsOptions({ ...settings, ...changes }),
  ]);

/** Returns a function that replaces the host's agent with a new one. */
function hostOf(t, modules: object = {}, kind = "systemd") {
  const dataDir = testDirectory(t);
  let driver: ReplicaDriver | undefined;
  t.teardown(() => driver?.close());
  return async (inner: Manager) => {
    await driver?.close();
    const options = { dataDir, runDirectory: `${dataDir}/run`, driver: kind };
    driver = new ReplicaDriver(options, {
      inner,
      clock,
      logger: silent,
      overlay: Promise.resolve(null),
      ...modules,
    });
    const agent = { driver, dataDir, found: await driver.inventory(), state: undefined };
    driver.listen(({ state }) => {
      agent.state = state;
    });
    return agent;
  };
}

test("a new agent adopts a replica with the registry's text, and leaves plain units alone", async (t) => {
  const [restart, manager] = [hostOf(t), new Manager()];
  const { driver } = await restart(manager);
  await driver.load("plain.service", "[Service]\n", false);
  await driver.load(name, textOf({}), false);
  await driver.start(name, 7);
  await until("the replica starts", () => manager.starts === 1);
  t.match((await restart(manager)).found, [
    { name: "plain.service", text: /^\[Service\]\n$/, state: { health: undefined } },
    { name, text: textOf({}), launched: true, order: 7, state: { ...running, health: "starting" } },
  ]);
  t.equal(manager.starts, 1);

  const rebooted = await restart(new Manager());
  t.match(rebooted.found, [{ name, launched: false, state: { load: "not-found" } }]);
  await rebooted.driver.unload(name);
  t.same((await restart(new Manager())).found, []);
});

test("a job starts at most once per order", async (t) => {
  const [restart, manager] = [hostOf(t), new Manager()];
  const startJob = async (order: number) => {
    manager.units.clear();
    const agent = await restart(manager);
    await agent.driver.load(name, textOf({ mode: "job" }), false);
    await agent.driver.start(name, order);
    return agent;
  };
  await startJob(1);
  await until("the job starts", () => manager.starts === 1);
  const rebooted = await startJob(1);
  t.match(rebooted.state, { health: "failed", problem: /interrupted/ });
  await rebooted.driver.unload(name);

  const second = await startJob(2);
  await until("the next order starts", () => second.state?.sub === "running");
  await second.driver.close();
  manager.set(name, { state: exited });
  const adopting = await restart(manager);
  t.match(adopting.found[0].state, { health: "succeeded", exitStatus: 0 }, "it finished while no agent ran");
  await adopting.driver.unload(name);
  t.match((await startJob(2)).state, { health: "succeeded" });
  t.equal(manager.starts, 2);

  const last = await restart(manager);
  await last.driver.unload(name);
  await last.driver.load(name, textOf({ mode: "job" }), false);
  t.match((await restart(manager)).found, [{ launched: false }], "a new unit does not inherit the result");
});

test("a replica waits for its secrets, and the fence cancels the launch", async (t) => {
  const secrets = Promise.withResolvers();
  const replies = [() => Promise.reject(new Error("no leader")), () => secrets.promise];
  const manager = new Manager();
  const agent = await hostOf(t, { fetchSecrets: () => replies.shift()() })(manager);
  await agent.driver.load(name, textOf({ secrets: [{ name: "db", target: "db", version: 1 }] }), true);
  await agent.driver.start(name, 1);
  await until("the fetch is retried", () => replies.length === 0);
  t.match(agent.state, {
    active: "activating",
    health: "starting",
    problem: "failed to fetch secrets: no leader",
  });
  manager.emit({ type: "fenced" });
  secrets.resolve(new Map([["db", Buffer.from("x")]]));
  t.match(await agent.driver.inventory(), [{ launched: false, state: { health: undefined } }]);
  t.equal(manager.starts, 0);
});

test("port checks", async (t) => {
  const server = createServer(({ url }, response) => {
    if (url !== "/hang") response.writeHead(url === "/a%20b" ? 302 : 503).end();
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address();
  const check = (path: string | null, timeoutMs = 10_000) =>
    checkPort("127.0.0.1", port, path, timeoutMs).then((failure) => failure?.problem ?? null);
  t.same(await Promise.all([check(null), check("/a b"), check("/"), check("/hang", 50)]), [
    null,
    null,
    "the request returned 503",
    "timed out after 0.05 s",
  ]);
  const routed = { settings: { routePorts: [port, 1] } };
  t.match(await checkRoutePorts(routed, "127.0.0.1", "all"), { problem: /^port 1 of its route/ });
  t.equal(await checkRoutePorts(routed, "127.0.0.1", "one"), null);
  await new Promise((resolve) => server.close(resolve));
  t.equal(await check(null), `connection refused on port ${port}`);
});

test("the output of other programs goes to the replica's log, and is not reported", async (t) => {
  const command = ["sh", "-c", "echo PRIVATE; echo more >&2; exit 1"];
  const health = {
    probe: { type: "exec", command },
    intervalMs: 100,
    timeoutMs: 60_000,
    retries: 3,
    startPeriodMs: 0,
  };
  const cases = [
    ["exec health check failed: exited with status 1", "PRIVATE more", {}],
    [
      "the service manager refused to start the unit",
      "PRIVATE",
      { start: () => Promise.reject(new Error("PRIVATE")) },
    ],
    ["failed to prepare the replica", "PRIVATE", { stop: () => Promise.reject(new Error("PRIVATE")) }],
  ];
  for (const [problem, output, faults] of cases)
    await t.test(problem, async (t) => {
      const agent = await hostOf(t, {}, "embedded")(Object.assign(new Manager(), faults));
      mkdirSync(`${agent.dataDir}/unit-logs`);
      await agent.driver.load(name, textOf({ health }), false);
      await agent.driver.start(name, 1);
      t.equal(
        await until("there is a problem", () => agent.state?.problem),
        `${problem}; see agent logs web@1`,
      );
      t.equal(logLines(readFileSync(`${agent.dataDir}/unit-logs/${name}`))[0].text, `${problem}: ${output}`);
      await agent.driver.close();
    });
});

test("a unit that cannot be installed is reported until it can", async (t) => {
  const manager = new Manager();
  const { load } = manager;
  const agent = await hostOf(t, {}, "embedded")(manager);
  manager.load = () => Promise.reject(new Error("ENOSPC: no space left on device, write"));
  for (const restarts of [0, 1]) {
    await t.rejects(agent.driver.load(name, textOf({}), false));
    t.match(agent.state, { health: "unhealthy", cannotStart: true, restarts, problem: /the disk is full/ });
  }
  manager.load = load;
  await agent.driver.load(name, textOf({}), false);
  t.equal(agent.state.problem, undefined);
});

test("an out-of-memory kill is told from another SIGKILL", async (t) => {
  for (const [kills, result, problem] of [
    [0, undefined, /status 137 \(killed by SIGKILL\)/],
    [1, undefined, /out of memory.*32 MiB; raise Memory=/],
    [0, "oom-kill", /out of memory/],
  ])
    await t.test(`${kills} ${result}`, async (t) => {
      const manager = new Manager();
      const agent = await hostOf(t)(manager);
      await agent.driver.load(name, textOf({ memoryBytes: 2 ** 25 }), false);
      await agent.driver.start(name, 1);
      await until("it is healthy", () => /healthy|stable/.test(agent.state?.health));
      mkdirSync(`${agent.dataDir}/run/${name}`, { recursive: true });
      writeFileSync(`${agent.dataDir}/run/${name}/memory.events`, `oom 1\noom_kill ${kills}\n`);
      manager.set(name, {
        state: { ...running, active: "activating", sub: "auto-restart", exitStatus: 137, result },
      });
      t.match(agent.state.problem, problem);
    });
});

test("a failed check says if it is the image's", async (t) => {
  const health = { probe: { type: "exec", command: ["ready"] }, timeoutMs: 1000 };
  const unit = { name, settings: { ...settings, container }, files: { containerPid: testDirectory(t) } };
  const commands = { run: async () => ({ status: 1, output: "", errors: "" }) };
  t.match(await checkHealth(unit, health, null, { commands }), {
    problem: "the image's HEALTHCHECK failed: exited with status 1",
  });
});
