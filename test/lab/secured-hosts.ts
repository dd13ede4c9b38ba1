/** Commands and probes for lab hosts that are set up with `agent init` and `agent join`. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { dirname } from "node:path";
import type { CheckResult } from "../../src/cli/doctor/core/checks.ts";
import { identityOf } from "../../src/cluster/trust/core/identity.ts";
import { trustPrefix } from "../../src/cluster/trust/core/records.ts";
import { issue, newKeyPair } from "../../src/cluster/trust/host/ca.ts";
import { rawRequest } from "../support/raw-request.ts";
import { executable } from "./cluster.ts";
import { type Host, until } from "./hosts.ts";

export const dataDir = "/var/lib/argosy";
const identityPath = `${dataDir}/tls/host.pem`;
const dayMs = 86_400_000;

const inHome = (script: string) => `set -e; cd /root; PATH="${dirname(executable)}:$PATH"\n${script}`;

/** Runs a script as root in /root, with `agent` on the path. */
export const attempt = (host: Host, script: string, input = "") => host.exec(inHome(script), { input });

/** Like `attempt`, but rejects if the script fails. Returns its output, trimmed. */
export const run = async (host: Host, script: string, input = "") =>
  (await host.must(inHome(script), { input })).trim();

export { until as eventually };

/** LoadCredential= needs shared mounts, which systemd sets up itself only outside containers. */
const sharedMounts = `[Unit]
Before=argosy.service
[Service]
Type=oneshot
ExecStart=mount --make-rshared /
[Install]
WantedBy=multi-user.target
`;

export async function shareMounts(host: Host): Promise<void> {
  host.write("/etc/systemd/system/shared-mounts.service", sharedMounts);
  await host.must("systemctl enable --now shared-mounts");
}

/**
 * Calls the server's root socket from this process, because polling with `agent` commands would cost more than the procedures. A GET waits
 * for a server that is starting. A POST is sent once.
 */
export async function call(server: Host, path: string, body?: object) {
  const socket = `unix://${server.root}/run/argosy/agent.sock`;
  const read = () =>
    rawRequest(socket, "GET", path).then(
      (response) => response.status !== 503 && response,
      () => null,
    );
  const { status, text } = await (body
    ? rawRequest(socket, "POST", path, JSON.stringify(body))
    : until(`${server.name} can serve ${path}`, read));
  assert.equal(status, 200, text);
  return JSON.parse(text);
}

/** The output of `agent status -o json`, or null if the agent does not respond. */
export async function statusOf(host: Host) {
  const { code, stdout } = await attempt(host, "agent status -o json");
  return code === 0 ? JSON.parse(stdout) : null;
}

/** Waits until `viewer` lists exactly these hosts, in these states. */
export function hostsAre(viewer: Host, expected: Record<string, string>) {
  const wanted = Object.entries(expected).sort().join(" ");
  return until(`${viewer.name} lists ${wanted}`, async () => {
    const status = await statusOf(viewer);
    const listed = status?.hosts.map(({ name, state }) => [name, state]);
    return listed?.sort().join(" ") === wanted && status;
  });
}

/** Waits until the host's agent has a leader and reports no problem, which `agent doctor` would list. */
export function isHealthy(host: Host) {
  return until(`${host.name} has a leader and no problems`, async () => {
    const { cluster, problems } = await call(host, "/argosy/v1/status");
    return cluster.leader !== null && problems.length === 0;
  });
}

/** These checks of `agent doctor` measure the test machine, whose disk may really be slow or full. */
const machineChecks = ["fsync", "disk"];

/** Waits until `agent status --check-all` passes on the first of these servers, and `agent doctor` on each. */
export async function passesChecks(...servers: readonly Host[]): Promise<void> {
  let failures: string[] = [];
  const passes = async (): Promise<boolean> => {
    const { code, stderr } = await attempt(servers[0]!, "agent status --check-all");
    const found = await Promise.all(servers.map(doctorFailures));
    failures = [...(code === 0 ? [] : [stderr]), ...found.flat()];
    return failures.length === 0;
  };
  await until("agent status --check-all and agent doctor pass", passes, { everyMs: 1000 }).catch(
    (cause: unknown) => {
      throw new Error(`the checks fail:\n${failures.join("\n")}`, { cause });
    },
  );
}

async function doctorFailures(host: Host): Promise<string[]> {
  const { stdout, stderr } = await attempt(host, "agent doctor -o json");
  if (stdout === "") return [`${host.name}: ${stderr}`];
  const { checks } = JSON.parse(stdout) as { checks: CheckResult[] };
  return checks
    .filter(({ id, status }) => status === "failed" && !machineChecks.includes(id))
    .flatMap(({ id, findings }) => findings.map(({ problem }) => `${host.name}: ${id}: ${problem}`));
}

/** Everything that `agent init` or `agent join` may install on a host. */
export function footprintOf(host: Host) {
  return run(
    host,
    `find ${dataDir} /etc/systemd/system /run/argosy* -path '*argosy*' -not -path '*/member/*' -not -path '${dataDir}/usage*' 2>/dev/null | sort
    systemctl show --property=MainPID argosy.service
    cat ${dataDir}/host.json ${identityPath} 2>/dev/null | sha256sum`,
  );
}

/** The cluster's members and its records of hosts, tokens and credentials. */
export function recordsOf(server: Host) {
  return run(server, `agent member list; agent get --prefix ${trustPrefix}`);
}

export const certificateOf = (host: Host) => new X509Certificate(host.read(identityPath));

/** Replaces the host's certificate with one that the cluster's CA issued `days` ago. Returns its serial number. */
export async function backdateCertificate(host: Host, days: number, server: Host) {
  const record = await run(server, `agent get --print-value-only ${trustPrefix}ca/current`);
  const { privateKey, publicKey } = newKeyPair();
  const order = { identity: identityOf(certificateOf(host).subject), publicKey, address: host.ip };
  const key = server.read("/root/recovery.key").trim();
  const certificate = issue(JSON.parse(record), key, order, Date.now() - days * dayMs);
  await run(host, `umask 077; cat >host.pem; mv host.pem ${identityPath}`, certificate + privateKey);
  return new X509Certificate(certificate).serialNumber;
}

/** Debian's etcdctl with the files that `agent credentials create --prefix` wrote to `directory`. */
export function etcdctl(directory: string, servers: readonly Host[]) {
  const endpoints = servers.map(({ ip }) => `https://${ip}:2379`).join();
  return `/usr/bin/etcdctl --endpoints ${endpoints} --cacert ${directory}/ca.pem --cert ${directory}/cert.pem --key ${directory}/key.pem`;
}

/** Copies files below /root, as scp would. */
export async function copy(from: Host, to: Host, paths: string) {
  await run(to, "base64 -d | tar x", await run(from, `tar c ${paths} | base64`));
}

/** Waits until `from` can ping the overlay address of `to`. */
export function overlayCarries(from: Host, to: Host) {
  return until(`${from.name} pings ${to.name} through the overlay`, async () => {
    const address = /inet ([\d.]+)/.exec((await to.exec("ip address show flannel.1")).stdout)?.[1];
    return address !== undefined && (await from.exec(`ping -c1 -W1 -I flannel.1 ${address}`)).code === 0;
  });
}
