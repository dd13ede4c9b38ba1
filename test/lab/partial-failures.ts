/** The faults that leave a host partly working, for partial-failure-steps.ts and test/bench/availability.ts. */
import type { ClusterProblem } from "../../src/apps/monitoring/alerts/core/views.ts";
import { rawRequest } from "../support/raw-request.ts";
import { inTime } from "../support/until.ts";
import type { Drive } from "./drive.ts";
import type { FailoverCluster, Role } from "./failover-cluster.ts";
import { type Host, type Lab, type LabOptions, until } from "./hosts.ts";
import type { Repair } from "./switch.ts";

export const labOptions: LabOptions = { drives: [1, 2, 3], volumeDrives: [1, 2, 3] };

export interface Fault {
  readonly name: string;
  /** True if it affects `peer` as much as `host`. */
  readonly isLink?: boolean;
  start(lab: Lab, host: number, peer: number): Promise<Repair>;
}

export const faults: readonly Fault[] = [
  {
    name: "full-disk",
    start: async (lab, host) => all(await Promise.all(lab.host(host).drives.map((drive) => drive.fill()))),
  },
  { name: "hung-disk", start: (lab, host) => hang(lab.host(host).drives) },
  { name: "hung-volume", start: (lab, host) => hang([lab.host(host).volumeDrive]) },
  { name: "read-only-disk", start: async (lab, host) => makeReadOnly(lab.host(host)) },
  { name: "blocked-overlay", start: (lab, host) => lab.blockPort(host, "udp", 8472) },
  { name: "large-packets", start: (lab, host) => lab.loseLargePackets(host) },
  { name: "broken-link", isLink: true, start: (lab, host, peer) => lab.cut(host, peer) },
  { name: "packet-loss", start: (lab, host) => lab.loseAtRandom(host, 30) },
];

function all(repairs: readonly Repair[]): Repair {
  return async () => {
    for (const repair of repairs) await repair();
  };
}

async function hang(drives: readonly Drive[]): Promise<Repair> {
  for (const drive of drives) await drive.hang();
  return all(drives.map((drive) => () => drive.resume()));
}

function makeReadOnly(host: Host): Repair {
  for (const drive of host.drives) drive.makeReadOnly();
  return all([() => host.powerOff(), () => host.boot()]);
}

/** Starts a fault on a host with these roles. A link leads to the primary or else to the holder, so that writes depend on it. */
export async function inject(
  lab: Lab,
  cluster: FailoverCluster,
  fault: Fault,
  roles: readonly Role[],
): Promise<Repair> {
  const host = await cluster.arrange(roles);
  const peer = [await cluster.primary(), await cluster.holder(), ...cluster.servers].find(
    (each) => each !== host,
  )!;
  await cluster.flush();
  cluster.faulty = fault.isLink ? [host, peer] : [host];
  return fault.start(lab, lab.hosts.indexOf(host) + 1, lab.hosts.indexOf(peer) + 1);
}

/** The faulty and lost hosts in the list of `agent status`, or undefined if a healthy server cannot get that list. */
export async function hostProblems({ server }: FailoverCluster): Promise<ClusterProblem[] | undefined> {
  const request = rawRequest(`unix://${server.root}/run/argosy/agent.sock`, "GET", "/argosy/v1/problems");
  const response = await inTime("the problems are listed", request, 3000).catch(() => undefined);
  if (response?.status !== 200) return undefined;
  const problems: ClusterProblem[] = JSON.parse(response.text).problems;
  return problems.filter(({ kind }) => ["host-faulty", "host-lost"].includes(kind));
}

/** True if the problem names the host of the current fault. Of a link, it must name both ends, unless it reports one as down. */
export function namesFault({ faulty }: FailoverCluster, { kind, subject, message }: ClusterProblem): boolean {
  const names = faulty.map(({ name }) => name);
  return names.includes(subject) && (kind === "host-lost" || names.every((name) => message.includes(name)));
}

/** After a repair, waits until all hosts are in use and the spares are gone. An undrain ends a host's wait once it is healthy. */
export async function readmit(cluster: FailoverCluster): Promise<void> {
  const isClean = async (): Promise<boolean> => {
    const problems = await hostProblems(cluster);
    for (const { kind, subject } of problems ?? [])
      if (kind !== "host-lost") await cluster.shell(`agent machine undrain ${subject} || true`);
    return problems?.length === 0;
  };
  await until("no host is faulty or down", isClean, { everyMs: 3000 });
  await cluster.recovered();
  await until("the spares are gone", async () => (await cluster.replicas("web.shop")).length === 2, {
    everyMs: 1000,
  });
  cluster.faulty = [];
}
