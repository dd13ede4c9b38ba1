/** Socket activation with a real server: nobody runs until somebody comes, and the next one who comes is served too. */
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { createConnection } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "tap";
import type { EmbeddedDriver } from "../../../../../src/units/supervisor/host/driver.ts";
import { freePort } from "../../../../support/ports.ts";
import { until } from "../../../../support/until.ts";
import { TestHost } from "./test-host.ts";

/** Says how it was started to each who connects, at the socket that is asked for by descriptor, and ends after the first. */
const server = `
const { LISTEN_PID, LISTEN_FDS, LISTEN_FDNAMES } = process.env;
const word = [Number(LISTEN_PID) === process.pid, LISTEN_FDS, LISTEN_FDNAMES].join(" ");
for (const fd of [3, 4])
  require("node:net").createServer((socket) => socket.end(word + " " + fd, () => process.exit())).listen({ fd });
`;

function reaches(driver: EmbeddedDriver, unit: string, sub: string): Promise<boolean> {
  return until(`${unit} is ${sub}`, () => driver.supervisor.stateOf(unit).sub === sub);
}

test("a service that is started by who comes", async (t) => {
  const host = await TestHost.open(t);
  let { driver } = await host.probe();
  t.teardown(() => driver.close());
  const [script, path, port] = [
    join(host.directory, "server.cjs"),
    join(host.directory, "made/web.sock"),
    await freePort(),
  ];
  await writeFile(script, server);
  const socket = `[Socket]\nListenStream=${path}\nListenStream=127.0.0.1:${port}\nFileDescriptorName=web\nRemoveOnStop=yes\n`;
  await driver.load("web.socket", socket, false);
  await driver.load("web.service", `[Service]\nExecStart=${process.execPath} ${script}\n`, false);
  await driver.start("web.socket", 1);
  await reaches(driver, "web.socket", "listening");
  t.equal(driver.supervisor.stateOf("web.service").active, "inactive");
  t.equal(await text(createConnection(path)), "true 2 web:web 3");
  await reaches(driver, "web.socket", "listening");
  t.equal(await text(createConnection(port, "127.0.0.1")), "true 2 web:web 4");
  await reaches(driver, "web.socket", "listening");
  await driver.close();
  driver = (await host.probe()).driver;
  await reaches(driver, "web.socket", "listening");
  t.equal(await text(createConnection(path)), "true 2 web:web 3", "under the next agent");
  await driver.stop("web.socket");
  t.notOk(existsSync(path));
});

test("a service that serves nobody is not started for ever", async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  const path = join(host.directory, "a.sock");
  await driver.load(
    "a.socket",
    `[Socket]\nListenStream=${path}\nTriggerLimitBurst=3\nTriggerLimitIntervalSec=20\n`,
    false,
  );
  await driver.load("a.service", "[Service]\nType=oneshot\nExecStart=/bin/true\n", false);
  await driver.start("a.socket", 1);
  await reaches(driver, "a.socket", "listening");
  const client = createConnection(path).on("error", () => {});
  await reaches(driver, "a.socket", "failed");
  client.destroy();
  await driver.load("taken.socket", "[Socket]\nListenStream=/proc/no\n", false);
  await driver.start("taken.socket", 1);
  await reaches(driver, "taken.socket", "failed");
});
