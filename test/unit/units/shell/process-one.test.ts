/** The agent as process 1 of a container: it runs units, reaps orphans, and stops its units before it ends. */
import { spawn, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import tap, { test } from "tap";
import { freePorts } from "../../../support/ports.ts";
import { program } from "../../../support/program.ts";
import { until } from "../../../support/until.ts";

tap.setTimeout(600_000);

const container = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"];
const possible =
  process.getuid?.() === 0 && spawnSync(container[0]!, [...container.slice(1), "true"]).status === 0;

test("process 1", { skip: possible ? false : "needs root and namespaces" }, async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "argosy-one-"));
  t.teardown(() => rm(directory, { recursive: true, force: true }));
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`) as [string, string];
  const flags = ["--data-dir", directory, "--listen-client-urls", client, "--listen-peer-urls", peer];
  const off = ["--network", "off", "--fleet-socket", "off", "--unit-driver", "embedded"];
  const [file, ...words] = [...container, ...program, "run", ...flags, ...off];
  const outside = spawn(file!, words, { stdio: "ignore" });
  t.teardown(() => outside.kill("SIGKILL"));
  const ended = new Promise((resolve) => outside.on("exit", resolve));

  const script = `trap "echo asked >${directory}/said; exit 0" TERM; echo >${directory}/ready; (sleep 0.1 &) ; while :; do sleep 0.1; done`;
  const options = [{ section: "Service", name: "ExecStart", value: `/bin/sh -c '${script}'` }];
  const url = `${client}/fleet/v1/units/one.service`;
  const put = { method: "PUT", body: JSON.stringify({ options, desiredState: "launched" }) };
  const headers = { "content-type": "application/json" };
  await until("it takes a unit", () => answer(url, { ...put, headers }));
  await until("it runs", async () => (await answer(`${client}/fleet/v1/state`))?.includes('"running"'));
  await until("it listens to signals", () => existsSync(join(directory, "ready")));

  const pid = (await readFile(`/proc/${outside.pid}/task/${outside.pid}/children`, "utf8")).trim();
  const enter = ["nsenter", "-t", pid, "-p", "-m"];
  // It loses its parent, and process 1 gets it.
  spawnSync(enter[0]!, [...enter.slice(1), "sh", "-c", "(sleep 0.1 &)"]);
  const zombies = (): string =>
    spawnSync(enter[0]!, [...enter.slice(1), "sh", "-c", "cat /proc/[0-9]*/stat"]).stdout.toString();
  await until("orphans are reaped", () => !/\) Z 1 /.test(zombies()));

  process.kill(Number(pid), "SIGTERM");
  t.equal(await ended, 0);
  t.equal(
    await readFile(join(directory, "said"), "utf8"),
    "asked\n",
    "units are stopped, not killed with it",
  );
});

async function answer(url: string, request?: RequestInit): Promise<string | null> {
  const response = await fetch(url, request).catch(() => null);
  return response?.ok ? response.text() : null;
}
