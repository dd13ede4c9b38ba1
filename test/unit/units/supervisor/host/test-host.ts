/** A place for the embedded supervisor that is the test's own: files, control groups, and nothing of them left behind. */
import { mkdtemp, readdir, readFile, rm, rmdir, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import type { Test } from "tap";
import { type Clock, silent } from "../../../../../src/base/ports.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { openControlGroups } from "../../../../../src/host/processes/control-group-tree.ts";
import type { EmbeddedDriver } from "../../../../../src/units/supervisor/host/driver.ts";
import { type EmbeddedOptions, probeEmbedded } from "../../../../../src/units/supervisor/host/probe.ts";
import { until } from "../../../../support/until.ts";

export class TestHost {
  readonly directory: string;
  readonly machineId = "0123456789abcdef0123456789abcdef";
  readonly #options: EmbeddedOptions;

  private constructor(directory: string, groups: boolean) {
    this.directory = directory;
    this.#options = {
      directories: [join(directory, "run")],
      logDirectory: join(directory, "log"),
      timerDirectory: join(directory, "timers"),
      // No group can have a name this long.
      groupName: groups ? basename(directory) : "x".repeat(300),
      fenceGraceMs: 1500,
      machineId: this.machineId,
    };
  }

  /** With `groups` false it is a host that lets nobody make control groups. */
  static async open(t: Test, { groups = true } = {}): Promise<TestHost> {
    const host = new TestHost(await mkdtemp(join(tmpdir(), "argosy-supervisor-")), groups);
    // The driver keeps no process awake.
    const alive = setInterval(() => {}, 1000);
    t.teardown(async () => {
      clearInterval(alive);
      await host.#clean();
    });
    return host;
  }

  /** As a fresh agent would open it. */
  async probe(clock: Clock = systemClock): Promise<{ driver: EmbeddedDriver }> {
    const probe = await probeEmbedded(this.#options, { clock, logger: silent });
    if (!probe.driver) throw new Error(probe.reason);
    return probe;
  }

  async eventually(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    await until(what, holds);
  }

  /** A command that ends once the gate is open. */
  get gate(): string {
    return `/bin/sh -c 'until test -e ${this.directory}/gate; do sleep 0.02; done'`;
  }

  async openGate(): Promise<void> {
    await writeFile(join(this.directory, "gate"), "");
  }

  /** Fences sleep on, and tests that failed leave units behind. */
  async #clean(): Promise<void> {
    const { unified, pids } = await openControlGroups(this.#options.groupName, []);
    for (const group of [unified, pids]) {
      if (!group) continue;
      for (const entry of await readdir(group, { recursive: true, withFileTypes: true }))
        if (entry.name === "cgroup.procs") await killAllIn(join(entry.parentPath, entry.name));
      const parts = await readdir(group, { recursive: true, withFileTypes: true });
      const groups = parts
        .filter((entry) => entry.isDirectory())
        .map((entry) => join(entry.parentPath, entry.name));
      for (const path of [...groups.sort().reverse(), group]) await rmdir(path).catch(() => {});
    }
    for (const name of await readdir("/proc")) {
      const words = (await readFile(`/proc/${name}/cmdline`, "latin1").catch(() => "")).split("\0");
      if (words[0] === "argosy-fence" && words[1]?.startsWith(this.directory)) process.kill(Number(name), 9);
    }
    // Loggers may still write their last words.
    await rm(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

async function killAllIn(file: string): Promise<void> {
  for (const pid of (await readFile(file, "utf8").catch(() => "")).split("\n").filter(Boolean))
    process.kill(Number(pid), 9);
}
