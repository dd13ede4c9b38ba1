/** Decides the results of `agent doctor`. docs/reference/monitoring.md lists the checks and their thresholds. */

import { diskProblem } from "../../../apps/monitoring/health/core/messages.ts";
import { programProblem } from "../../../apps/replicas/runtime/core/programs.ts";
import { type Problem, problemOfText } from "../../../base/problem.ts";
import { capacityText } from "../../../base/size-text.ts";
import { type Facts, isUnknown, type LinkProbe, type Maybe, type OverlayPeer } from "./facts.ts";

export interface Finding {
  readonly problem: string;
  readonly fix: string;
}

export interface CheckResult {
  /** Stable across releases. */
  readonly id: string;
  /** `skipped` if there is no finding, but all or part of the check could not run. */
  readonly status: "passed" | "failed" | "skipped";
  /** What was measured; empty unless the check passed. */
  readonly summary: string;
  readonly findings: readonly Finding[];
  /** Risks that do not affect `status`, because a firewall outside the host may cover them. */
  readonly warnings: readonly Finding[];
  /** Why all or part of the check could not run. */
  readonly skipped: readonly string[];
}

/** For a machine that is only a client, whose results could be taken for those of the cluster. */
export const uncheckedCluster: CheckResult = {
  id: "selected",
  status: "skipped",
  summary: "",
  findings: [],
  warnings: [],
  skipped: [
    "the selected cluster. This machine is not one of its hosts, and the checks above are only of this machine. Run agent status --check-all, or agent doctor on each host.",
  ],
};

class Report {
  readonly findings: Finding[] = [];
  readonly warnings: Finding[] = [];
  readonly skipped: string[] = [];

  fail(problem: string, fix: string): void {
    this.findings.push({ problem, fix });
  }

  /** Records the reason if the fact is unknown. */
  has<Fact>(fact: Maybe<Fact>): fact is Fact {
    if (isUnknown(fact)) this.skipped.push(fact.unknown);
    return !isUnknown(fact);
  }

  result(id: string, summary = ""): CheckResult {
    const { findings, warnings, skipped } = this;
    const status = findings.length > 0 ? "failed" : skipped.length > 0 ? "skipped" : "passed";
    return { id, status, summary: status === "passed" ? summary : "", findings, warnings, skipped };
  }
}

/** Returns the summary for the case that it passes. */
type Check = (facts: Facts, report: Report) => string;

const mib = 2 ** 20;
const dayMs = 86_400_000;
const skewMsMax = 2000;
const fsyncMsMax = 10;
const memoryBytesMin = { server: 384 * mib, worker: 256 * mib } as const;
const shareUsedMax = 0.8;
const uploadNoticeMs = 14 * dayMs;
const findingsMax = 10;

const agent: Check = ({ agent, isSecured }, report) => {
  const log = isSecured ? "journalctl -u argosy" : "its log";
  if (agent.state === "stopped")
    report.fail(
      "the agent is not running",
      `start it with ${isSecured ? "systemctl start argosy" : "agent run"}; if it exits, see ${log}`,
    );
  if (agent.state === "unresponsive")
    report.fail(
      `the agent does not respond: ${agent.error}`,
      `fix the other findings first, then see ${log}`,
    );
  if (agent.state === "running" && report.has(agent.problems))
    for (const problem of agent.problems) report.fail(problem, `see agent status and ${log}`);
  return agent.state === "new" ? "not set up yet; checking for agent init or agent join" : "running";
};

const kernel: Check = ({ kernel: { backend, hasMemoryCgroup } }, report) => {
  if (hasMemoryCgroup === false)
    report.fail(
      "the memory cgroup controller is not available, so memory limits of units have no effect",
      "mount /sys/fs/cgroup, and boot with cgroup_enable=memory",
    );
  if (!report.has(backend)) return "";
  if (backend?.problem) report.findings.push(networkFinding(backend.problem));
  const features = [backend?.name, hasMemoryCgroup && "cgroups"].filter(Boolean);
  return features.length > 0 ? `supports ${features.join(" and ")}` : "no special features needed";
};

