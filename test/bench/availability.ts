/** `npm run bench -- availability`: what an outside client sees of partial failures, overload and power losses. Needs root. */
import { existsSync, mkdtempSync, writeFileSync } from "node:fs";
import { cpus, loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import type { ClusterProblem } from "../../src/apps/monitoring/alerts/core/views.ts";
import { volumesDirectory } from "../../src/apps/spec/model/volumes.ts";
import { FailoverCluster, failoverSkipReason, type Role, roles } from "../lab/failover-cluster.ts";
import { diskPath } from "../lab/host-script.ts";
import { Lab } from "../lab/hosts.ts";
import { imagesSkipReason } from "../lab/images.ts";
import {
  type Fault,
  faults,
  hostProblems,
  inject,
  labOptions,
  namesFault,
  readmit,
} from "../lab/partial-failures.ts";
import { call } from "../lab/secured-hosts.ts";
import { measurePowerLoss } from "./power-loss.ts";

/** A case outside these limits is a miss. A write that takes longer than `writeMs` has failed. */
const limits = { namedMs: 20_000, recoveredMs: 45_000, percent: 99, writeMs: 5000 };
const allParts = ["faults", "saturation", "power"];
const faultNames = faults.map(({ name }) => name);

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    faults: { type: "string" },
    roles: { type: "string" },
    seconds: { type: "string", default: "65" },
    minutes: { type: "string", default: "10" },
    runs: { type: "string", default: "3" },
  },
});
const defaultParts = values.faults || values.roles ? ["faults"] : allParts;
const parts = among(allParts, positionals.length > 1 ? positionals.slice(1) : defaultParts);
const chosenFaults = among(faultNames, values.faults?.split(",") ?? faultNames);
const chosenRoles = (values.roles?.split(",") ?? roles).map((each) => among(roles, each.split("+")));
const faultMs = Number(values.seconds) * 1000;
if (!(faultMs > limits.recoveredMs)) refuse(`--seconds must be above ${limits.recoveredMs / 1000}`);
if (parts.includes("power") && !existsSync("/usr/sbin/keepalived")) refuse("power needs keepalived");
const missing = (await failoverSkipReason()) ?? (await imagesSkipReason("debian-13"));
if (missing) refuse(missing);

console.log(
  `${cpus().length} CPUs, ${cpus()[0]?.model}; examples/postgres-ha on three servers, 5 writes/s\n`,
);
await using lab = await Lab.up(4, labOptions);
const cluster = new FailoverCluster(lab);
try {
  await cluster.create("debian-13");
  await cluster.deploy({ writeEveryMs: 200 });
  await cluster.recovered();
  if (parts.includes("faults"))
    for (const name of chosenFaults)
      for (const each of chosenRoles) await measureFault(faults[faultNames.indexOf(name)]!, each);
  if (parts.includes("saturation")) await measureSaturation(Number(values.minutes));
  if (parts.includes("power")) await measurePowerLoss(cluster, Number(values.runs));
} catch (error) {
  await printStatus();
  await saveLogs("error", 0);
  throw error;
}

async function measureFault(fault: Fault, wanted: readonly Role[]): Promise<void> {
  const repair = await inject(lab, cluster, fault, wanted);
  const since = Date.now();
  const end = since + faultMs;
  const problems = await watchProblems(end + limits.writeMs);
  const named = problems.find((each) => namesFault(cluster, each));
  const percent = successPercent(since + limits.recoveredMs, end);
  const writes = cluster.attempts(since, end);
  const back = writes[writes.findLastIndex(({ ms }) => ms > limits.writeMs) + 1];
  const lost = await cluster.lostRows().catch(() => undefined);
  const isMiss =
    !named || named.at - since > limits.namedMs || percent < limits.percent || lost?.length !== 0;
  console.log(
    `${isMiss ? "MISS" : "ok  "} ${fault.name} on the ${wanted.join("+")} (${cluster.faulty.map(({ name }) => name).join(" to ")}):`,
    `named ${after(since, named?.at)}, writes back ${after(since, back && back.sentAt + back.ms)},`,
    `${percent.toFixed(1)} % succeed from ${limits.recoveredMs / 1000} s on, rows lost: ${lost?.length ?? "unknown"}`,
  );
  for (const { at, message } of problems) console.log(`     ${after(since, at)}: ${message}`);
  if (isMiss) await printStatus();
  const repairedAt = Date.now();
  await repair();
  if (isMiss) await saveLogs(`${fault.name}-${wanted.join("+")}`, since);
  await readmit(cluster);
  console.log(`     repaired, and whole ${after(repairedAt, Date.now())}`);
  await cluster.checkRows();
}

