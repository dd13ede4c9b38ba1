/**
 * A write of the log fails, in a real process: the member ends at once, tells nobody that the write was done, exits with 1 (what
 * systemd then sees and, with Restart=, starts again) and says why; what it had acknowledged is there at the next start.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "tap";
import { freePorts } from "../../../../support/ports.ts";
import { testDirectory } from "../../../../support/test-directory.ts";
import { until } from "../../../../support/until.ts";

const main = fileURLToPath(new URL("../../../../../src/main.ts", import.meta.url));
const hook = fileURLToPath(new URL("../../../../support/fail-writes.ts", import.meta.url));

interface Running {
  readonly child: ChildProcess;
  readonly log: () => string;
  readonly exited: Promise<number | null>;
}

async function start(
  dataDir: string,
  [peer, client]: readonly number[],
  hooks: readonly string[],
): Promise<Running> {
  const words = [
    ["--name", "m"],
    ["--data-dir", dataDir],
    ["--initial-cluster", `m=http://127.0.0.1:${peer}`],
    ["--listen-client-urls", `http://127.0.0.1:${client}`],
    ["--units", "off"],
    ["--network", "off"],
  ].flat();
  const child = spawn(process.execPath, [...hooks, main, "run", ...words], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  let log = "";
  const exited = once(child, "exit").then(([code]) => code as number | null);
  await new Promise<void>((resolve, reject) => {
    child.stderr!.setEncoding("utf8").on("data", (text: string) => {
      log += text;
      if (log.includes("ready to serve client requests")) resolve();
    });
    void exited.then(() => reject(new Error(log)));
  });
  return { child, log: () => log, exited };
}

async function ask(
  port: number,
  path: string,
  body: object,
): Promise<{ status: number; text: string } | null> {
  try {
    const response = await fetch(`http://127.0.0.1:${port}/v3/kv/${path}`, {
      method: "POST",
      body: JSON.stringify(body),
    });
    return { status: response.status, text: await response.text() };
  } catch {
    return null;
  }
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");

test("a dead disk ends the process, and nothing acknowledged is lost", async (t) => {
  const dataDir = join(testDirectory(t), "data");
  const ports = await freePorts(2);
  const client = ports[1]!;
  const first = await start(dataDir, ports, ["--import", hook]);
  t.teardown(() => first.child.kill("SIGKILL"));
  t.equal((await ask(client, "put", { key: base64("kept"), value: base64("1") }))?.status, 200);
  first.child.kill("SIGUSR2");
  // Some puts may still come before the signal is taken.
  let acknowledged = 0;
  await until("a put fails", async () => {
    const answer = await ask(client, "put", { key: base64(`n${acknowledged}`), value: base64("2") });
    if (answer?.status !== 200) return true;
    acknowledged++;
    return false;
  });
  t.equal(await first.exited, 1);
  const last = first
    .log()
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line))
    .find(({ msg }) => msg === "fatal error; stopping the agent");
  t.match(
    JSON.stringify(last),
    /cannot write .*\.wal \(EIO\); the member is stopping\. Check the disk and restart the member/,
  );
  const second = await start(dataDir, ports, []);
  t.teardown(() => second.child.kill("SIGKILL"));
  const all = await ask(client, "range", { key: base64("a"), range_end: base64("z"), count_only: true });
  const count = Number(JSON.parse(all!.text).count);
  // The write that failed may be there, or not: nobody was told.
  t.ok(
    count === acknowledged + 1 || count === acknowledged + 2,
    `${count} keys, ${acknowledged + 1} acknowledged`,
  );
  second.child.kill("SIGTERM");
  t.equal(await second.exited, 0);
});