/** The smallest difference that explains the response. A Date header is rounded down to whole seconds. */
export function skewMs({ date, sent, received }: NonNullable<LinkProbe["time"]>): number {
  return Math.max(0, date - received) + Math.min(0, date + 1000 - sent);
}

const clock: Check = ({ links }, report) => {
  if (!report.has(links)) return "";
  report.skipped.push(...links.unprobed);
  const hosts = Map.groupBy(links.probes, ({ host }) => host);
  const silent: string[] = [];
  const skewed: { host: string; seconds: number }[] = [];
  for (const [host, probes] of hosts) {
    const time = probes.find(({ time }) => time !== null)?.time;
    if (!time) silent.push(host);
    else if (Math.abs(skewMs(time)) > skewMsMax)
      skewed.push({ host, seconds: Math.round(skewMs(time) / 1000) });
  }
  if (silent.length > 0) report.skipped.push(`cannot read the time of ${listOf(silent)}`);
  for (const [side, some] of Map.groupBy(skewed, ({ seconds }) => (seconds > 0 ? "behind" : "ahead of")))
    report.fail(
      `this host's clock is ${side} ${listOf(some.map(({ host, seconds }) => `${host} by ${Math.abs(seconds)} s`))}`,
      "synchronize the clocks on all hosts, for example with timedatectl set-ntp true",
    );
  return hosts.size > 0 ? `within ${skewMsMax / 1000} s of ${count(hosts.size, "host")}` : "no other hosts";
};

const fsync: Check = ({ fsync, role }, report) => {
  if (role === "worker") return "a worker has no write-ahead log";
  if (!report.has(fsync)) return "";
  const median = fsync.samplesMs.toSorted((a, b) => a - b)[fsync.samplesMs.length >> 1]!;
  const summary = `median latency of ${median.toFixed(1)} ms in ${fsync.path}`;
  if (median > fsyncMsMax)
    report.fail(
      `${summary}; above ${fsyncMsMax} ms, writes are slow and leaders may time out`,
      "move the data directory to an SSD that other programs do not keep busy",
    );
  return summary;
};

const disk: Check = ({ disks, diskFault }, report) => {
  const summaries: string[] = [];
  for (const space of disks) {
    if (!report.has(space)) continue;
    const summary = `${capacityText(space.freeBytes)} of ${capacityText(space.totalBytes)} free in ${space.path}`;
    summaries.push(summary);
    // At least twice the level at which a server rejects writes.
    const wanted = Math.min(Math.max(space.totalBytes / 8, 64 * mib), 1024 * mib);
    if (space.freeBytes < wanted)
      report.fail(
        `only ${summary}`,
        `grow the file system or delete other files until ${capacityText(wanted)} is free; do not delete anything in the data directory`,
      );
  }
  if (diskFault && (diskFault.fault !== "full" || report.findings.length === 0)) {
    const { problem, advice } = diskProblem(diskFault);
    report.fail(problem, advice);
  }
  return summaries.join(", ");
};

const memory: Check = ({ memory: { limitBytes, availableBytes, used }, role }, report) => {
  const raise = "raise --memory-limit, the service's MemoryMax= or the host's memory";
  if (limitBytes > availableBytes)
    report.fail(
      `--memory-limit is ${capacityText(limitBytes)}, but the cgroup or the host allows only ${capacityText(availableBytes)}`,
      "lower --memory-limit, or the kernel may kill the agent under load",
    );
  const effective = Math.min(limitBytes, availableBytes);
  if (effective < memoryBytesMin[role])
    report.fail(
      `the memory limit of ${capacityText(effective)} is too low for a ${role}`,
      `${raise} to at least ${capacityText(memoryBytesMin[role])}`,
    );
  if (used && used.index > shareUsedMax)
    report.fail(
      `the key index uses ${Math.round(used.index * 100)}% of its budget; at 100%, writes are rejected`,
      `delete keys and compact, or ${raise}`,
    );
  if (used && used.clients > shareUsedMax)
    report.fail(
      `clients use ${Math.round(used.clients * 100)}% of their budget; at 100%, connections are closed`,
      `reduce the number of connections and watchers, or ${raise}`,
    );
  return `limit of ${capacityText(limitBytes)}`;
};

