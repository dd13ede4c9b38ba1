/** The upgrade's cores against simulated hosts that crash, lose requests and get bad executables, and an admin who intervenes. */
import assert from "node:assert/strict";
import { test } from "tap";
import type { Cluster, Response } from "../../src/agent/upgrade/core/cluster.ts";
import { cancel, resume, start } from "../../src/agent/upgrade/core/commands.ts";
import { UpgradeError } from "../../src/agent/upgrade/core/errors.ts";
import { hostsToAsk, nextStep, progressOf } from "../../src/agent/upgrade/core/plan.ts";
import {
  type Action,
  isUnfinished,
  needsLeader,
  permits,
  type Staging,
  stagingId,
  type Trial,
  trialId,
  type Upgrade,
} from "../../src/agent/upgrade/core/records.ts";
import { type SeededRandom, seededRandom } from "../support/random.ts";
import { repetitions } from "../support/repetitions.ts";
import { serversNamed } from "../support/servers.ts";

/** Also its checksum. */
type Build = "old" | "good" | "exits" | "hangs" | "no-overlay" | "does-not-run";

interface Host {
  readonly name: string;
  readonly role: "server" | "worker";
  build: Build;
  previous: Build;
  staged: Build | null;
  /** In the future while the host is off or restarting. */
  startedAt: number;
  staging: Staging | null;
  trial: Trial | null;
  revertAt: number;
}

const tickMs = 1000;
const timeoutMs = 30_000;

class World {
  readonly hosts: Host[] = [];
  readonly seen = new Set<string>();
  upgrade: Upgrade | null = null;
  hasFaults = true;
  readonly #random: SeededRandom;
  #now = 0;
  #leader: Host | null = null;
  #progress = { of: "", at: 0 };

  constructor(random: SeededRandom, servers = random.pick([1, 2, 3, 3, 5]), workers = random.below(7)) {
    this.#random = random;
    for (let left = servers; left > 0; left--) this.#add("server");
    for (let left = workers; left > 0; left--) this.#add("worker");
  }

