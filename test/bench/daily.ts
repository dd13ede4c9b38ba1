/**
 * `npm run bench -- daily`: what an idle cluster of three servers and its everyday commands cost, by the number of projects. Two projects
 * in five have a standby, and the commands work on the first of them. Needs root, and 2 GiB of disk space for each standby.
 */
import { existsSync } from "node:fs";
import { cpus } from "node:os";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import type { VolumeView } from "../../src/apps/data/volumes/core/views.ts";
import { executable } from "../lab/cluster.ts";
import { diskPath, sharedPath } from "../lab/host-script.ts";
import { type Host, Lab, skipReason, until } from "../lab/hosts.ts";
import { configurePodman, importImage, podmanSkipReason } from "../lab/podman.ts";
import { call } from "../lab/secured-hosts.ts";
import { poolSkipReason } from "../support/pools.ts";
import { median } from "./network/lab.ts";

/** The results of one run, by their rows in the table. */
type Figures = Record<string, number>;

const standbyShare = 0.4;
const parallelDeploys = 6;
const settleMs = 10_000;
const volume = "web.p1/data";

const { values: flags } = parseArgs({
  allowPositionals: true,
  options: {
    projects: { type: "string", default: "3,50" },
    only: { type: "string", default: "idle,status,release,backup,drill,restore" },
    executable: { type: "string", default: executable },
    runs: { type: "string", default: "3" },
    seconds: { type: "string", default: "30" },
    files: { type: "string", default: "1000" },
    verbose: { type: "boolean", default: false },
  },
});

function positive(name: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`--${name} must be a positive integer`);
  return Number(text);
}

const sizes = flags.projects.split(",").map((text) => positive("projects", text));
const runs = positive("runs", flags.runs);
const idleMs = positive("seconds", flags.seconds) * 1000;
const files = positive("files", flags.files);

const compose = (project: string, hasStandby: boolean, release: number): string => `
${hasStandby ? "x-argosy: { Standby: 1G }" : ""}
services:
  web:
    image: localhost/box
    command: [/bin/sh, -c, "trap exit TERM; echo ok >/data/index.html; httpd -f -p 8080 -h /data & wait"]
    environment: { RELEASE: "${release}" }
    volumes: ["data:/data"]
    x-argosy: { Route: "${project}.internal:8080", Health: http 8080 /, HealthyFor: 1s }
volumes: { data: }
`;

class DailyCluster {
  readonly #hosts: readonly Host[];
  readonly #first: Host;
  #releases = 0;
  #hasRepository = false;

  constructor(lab: Lab) {
    this.#hosts = lab.hosts;
    this.#first = lab.host(1);
  }