const ports: Check = ({ ports, agent, isSecured }, report) => {
  const isRunning = agent.state === "running" || agent.state === "unresponsive";
  for (const port of ports) {
    const other = isSecured ? "" : `, or change --${port.flag}`;
    if (port.state === "taken")
      report.fail(
        `${port.address} is in use by ${port.holder ?? "another program"}`,
        `stop that program or move it to another port${other}`,
      );
    else if (port.state === "unusable")
      report.fail(`cannot listen on ${port.address}: ${port.error}`, `give this host that address${other}`);
    else if (port.state === "free" && isRunning)
      report.fail(
        `the agent is not listening on ${port.address}`,
        "wait until it has started, or restart it",
      );
  }
  return `${isRunning ? "listening on" : "free:"} ${ports.map(({ address }) => address).join(", ")}`;
};

const connectivity: Check = ({ links }, report) => {
  if (!report.has(links)) return "";
  report.skipped.push(...links.unprobed);
  const failed = links.probes.filter(({ error }) => error !== null);
  // A stopped agent fails on both of its ports, which is one problem.
  const outages = [...Map.groupBy(failed, ({ host, error }) => `${host} ${error}`).values()].map((probes) => {
    const kinds = [...new Set(probes.map(({ kind }) => kind))].sort();
    return {
      ports: kinds.length > 1 ? `${kinds.join(" and ")} ports` : `${kinds[0]} port`,
      place: `${probes[0]!.host} (${listOf(probes.map(({ address }) => address))})`,
      error: probes[0]!.error,
    };
  });
  for (const some of Map.groupBy(outages, ({ ports, error }) => `${ports} ${error}`).values())
    report.fail(
      `cannot connect to the ${some[0]!.ports} of ${listOf(some.map(({ place }) => place))}: ${some[0]!.error}`,
      `check that the agent runs there, and that the firewalls between the hosts allow TCP to the ${some[0]!.ports}`,
    );
  const hosts = new Set(links.probes.map(({ host }) => host)).size;
  return hosts > 0
    ? `reached ${count(links.probes.length, "port")} on ${count(hosts, "host")}`
    : "no other hosts";
};

const firewall: Check = ({ firewall }, report) => {
  if (!report.has(firewall)) return "";
  if (firewall === null) return "no overlay";
  if (!firewall.hasProgram)
    report.fail("neither nft nor iptables is installed", "install the nftables package");
  report.findings.push(...firewall.obstacles.map(networkFinding));
  return "no nftables chain of another program drops forwarded traffic";
};

function reportPeers(peers: readonly OverlayPeer[], report: Report): void {
  for (const some of Map.groupBy(peers, ({ advice }) => advice).values()) {
    const { problem, fix } = networkFinding(some[0]!.finding!);
    report.fail(`${listOf(some.map(({ publicIp }) => publicIp))}: ${problem}`, fix);
  }
}

const overlay: Check = ({ overlay }, report) => {
  if (!report.has(overlay)) return "";
  reportPeers(
    overlay.filter(({ state }) => state === "unreachable" || state === "checksum"),
    report,
  );
  const filtered = overlay.filter(({ state }) => state === "tcp-silent").map(({ publicIp }) => publicIp);
  if (filtered.length > 0)
    report.skipped.push(
      `no response to TCP over the overlay from ${listOf(filtered)}; run agent net check --port with an allowed port`,
    );
  return overlay.length > 0 ? `reached ${count(overlay.length, "subnet")}` : "no other hosts on an overlay";
};

