/** Tests DNS, virtual IPs and published ports from the network namespace of one of this host's replicas. */

import { Resolver } from "node:dns/promises";
import { existsSync } from "node:fs";
import { open, readdir } from "node:fs/promises";
import { join } from "node:path";
import { nameserversOf } from "../../apps/replicas/driver/core/resolver.ts";
import { runFilesOf } from "../../apps/replicas/driver/core/unit.ts";
import { replicaOptions } from "../../apps/replicas/driver/host/open-driver.ts";
import { Records } from "../../apps/replicas/driver/host/records.ts";
import { type Endpoints, isEndpoints, serviceDomain } from "../../apps/spec/model/endpoints.ts";
import { projectOf } from "../../apps/spec/model/names.ts";
import { serviceOfName } from "../../apps/spec/model/replica-unit.ts";
import { errnoOf, messageOf, unlessMissing } from "../../base/errors.ts";
import { errnoName } from "../../host/errno.ts";
import { allInterfaces, primaryAddress } from "../../host/primary-address.ts";
import { readOrEmpty } from "../../host/read-file.ts";
import { tcpConnect } from "../../host/tcp-connect.ts";
import { cutOffTable } from "../../network/core/firewall/service-table.ts";
import { openLibc } from "../../network/host/netlink/libc.ts";
import { openNamespaceCalls } from "../../network/host/netns/calls.ts";
import { hasTable } from "../../network/host/service-routing.ts";
import type { Facts, ReplicaFacts } from "./core/facts.ts";
import { serviceTargets } from "./core/service-targets.ts";
import { failure } from "./errors.ts";
import type { LocalAgent } from "./local-agent.ts";

const timeoutMs = 2000;
/** CLONE_NEWNET */
const networkKind = 0x40000000;

/** Moves this thread to another network namespace while it runs, so the caller must not open sockets meanwhile. */
export async function replicaFacts(
  { config, state }: LocalAgent,
  hasFaultyDisk: boolean,
): Promise<Facts["replica"]> {
  const { runDirectory } = replicaOptions(config.dataDir, "systemd");
  try {
    const units = ((await unlessMissing(readdir(runDirectory))) ?? []).filter((unit) =>
      existsSync(runFilesOf(runDirectory, unit).address),
    );
    if (units.length === 0) return null;
    if (state !== "running") return { unknown: "the agent is not running" };
    // Such a host may have an outdated list of services, and may not know that its members are cut off.
    if (hasFaultyDisk) return { unknown: "a disk of this host is faulty" };
    if (hasTable(await openLibc(), cutOffTable))
      return { unknown: "a member of a database is cut off, because its host is faulty; see agent status" };
    const services = await savedServices(config.dataDir);
    if (services.length === 0) return { unknown: "this host's DNS server has not listed any service" };
    const healthy = new Set(services.flatMap(({ replicas }) => replicas.map(({ unit }) => unit)));
    const unit = units.find((each) => healthy.has(each)) ?? units[0]!;
    const files = runFilesOf(runDirectory, unit);
    const [server] = nameserversOf(readOrEmpty(files.resolver));
    if (server === undefined) return { unknown: `${unit} has no name server` };
    // The services of other projects may be isolated from it.
    const own = services.filter(({ name }) => projectOf(name) === projectOf(serviceOfName(unit) ?? ""));
    if (own.length === 0) return { unknown: `this host's DNS server has not listed the service of ${unit}` };
    const addresses = Object.values(allInterfaces()).flatMap((list = []) =>
      list.map(({ address }) => address),
    );
    const targets = serviceTargets(own, { units, primaryAddress: primaryAddress(), addresses });
    const fromHost = await Promise.all(
      targets.map(async (target) => {
        const [direct, outcome] = await Promise.all([
          connect(target.backend),
          target.kind === "loopback port" ? connect(target) : null,
        ]);
        return { ...target, direct, outcome };
      }),
    );
    const [dns, probes] = await inNamespace(files.namespace, () =>
      Promise.all([
        probeDns(server, `${own[0]!.name}.${serviceDomain}`),
        Promise.all(
          fromHost.map(async (probe) => ({ ...probe, outcome: probe.outcome ?? (await connect(probe)) })),
        ),
      ]),
    );
    if (!existsSync(files.address)) return { unknown: `${unit} stopped during the test` };
    return { unit, dns, probes };
  } catch (error) {
    return { unknown: `cannot test from a replica: ${messageOf(error)}` };
  }
}

function connect({ address, port }: { address: string; port: number }): ReturnType<typeof tcpConnect> {
  return tcpConnect(address, port, timeoutMs);
}

/** The DNS server's copy. Unlike the API, it can be read on a worker and without a quorum. */
async function savedServices(dataDir: string): Promise<Endpoints[]> {
  const records = new Records<{ services?: unknown[] }>(join(dataDir, "dns"), { isDurable: false });
  return (await records.read("zones.json"))?.services?.filter(isEndpoints) ?? [];
}

async function probeDns(server: string, name: string): Promise<ReplicaFacts["dns"]> {
  const resolver = new Resolver({ timeout: timeoutMs / 2, tries: 2 });
  resolver.setServers([server]);
  const [error, tcp] = await Promise.all([
    resolver.resolve4(name).then(
      () => null,
      (error: unknown) => errnoOf(error) ?? messageOf(error),
    ),
    tcpConnect(server, 53, timeoutMs),
  ]);
  return { server, name, error, acceptsTcp: tcp === "open" };
}

async function inNamespace<Result>(path: string, work: () => Promise<Result>): Promise<Result> {
  const calls = await openNamespaceCalls();
  await using host = await open("/proc/self/ns/net");
  await using replica = await open(path);
  if (calls.setns(replica.fd, networkKind) !== 0)
    throw failure(`cannot enter ${path} (${errnoName(calls.errno())})`);
  try {
    return await work();
  } finally {
    calls.setns(host.fd, networkKind);
  }
}
