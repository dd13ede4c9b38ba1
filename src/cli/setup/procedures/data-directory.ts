/** What `agent init` and `agent join` check on a host, and how they claim and release its data directory. */
import { existsSync, readFileSync } from "node:fs";
import { rm, rmdir } from "node:fs/promises";
import { createServer } from "node:net";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { errnoOf, messageOf } from "../../../base/errors.ts";
import { listenOn } from "../../../base/listen.ts";
import { TrustError } from "../../../cluster/trust/core/errors.ts";
import { type HostRole, portsOf } from "../../../cluster/trust/core/records.ts";
import { randomHex, sha256 } from "../../../cluster/trust/host/ca.ts";
import { type HostFiles, writePrivateFile } from "../../../cluster/trust/host/host-files.ts";
import { isLocalAddress } from "../../../host/port-probe.ts";
import { natAddress } from "../../../host/primary-address.ts";
import { syncPath } from "../../../host/sync-directory.ts";
import { isWithin } from "../../../network/core/address.ts";
import { Ipv4, type Prefix, parseIpv4, parsePrefix } from "../../../network/core/ipv4.ts";
import { inspect } from "../../../store/storage/data-dir/data-directory.ts";

/** Where `agent init --from-snapshot` restores to, inside the data directory. */
export const restoreDirectory = "setup-restore";

/** Keeps a second setup command away from the directory until this process exits. Throws TrustError. */
export async function lockSetup({ dataDir }: HostFiles): Promise<void> {
  const server = createServer((socket) => socket.destroy()).unref();
  await listenOn(server, { host: "", port: 0, path: `\0argosy-setup-${sha256(dataDir)}` }).catch(
    (cause: unknown) => {
      throw new TrustError(
        "trust.conflict",
        `another agent init, join or reset is working on ${dataDir}; wait for it to finish`,
        cause,
      );
    },
  );
}

/** Throws TrustError or DataDirError unless the directory and the ports are free. Changes nothing. */
export async function assertHostFree(files: HostFiles, role: HostRole, address: string): Promise<void> {
  if (!existsSync(files.attemptPath) && (await inspect(files.dataDir)) !== null) {
    const advice =
      "to keep its data, run agent snapshot save FILE, move the directory away and run agent init --from-snapshot";
    throw new TrustError(
      "trust.conflict",
      `${files.dataDir} holds a member started with agent run; ${advice}`,
    );
  }
  const isOurs = existsSync(files.attemptPath) || existsSync(files.settingsPath);
  const taken = isOurs ? undefined : ownPaths(files).find(existsSync);
  if (taken !== undefined) {
    const advice =
      "stop any agent that uses the directory and move it away, or choose another with --data-dir";
    throw new TrustError("trust.conflict", `${taken} already exists and would be overwritten; ${advice}`);
  }
  if (parseIpv4(address) === null || address === "0.0.0.0")
    throw new TrustError(
      "trust.invalid",
      `--advertise: ${JSON.stringify(address)} is not an IPv4 address of this host`,
    );
  for (const port of portsOf(role)) await assertPortFree(address, port);
}

/**
 * The address of the interface that gets the traffic for an advertised address behind 1:1 NAT, or undefined without NAT. No provider
 * translates an address of the host's own subnets, so that is a typing error, which `assertHostFree` reports.
 */
export async function addressBehind(
  advertised: string,
  detect: () => string | Promise<string>,
): Promise<string | undefined> {
  const isUnicast = parseIpv4(advertised) !== null && Number.parseInt(advertised, 10) < 224;
  if (!isUnicast || process.geteuid?.() !== 0) return undefined;
  if (natAddress() === advertised) return detect();
  const isNeighbour = Object.values(networkInterfaces()).some((list = []) =>
    list.some(({ cidr }) => cidr !== null && isWithin(advertised, cidr)),
  );
  return isNeighbour || (await isLocalAddress(advertised)) ? undefined : detect();
}

async function assertPortFree(host: string, port: number): Promise<void> {
  const server = createServer();
  try {
    await listenOn(server, { host, port });
  } catch (cause) {
    const problems: Readonly<Record<string, string>> = {
      EADDRINUSE: `port ${port} on ${host} is in use; stop the program that listens there (see ss -ltnp)`,
      EADDRNOTAVAIL: `${host} is not an address of this host; choose one with --advertise`,
    };
    throw new TrustError(
      "trust.conflict",
      problems[errnoOf(cause) ?? ""] ?? `cannot listen on ${host}:${port}: ${messageOf(cause)}`,
      cause,
    );
  }
  await new Promise((resolve) => server.close(resolve));
}

/** Marks the directory as being set up. Gives the secret of the attempt, which is the same as for an unfinished earlier one. */
export async function beginAttempt({ attemptPath }: HostFiles): Promise<string> {
  const earlier = existsSync(attemptPath) ? readFileSync(attemptPath, "utf8").trim() : "";
  if (/^[0-9a-f]{32}$/.test(earlier)) return earlier;
  const secret = randomHex(16);
  await writePrivateFile(attemptPath, `${secret}\n`);
  return secret;
}

/** Also removes the directory if that leaves it empty. */
export async function endAttempt({ attemptPath, dataDir }: HostFiles): Promise<void> {
  await rm(attemptPath, { force: true });
  await rmdir(dataDir).catch(() => {});
  await syncPath(dataDir);
}

/** Deletes what the setup and the agent have put into the data directory, except the attempt. Other files stay. */
export async function deleteHostFiles(files: HostFiles, { keepsMachineId = false } = {}): Promise<void> {
  // The settings go first and the marker stays, so an interruption leaves an unfinished attempt, which can be repeated.
  for (const path of ownPaths(files))
    if (!(keepsMachineId && path.endsWith("/machine-id"))) await rm(path, { recursive: true, force: true });
}

function ownPaths({ settingsPath, clusterKeyPath, tlsDirectory, dataDir }: HostFiles): string[] {
  const ofAgent = [
    "member",
    "dns",
    "incarnation",
    "run",
    "unit-logs",
    "unit-timers",
    "usage",
    "usage-copies",
    "machine-id",
    "upgrade",
    "snapshots",
    restoreDirectory,
  ];
  return [settingsPath, clusterKeyPath, tlsDirectory, ...ofAgent.map((name) => join(dataDir, name))];
}

/** The host's IPv4 routes and the subnets of its addresses. */
export function hostRoutes(): Prefix[] {
  const rows = readFileSync("/proc/net/route", "utf8").trim().split("\n").slice(1);
  const number = (hex = ""): number => Buffer.from(hex, "hex").readUInt32LE();
  const routes = rows.map((row): Prefix => {
    const columns = row.split(/\s+/);
    return { address: Ipv4(number(columns[1])), length: Math.clz32(~number(columns[7])) };
  });
  const addresses = Object.values(networkInterfaces()).flatMap((list = []) =>
    list.flatMap(({ cidr }) => parsePrefix(cidr ?? "") ?? []),
  );
  return [...routes, ...addresses];
}