const mtu: Check = ({ overlay }, report) => {
  if (!report.has(overlay)) return "";
  reportPeers(
    overlay.filter(({ state }) => state === "mtu"),
    report,
  );
  const silent = overlay.filter(({ pathMtu }) => pathMtu === null).map(({ publicIp }) => publicIp);
  if (silent.length > 0) report.skipped.push(`no response to overlay pings from ${listOf(silent)}`);
  if (overlay.length === 0) return "no other hosts on an overlay";
  return `packets of ${Math.min(...overlay.map(({ pathMtu }) => pathMtu ?? 0))} bytes pass`;
};

const certificates: Check = ({ certificates, now, isSecured }, report) => {
  let first = Number.POSITIVE_INFINITY;
  for (const certificate of certificates) {
    if (!report.has(certificate)) continue;
    if ("damage" in certificate) {
      report.fail(
        certificate.damage,
        isSecured
          ? "restore the file, or run agent reset and join the host again"
          : "restore or replace the file",
      );
      continue;
    }
    const { path, isCa, from, until } = certificate;
    first = Math.min(first, until);
    const renewal = isCa
      ? "run agent ca rotate on a server"
      : "the agent renews it while it runs and reaches the leader; if it has expired on a worker, run agent join with a new token";
    const fix = isSecured ? renewal : "replace the file with a new certificate";
    if (now > until) report.fail(`${path} expired on ${day(until)}`, fix);
    else if (now < from) report.fail(`${path} is not valid before ${day(from)}`, "correct this host's clock");
    // Short-lived certificates are always within 30 days of their end.
    else if (until - now < Math.min(30 * dayMs, (until - from) / 3))
      report.fail(`${path} expires in ${count(Math.ceil((until - now) / dayMs), "day")}`, fix);
  }
  return Number.isFinite(first) ? `valid until ${day(first)}` : "none in use";
};

const versions: Check = ({ versions }, report) => {
  if (!report.has(versions)) return "";
  const { executable, agent, others } = versions;
  if (executable !== agent)
    report.fail(
      `the agent runs version ${agent}, but this executable is ${executable}`,
      "restart the agent from the new executable",
    );
  for (const [version, some] of Map.groupBy(others, ({ version }) => version)) {
    const names = listOf(some.map(({ name }) => name));
    if (version === null) report.skipped.push(`cannot read the version of ${names}`);
    else if (version !== agent)
      report.fail(
        `this host runs ${agent}, but ${version || "an unknown version"} runs on ${names}`,
        "upgrade all hosts to the same version; see docs/guide/upgrading.md",
      );
  }
  return `${agent} on ${count(others.length + 1, "host")}`;
};

const authentication: Check = ({ open, isSecured }, report) => {
  if (report.has(open.clients) && open.clients.length > 0)
    report.fail(
      `no authentication on ${open.clients.join(", ")}, so anyone who can connect can read and write all keys, unit files included`,
      "create the cluster with agent init, or enable authentication; see docs/guide/compat/security.md",
    );
  if (open.peers.length > 0)
    report.fail(
      `no authentication on the peer port ${open.peers.join(", ")}, so anyone who can connect can pose as a member`,
      "use TLS with --peer-client-cert-auth; see docs/guide/compat/security.md",
    );
  return isSecured ? "certificates are required" : "no address outside loopback is open without it";
};

/** A missing program is not a failure, because a cluster may have no use for it. */
const programs: Check = ({ programs, rebootsItself, missingRsyslogRule: missing }, report) => {
  if (missing)
    report.warnings.push({
      problem: "rsyslog copies the output of replicas to files without a size limit, such as /var/log/syslog",
      fix: `run echo '${missing.rule}' > ${missing.path} && systemctl restart rsyslog`,
    });
  if (rebootsItself)
    report.warnings.push({
      problem: "unattended-upgrades reboots this host without regard to the others",
      fix: 'set Unattended-Upgrade::Automatic-Reboot to "false", and use agent machine reboot-window instead',
    });
  const summaries = programs.map((program) => {
    const problem = programProblem(program);
    if (problem && program.state !== "missing") report.findings.push(networkFinding(problem));
    return program.state === "installed" ? `${program.name} ${program.version}` : problem?.problem;
  });
  return summaries.join("; ");
};