  tick(): void {
    this.#now += tickMs;
    if (this.#fault(0.01)) this.#reboot(this.#random.pick(this.hosts));
    if (this.#fault(0.003) && this.#leader) this.#reboot(this.#leader);
    if (this.#fault(0.002) && this.upgrade?.state === "running") this.#add("worker");
    for (const host of this.hosts)
      if (host.trial?.state === "running" && this.#now >= host.revertAt) this.#revert(host);
    const servers = this.hosts.filter(({ role }) => role === "server");
    const up = servers.filter((host) => this.#isUp(host));
    if (2 * up.length <= servers.length) this.#leader = null;
    else if (!this.#leader || !this.#isUp(this.#leader) || this.#fault(0.01))
      this.#elect(this.#random.pick(up));
    if (this.#leader && this.upgrade && needsLeader(this.upgrade)) this.#lead(this.upgrade, this.#leader);
  }

  /** Does nothing if the cluster refuses. */
  command(command: Build | "continue" | "cancel"): void {
    if (!this.#leader) return;
    try {
      if (command === "continue") this.upgrade = resume(this.upgrade, { skip: [] });
      else if (command === "cancel") this.upgrade = cancel(this.upgrade, { skip: [] });
      else {
        const executables = [{ architecture: "x64", sha256: command, bytes: 1 }] as const;
        const request = { id: "u", storeId: "s", startedBy: "admin", startedAt: 0, timeoutMs, skip: [] };
        this.upgrade = start(this.upgrade, { ...request, executables }, this.#observe());
      }
    } catch (error) {
      if (!(error instanceof UpgradeError)) throw error;
    }
  }

  #lead(upgrade: Upgrade, leader: Host): void {
    if (this.#progress.of !== progressOf(upgrade))
      this.#progress = { of: progressOf(upgrade), at: this.#now };
    const cluster = this.#observe(hostsToAsk(upgrade, leader.name));
    const step = nextStep(upgrade, {
      ...cluster,
      leader: leader.name,
      waitedMs: this.#now - this.#progress.at,
    });
    this.seen.add(step.type === "write" ? step.upgrade.state : step.type);
    if (this.#fault(0.1)) return;
    if (step.type === "snapshot") this.upgrade = { ...upgrade, snapshot: { host: leader.name, path: "" } };
    if (step.type === "hand-over") this.#elect(this.#host(step.to));
    if (step.type === "order")
      for (const name of step.hosts) this.#perform(this.#host(name), step.action, upgrade);
    if (step.type !== "write") return;
    this.upgrade = JSON.parse(JSON.stringify(step.upgrade));
    if (!upgrade.current && step.upgrade.current?.host === leader.name)
      assert.equal(
        this.hosts.filter(({ role }) => role === "server").length,
        1,
        "the leader hands over first",
      );
    if (isUnfinished(step.upgrade)) return;
    // The hosts now open the gate for new formats, and delete their original executables.
    const wanted = upgrade.isCancelling ? "old" : upgrade.executables[0].sha256;
    for (const { build, trial } of this.hosts) assert(build === wanted && trial?.state !== "running");
  }

  #perform(host: Host, action: Action, upgrade: Upgrade): void {
    assert(permits(upgrade, host.name, action), "the record permits every order");
    const build = upgrade.executables[0].sha256 as Build;
    if (action === "stage") {
      const state = build === "does-not-run" ? "failed" : this.#fault(0.2) ? "interrupted" : "ready";
      host.staging = { id: stagingId(upgrade), state, detail: build };
      host.staged = state === "ready" ? build : null;
    } else if (action === "accept") {
      assert(host.build === "good" || host.build === "old", "only a healthy agent is accepted");
      host.trial = { ...host.trial!, state: "accepted" };
    } else this.#switch(host, upgrade);
  }

  #switch(host: Host, upgrade: Upgrade): void {
    assert(!this.hosts.some(({ trial }) => trial?.state === "running"), "one host at a time");
    assert(
      this.hosts.every((each) => each.role === "worker" || this.#isUp(each)),
      "every server is up",
    );
    if (!upgrade.isCancelling) {
      assert(upgrade.snapshot, "the snapshot comes first");
      assert.equal(host.staged, upgrade.executables[0].sha256);
    }
    const build = upgrade.isCancelling ? "old" : host.staged!;
    const id = trialId(upgrade);
    if (build === host.build) {
      host.trial = { id, state: "reverted", detail: "no other executable" };
      return;
    }
    Object.assign(host, {
      previous: host.build,
      build,
      staging: null,
      trial: { id, state: "running", detail: "" },
    });
    host.startedAt = this.#now + this.#random.between(1000, 6000);
    host.revertAt = build === "exits" ? host.startedAt : this.#now + timeoutMs;
  }

  #revert(host: Host): void {
    this.seen.add("revert");
    host.build = host.previous;
    host.trial = { ...host.trial!, state: "reverted" };
    host.startedAt = Math.max(host.startedAt, this.#now + 2000);
  }

  #reboot(host: Host): void {
    host.startedAt = this.#now + this.#random.pick([3000, 20_000, 200_000]);
    host.staging = null;
    if (host.trial?.state === "running") this.#revert(host);
  }

  #observe(names = this.hosts.map(({ name }) => name)): Cluster {
    const respond = (host: Host): Response => {
      if (!this.#isUp(host) || this.#fault(0.05)) return "unreachable";
      const { build, staging, trial } = host;
      const working = build === "no-overlay" ? ["store"] : ["store", "overlay"];
      const uptimeMs = this.#now - host.startedAt;
      return {
        architecture: "x64",
        sha256: build,
        isChanged: build !== "old",
        uptimeMs,
        obstacle: null,
        working,
        staging,
        trial,
      };
    };
    return {
      responses: new Map(names.map((name) => [name, respond(this.#host(name))])),
      // The leader notices a failure late, so only the responses protect the quorum.
      hosts: this.hosts.map((host) => ({
        name: host.name,
        role: host.role,
        state: this.#isUp(host) || this.#random.chance(0.5) ? "up" : "down",
        isVoter: host.role === "server",
        lastContactMs: this.#random.below(1500),
        lastReportMs: this.#random.below(1500),
      })),
      servers: serversNamed(
        this.hosts.filter(({ role }) => role === "server").map(({ name }) => name),
        { down: this.hosts.filter((host) => !this.#isUp(host)).map(({ name }) => name) },
      ),
      hasAlarm: false,
    };
  }

  #elect(leader: Host): void {
    this.#leader = leader;
    this.#progress = { of: "", at: this.#now };
  }

  #add(role: Host["role"]): void {
    const builds = { build: "old", previous: "old", staged: null } as const;
    const name = `h${this.hosts.length + 1}`;
    this.hosts.push({
      name,
      role,
      ...builds,
      startedAt: this.#now - 60_000,
      staging: null,
      trial: null,
      revertAt: 0,
    });
  }

  #host(name: string): Host {
    return this.hosts.find((host) => host.name === name)!;
  }

  #isUp({ startedAt, build }: Host): boolean {
    return startedAt <= this.#now && build !== "exits" && build !== "hangs";
  }

  #fault(probability: number): boolean {
    return this.hasFaults && this.#random.chance(probability);
  }
}

function play(seed: number): World {
  const random = seededRandom(seed);
  const world = new World(random);
  const builds: Build[] = ["good", "good", "good", "exits", "hangs", "no-overlay", "does-not-run"];
  const isOpen = (): boolean => world.upgrade === null || isUnfinished(world.upgrade);
  for (let left = 600; left > 0 && isOpen(); left--) {
    world.tick();
    if (world.upgrade?.state === "running") {
      if (random.chance(0.003)) world.command("cancel");
    } else if (isOpen() && random.chance(0.1)) world.command(random.pick([...builds, "continue", "cancel"]));
  }
  // Without further faults, one command ends whatever is left.
  world.hasFaults = false;
  const run = (): void => {
    for (let left = 1000; left > 0; left--) world.tick();
  };
  run();
  assert.notEqual(world.upgrade?.state, "running", "an upgrade ends or stops");
  if (isOpen()) world.command(world.upgrade && random.chance(0.5) ? "cancel" : "good");
  run();
  assert(!isOpen(), `the upgrade ends: ${JSON.stringify(world.upgrade)}`);
  return world;
}

test("upgrades with faults keep their invariants, and can always be ended", async (t) => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= repetitions(1000); seed++) {
    try {
      for (const event of play(seed).seen) seen.add(event);
    } catch (error) {
      return t.error(error, `seed ${seed}`);
    }
  }
  t.same(
    [...seen].sort(),
    "cancelled hand-over order revert running snapshot stopped succeeded wait".split(" "),
  );
});

test("without faults, the hosts are prepared first, and then restart as workers, followers and leader", async (t) => {
  const world = new World(seededRandom(1), 3, 2);
  world.hasFaults = false;
  world.tick();
  world.command("good");
  const restarted = new Set<string>();
  while (world.upgrade!.state === "running") {
    world.tick();
    const { current, hosts } = world.upgrade!;
    if (!current) continue;
    assert(hosts.every(({ state }) => state !== "waiting"));
    restarted.add(current.host);
  }
  const { hosts, snapshot, state } = world.upgrade!;
  const roles = [...restarted].map((name) => hosts.find((host) => host.name === name)!.role);
  t.equal(state, "succeeded");
  t.equal(roles.join(" "), "worker worker server server server");
  t.equal([...restarted].at(-1), snapshot!.host, "the first leader is last");
});