async function measureSaturation(minutes: number): Promise<void> {
  const files = [diskPath, volumesDirectory].map((path) => `${path}/load`);
  const loops = [
    ...cpus().map(() => ":"),
    ...files.map((file) => `dd if=/dev/zero of=${file} bs=1M count=256 conv=fsync status=none`),
  ];
  const script = `${loops.map((command) => `while :; do ${command}; done &`).join(" ")} wait`;
  console.log(`Saturated CPUs and disks for ${minutes} minutes\n     before: ${await placement()}`);
  const since = Date.now();
  for (const host of cluster.servers)
    await host.must(["systemd-run", "--collect", "--unit=load", "sh", "-c", script]);
  const problems = await watchProblems(since + minutes * 60_000);
  const percent = successPercent(since, Date.now() - limits.writeMs);
  const isMiss = problems.length > 0;
  console.log(
    `${isMiss ? "MISS" : "ok  "} ${problems.length} evictions at load ${loadavg()[0]!.toFixed(0)}, ${percent.toFixed(1)} % of the writes succeed`,
  );
  for (const { at, message } of problems) console.log(`     ${after(since, at)}: ${message}`);
  if (isMiss) await printStatus();
  for (const host of cluster.servers) await host.must(`systemctl stop load; rm ${files.join(" ")}`);
  if (isMiss) await saveLogs("saturation", since);
  console.log(`     after:  ${await placement()}`);
  await readmit(cluster);
  await cluster.checkRows();
}

async function placement(): Promise<string> {
  const { raftTerm } = await call(cluster.server, "/v3/maintenance/status", {});
  const replicas = [...(await cluster.replicas("db.shop")), ...(await cluster.replicas("web.shop"))];
  return [
    `term ${raftTerm}`,
    `holder ${(await cluster.holder()).name}`,
    `primary ${(await cluster.primary()).name}`,
    `${replicas.reduce((sum, { restarts }) => sum + restarts, 0)} restarts`,
    ...replicas.map(({ unit, host }) => `${unit} on ${host}`),
  ].join(", ");
}

/** Returns each start of a host's problem before `end`. A problem that comes to name the fault starts again. */
async function watchProblems(end: number): Promise<(ClusterProblem & { at: number })[]> {
  const keyOf = (problem: ClusterProblem): string =>
    `${problem.kind} ${problem.subject} ${namesFault(cluster, problem)}`;
  const started: (ClusterProblem & { at: number })[] = [];
  for (let current: ClusterProblem[] = []; Date.now() < end; await pause(500)) {
    const known = current.map(keyOf);
    current = (await hostProblems(cluster)) ?? current;
    for (const problem of current)
      if (!known.includes(keyOf(problem))) started.push({ ...problem, at: Date.now() });
  }
  return started;
}

function successPercent(from: number, to: number): number {
  const writes = cluster.attempts(from, to);
  return (100 * writes.filter(({ ms }) => ms <= limits.writeMs).length) / Math.max(writes.length, 1);
}

async function printStatus(): Promise<void> {
  const commands = ["status", "ingress status", "service status db.shop", "service status web.shop"];
  const output = await cluster.shell(
    commands.map((each) => `timeout 10 agent ${each} 2>&1 || true`).join("\n"),
  );
  console.log(output.replaceAll(/^/gm, "     | "));
}

async function saveLogs(name: string, since: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), `availability-${name}-`));
  const journal = ["journalctl", "--output=short-precise", `--since=@${Math.floor(since / 1000)}`];
  const filters = { journal: [], agent: ["--unit=argosy"], db: ["--unit=db.shop@*"] };
  for (const host of cluster.servers.filter(({ on }) => on))
    for (const [log, filter] of Object.entries(filters)) {
      const { stdout } = await host.exec([...journal, ...filter], { timeout: 30_000 });
      writeFileSync(join(directory, `${host.name}-${log}.log`), stdout);
    }
  const writes = cluster
    .attempts(since, Date.now())
    .map(({ sentAt, ms }) => `${new Date(sentAt).toISOString()} ${ms} ms\n`);
  writeFileSync(join(directory, "writes.log"), writes.join(""));
  console.log(`     logs: ${directory}`);
}

function after(since: number, at: number | undefined): string {
  return at === undefined ? "never" : `after ${((at - since) / 1000).toFixed(1)} s`;
}

function among<Word extends string>(known: readonly Word[], words: readonly string[]): Word[] {
  return words.map(
    (word) => known.find((each) => each === word) ?? refuse(`${word} is not one of ${known.join(", ")}`),
  );
}

function refuse(message: string): never {
  console.error(`bench: ${message}`);
  process.exit(2);
}