const connectionErrors = { closed: "connection refused", silent: "no response", unreachable: "unreachable" };

const replicas: Check = ({ replica, isSecured }, report) => {
  if (!report.has(replica)) return "";
  if (replica === null) return "none with an overlay address on this host";
  const { unit, dns, probes } = replica;
  const command = isSecured ? " (for ufw and firewalld, run agent net firewall --apply)" : "";
  const isUdpBlocked = dns.error === "ETIMEOUT" || dns.error === "ECONNREFUSED";
  const blocked = [isUdpBlocked && "UDP", !dns.acceptsTcp && "TCP"].filter(Boolean).join(" and ");
  if (blocked)
    report.fail(
      `${unit} cannot reach the DNS server ${dns.server} on ${blocked} port 53`,
      `allow UDP and TCP port 53 from the overlay in this host's input firewall${command}`,
    );
  else if (dns.error !== null)
    report.fail(
      `${unit} cannot resolve ${dns.name} with the DNS server ${dns.server} (${dns.error})`,
      "see agent status; if the replica started while the agent's DNS server was down, restart its service",
    );
  for (const { kind, service, address, port, backend, outcome, direct } of probes) {
    if (outcome === "open") continue;
    if (outcome === "closed" && direct === "closed")
      report.skipped.push(
        `the ${kind} of ${service}, because its replica refuses connections to port ${backend.port}`,
      );
    else if (kind === "loopback port")
      report.fail(
        `this host cannot connect to the ${kind} of ${service}, ${address}:${port}: ${connectionErrors[outcome]}`,
        `see agent service status ${service}, and allow traffic from this host to ${backend.address}:${backend.port} in the hosts' firewalls${command}`,
      );
    else
      report.fail(
        `${unit} cannot connect to the ${kind} of ${service}, ${address}:${port}: ${connectionErrors[outcome]}`,
        `see agent net explain ${address}:${port}, and allow traffic from the overlay to ${backend.address}:${backend.port} in the hosts' firewalls${command}`,
      );
  }
  const reached = (kind: string): string => count(probes.filter((probe) => probe.kind === kind).length, kind);
  const hasLoopback = probes.some(({ kind }) => kind === "loopback port");
  const fromHost = hasLoopback ? `; this host reaches ${reached("loopback port")}` : "";
  return `${unit} reaches DNS, ${reached("virtual IP")} and ${reached("published port")}${fromHost}`;
};

const ingress: Check = ({ ingress }, report) => {
  if (!report.has(ingress) || !ingress) return "";
  const { routes, proxies, ports, blocked } = ingress;
  if (proxies.length === 0) report.fail("no host runs a proxy", "see agent ingress status");
  for (const [text, some] of Map.groupBy(proxies, ({ problem }) => problem))
    if (text)
      report.findings.push(
        findingOf(text, "see agent ingress status", `proxy on ${listOf(some.map(({ host }) => host))}: `),
      );
  // The other checks report the problems of proxies and certificates.
  const broken = routes.filter(
    ({ problem, certificate }) =>
      problem && problem !== certificate?.error && certificate?.state !== "pending",
  );
  if (proxies.some(({ state }) => state === "serving"))
    for (const { id, problem } of broken.slice(0, findingsMax))
      report.findings.push(findingOf(problem!, "see agent route list", `route ${id}: `));
  for (const { port, isOpen, holder } of ports) {
    if (!isOpen)
      report.fail(
        `nothing listens on port ${port} of this host`,
        "wait until the proxy has started, or see agent ingress status",
      );
    else if (holder && !holder.startsWith("haproxy"))
      report.fail(
        `port ${port} is in use by ${holder}`,
        "stop that program, or run the proxy only on other hosts with agent ingress set --hosts",
      );
  }
  for (const { firewall, ports } of report.has(blocked) ? blocked : [])
    report.fail(
      `${firewall} blocks TCP port ${ports.join(" and ")}`,
      "run agent net firewall --ingress --apply",
    );
  const serving = proxies.filter(({ state }) => state === "serving");
  return `${count(routes.length, "route")} on ${count(serving.length, "host")}`;
};