  async create(projects: number): Promise<void> {
    for (const host of this.#hosts) {
      configurePodman(host, { driver: "overlay", root: `${diskPath}/containers` });
      host.put(resolve(flags.executable), "/usr/local/bin/agent");
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf");
    }
    await Promise.all([importImage(this.#first), this.#agent("init")]);
    for (const host of this.#hosts.slice(1))
      await host.must(`agent join ${await this.#agent("token create --role server")}`);
    await this.#agent("image push localhost/box");
    const standbys = Math.max(1, Math.round(projects * standbyShare));
    let started = 0;
    const deployRest = async (): Promise<void> => {
      while (started < projects) await this.#deploy(`p${++started}`, started <= standbys);
    };
    await Promise.all(Array.from({ length: parallelDeploys }, deployRest));
    const fill = `i=0; while [ $i -lt ${files} ]; do i=$((i + 1)); echo $i >/data/$i; done`;
    await this.#agent(`exec web.p1 -- /bin/sh -c '${fill}'`);
    await this.#standbysAreCurrent();
  }

  async idle(): Promise<Figures> {
    const leader = await this.#leader();
    const follower = this.#hosts.find((host) => host !== leader)!;
    const read = async (): Promise<Figures> => ({
      "Idle leader's agent, % of a core": await agentCpuMs(leader),
      "Idle leader's host, % of a core": leader.cpuMs,
      "Idle follower's agent, % of a core": await agentCpuMs(follower),
      "Idle follower's host, % of a core": follower.cpuMs,
    });
    await sleep(settleMs);
    const start = performance.now();
    const before = await read();
    await sleep(idleMs);
    const elapsedMs = performance.now() - start;
    const after = Object.entries(await read());
    return Object.fromEntries(after.map(([row, ms]) => [row, ((ms - before[row]!) / elapsedMs) * 100]));
  }

  /** The CPU time includes what the idle leader uses meanwhile. */
  async status(): Promise<Figures> {
    const leader = await this.#leader();
    const before = await agentCpuMs(leader);
    // It exits with 1 if it reports a problem.
    const seconds = await secondsOf(() => this.#agent("status || [ $? = 1 ]"));
    return {
      "`agent status`, s": seconds,
      "`agent status`, the leader's CPU time, s": ((await agentCpuMs(leader)) - before) / 1000,
    };
  }

  async release(): Promise<Figures> {
    this.#releases++;
    return { "A release of one changed line, s": await secondsOf(() => this.#deploy("p1", true)) };
  }

  async backup(): Promise<Figures> {
    await this.#setUpBackups();
    return { "A backup of one volume, s": await this.#time(`volume backup ${volume}`) };
  }

  async drill(): Promise<Figures> {
    return { "A drill, s": await this.#time("project drill p1") };
  }

  async restore(): Promise<Figures> {
    await this.#setUpBackups();
    const backup = await this.#time(`volume restore ${volume} --backup`);
    const snapshot = await this.#time(`volume restore ${volume} --at 1s`);
    const { copies }: VolumeView = await call(
      this.#first,
      `/argosy/v1/volumes/${encodeURIComponent(volume)}`,
    );
    return {
      "A restore of a backup, s": backup,
      "A restore of a snapshot, s": snapshot,
      "A restore of a kept copy, s": await this.#time(`volume restore ${volume} --copy ${copies.at(-1)!.id}`),
    };
  }

  async #setUpBackups(): Promise<void> {
    if (this.#hasRepository) return;
    this.#hasRepository = true;
    this.#first.write("/srv/password", "secret");
    await this.#first.must(`mkdir ${sharedPath}/backups`);
    await this.#agent("recovery-key");
    await this.#agent(`backup setup ${sharedPath}/backups --password-file password --schedule yearly`);
    await this.#agent("backup run -p p1");
  }

  async #time(words: string): Promise<number> {
    await this.#standbysAreCurrent();
    return secondsOf(() => this.#agent(words));
  }

  async #agent(words: string): Promise<string> {
    const start = new Date();
    const output = (await this.#first.must(`cd /srv; agent ${words}`)).trim();
    if (flags.verbose && !/^(token|recovery-key)/.test(words)) {
      const log = await (await this.#leader()).must(
        `journalctl --unit=argosy --quiet --output=short-precise --since=@${start.getTime() / 1000}`,
      );
      console.error(`${start.toISOString()} agent ${words}\n${log}${output}\n${new Date().toISOString()}\n`);
    }
    return output;
  }

  #deploy(project: string, hasStandby: boolean): Promise<string> {
    this.#first.write(`/srv/${project}/compose.yaml`, compose(project, hasStandby, this.#releases));
    return this.#agent(`deploy -p ${project} ${project}/compose.yaml`);
  }

  async #standbysAreCurrent(): Promise<void> {
    const areCurrent = async (): Promise<boolean> => {
      const { volumes }: { volumes: VolumeView[] } = await call(this.#first, "/argosy/v1/volumes");
      return volumes.every(({ standby }) => !standby || standby.state === "current");
    };
    await until("the standbys are current", areCurrent, { withinMs: 300_000, everyMs: 500 });
  }

  #leader(): Promise<Host> {
    return until("the store has a leader", async () => {
      for (const host of this.#hosts) {
        const { header, leader } = await call(host, "/v3/maintenance/status", {});
        if (header.member_id === leader) return host;
      }
      return undefined;
    });
  }
}

/** Of all threads, without child processes. Fields 14 and 15 of proc_pid_stat(5) count hundredths of a second. */
async function agentCpuMs(host: Host): Promise<number> {
  const stat = await host.must("cat /proc/$(systemctl show -P MainPID argosy)/stat");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) * 10;
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const start = performance.now();
  await work();
  return (performance.now() - start) / 1000;
}

const measures = ["idle", "status", "release", "backup", "drill", "restore"] as const;
const chosen = flags.only.split(",");
if (!chosen.every((word) => measures.some((measure) => measure === word)))
  throw new Error(`--only takes a list of ${measures.join(", ")}`);
const missing = ["/usr/sbin/haproxy", "/usr/bin/restic"].find((path) => !existsSync(path));
const skip = missing ? `needs ${missing}` : ((await skipReason()) ?? podmanSkipReason() ?? poolSkipReason());
if (skip) throw new Error(`bench daily ${skip}`);

const rows = new Map<string, string[]>();
for (const projects of sizes) {
  await using lab = await Lab.up(3);
  const cluster = new DailyCluster(lab);
  const setUpSeconds = await secondsOf(() => cluster.create(projects));
  console.error(`${projects} projects are running after ${Math.round(setUpSeconds)} s`);
  for (const measure of measures.filter((each) => chosen.includes(each))) {
    const results: Figures[] = [];
    while (results.length < (measure === "idle" ? 1 : runs)) results.push(await cluster[measure]());
    for (const row of Object.keys(results[0]!)) {
      const values = results.map((figures) => figures[row]!);
      console.error(`${row}: ${values.map((value) => value.toFixed(2)).join(", ")}`);
      rows.set(row, [...(rows.get(row) ?? []), median(values).toFixed(2)]);
    }
  }
}
console.log(`\n${cpus().length} CPUs, ${cpus()[0]?.model}; medians of ${runs} runs; ${files} files\n`);
console.log(`| | ${sizes.map((size) => `${size} projects`).join(" | ")} |`);
console.log(`|---|${"--:|".repeat(sizes.length)}`);
for (const [row, cells] of rows) console.log(`| ${row} | ${cells.join(" | ")} |`);