const names: Check = ({ ingress }, report) => {
  if (!report.has(ingress) || !ingress || !report.has(ingress.names)) return "";
  const { total, checked, problems } = ingress.names;
  report.findings.push(...problems.map((text) => findingOf(text, "check its DNS records")));
  return total === 0
    ? "no public names"
    : `reached the cluster by ${checked} of ${count(total, "public name")}`;
};

const https: Check = ({ ingress, now }, report) => {
  if (!report.has(ingress) || !ingress) return "";
  const all = new Map(
    ingress.routes.flatMap(({ certificate }) => (certificate ? [[certificate.names[0]!, certificate]] : [])),
  );
  const findings = [...all].flatMap(([name, { source, state, error, expiresAt, renewAt }]) => {
    const fix =
      source === "uploaded" ? "run agent certificate upload with a new one" : "see agent certificate list";
    if (error) return findingOf(error, fix, `certificate of ${name}: `);
    if (state === "pending") report.skipped[0] ??= `the certificate of ${name} is being ordered`;
    // Renewal is due after two thirds of the lifetime. Half of the remainder is left for retries.
    if (
      expiresAt === null ||
      expiresAt - now > (renewAt === null ? uploadNoticeMs : (expiresAt - renewAt) / 2)
    )
      return [];
    return {
      problem: `the certificate of ${name} ${now > expiresAt ? "expired" : "expires"} on ${day(expiresAt)}`,
      fix,
    };
  });
  report.findings.push(...findings.slice(0, findingsMax));
  if (findings.length > findingsMax)
    report.fail(
      `${count(findings.length - findingsMax, "more certificate")} with a problem`,
      "see agent certificate list",
    );
  return count(all.size, "valid certificate");
};

const checks: Readonly<Record<string, Check>> = {
  ...{ agent, kernel, clock, fsync, disk, memory, ports, connectivity },
  ...{ firewall, overlay, mtu, certificates, versions, authentication, programs, replicas },
};

export function diagnose(facts: Facts): CheckResult[] {
  return Object.entries({ ...checks, ...(facts.ingress && { ingress, names, https }) }).map(([id, check]) => {
    const report = new Report();
    const isUnfounded = facts.areFlagsAssumed && ["ports", "certificates", "authentication"].includes(id);
    if (isUnfounded) report.skipped.push("the flags of the stopped agent are unknown; pass them after --");
    return report.result(id, isUnfounded ? "" : check(facts, report));
  });
}

/** The results when the agent's configuration cannot be read, which every check needs. */
export function withoutConfiguration(finding: Finding): CheckResult[] {
  return Object.keys(checks).map((id) => {
    const report = new Report();
    if (id === "agent") report.findings.push(finding);
    else report.skipped.push("the configuration is unknown");
    return report.result(id);
  });
}

function networkFinding({ problem, advice }: Problem): Finding {
  return { problem, fix: advice || "see agent net status" };
}

function findingOf(text: string, defaultFix: string, prefix = ""): Finding {
  const { problem, advice } = problemOfText(text);
  return { problem: prefix + problem, fix: advice || defaultFix };
}

/** Without repeats: a host has one overlay check for each of its subnets. */
function listOf(all: readonly string[]): string {
  const names = [...new Set(all)];
  return names.slice(0, 5).join(", ") + (names.length > 5 ? ` and ${names.length - 5} more` : "");
}

function count(number: number, noun: string): string {
  return `${number} ${noun}${number === 1 ? "" : "s"}`;
}

function day(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10);
}
