/** Creates a secured cluster with this host as its first server. An interrupted run is resumed or redone. */

import { primaryAddress } from "../host/primary-address.ts";
import { isEncrypted, parseNetworkConfig } from "../network/core/config.ts";
import { formatPrefix, networkOf, type Prefix, parsePrefix } from "../network/core/ipv4.ts";
import { encryptionProblem } from "../network/host/wireguard/support.ts";
import { machineIdOf } from "../server/identity.ts";
import { parseClusterKey } from "../trust/host/ca.ts";
import type { Founding, RestoredAccess } from "../trust/shell/found-cluster.ts";
import { collidingRoute, freeRange } from "./core/overlay-range.ts";
import { createCluster } from "./create-cluster.ts";
import {
  addressBehind,
  assertHostFree,
  beginAttempt,
  deleteHostFiles,
  endAttempt,
  hostRoutes,
} from "./data-directory.ts";
import { failure, usageError } from "./errors.ts";
import type { BackupSource } from "./fetch-backup.ts";
import { checkHost } from "./host-checks.ts";
import type { Progress, SetupPorts } from "./ports.ts";
import { removeService } from "./service.ts";
import {
  beginSetup,
  isUnfinished,
  reportOverlay,
  type Setup,
  type SetupOptions,
  startAndWait,
} from "./steps.ts";

export interface InitOptions extends SetupOptions {
  /** The overlay's address range, or `off`. Default: a free private range. */
  readonly network: string | undefined;
  readonly encrypt: boolean;
  /** The path of a snapshot to start from. */
  readonly snapshot: string | null;
  /** Set to fetch that snapshot from a repository. Called only if it is needed, because it may prompt. */
  readonly readBackup?: (() => Promise<BackupSource>) | undefined;
  /** Called only if the key is needed, because it may read standard input. */
  readonly readRecoveryKey: (() => Promise<string>) | undefined;
  /** Discards the snapshot's CA. */
  readonly newCa: boolean;
}

export interface Initialized {
  readonly name: string;
  readonly role: "server";
  readonly dataDir: string;
  /** The access that a restored snapshot grants. */
  readonly restored?: RestoredAccess;
  readonly started: boolean;
}

/** Throws AgentError. */
export async function initCluster(options: InitOptions, ports: SetupPorts): Promise<Initialized> {
  const setup = await beginSetup(options, ports);
  const { files, progress } = setup;
  const existing = files.settings();
  // An init that was interrupted after this point may already have served, so it is resumed rather than redone.
  const isResumed = existing?.role === "server" && existing.isFounder === true && isUnfinished(setup);
  if (existing && !isResumed) {
    const advice = "see agent status, or run agent reset to take it out";
    throw failure(`this host is already in a cluster, as ${existing.role} ${existing.name}; ${advice}`);
  }
  if (existing && options.encrypt && !existing.isEncrypted)
    throw failure(
      "an interrupted agent init created this cluster without --encrypt; run agent reset --force, then repeat the command",
    );
  progress.working("Preparing the data directory");
  const restored = existing ? null : await (options.readBackup ? prepareFromBackup : prepare)(setup, options);
  const name = existing?.name ?? setup.name;
  if (setup.withService) {
    await startAndWait({ ...setup, name }).catch(async (error: unknown) => {
      if (!isResumed) await undo(setup);
      throw error;
    });
  }
  await endAttempt(files);
  if (isResumed) await checkHost(setup);
  if (setup.withService) await reportOverlay(setup);
  return {
    name,
    role: "server",
    dataDir: files.dataDir,
    ...(restored && { restored }),
    started: setup.withService,
  };
}

async function prepareFromBackup(setup: Setup, options: InitOptions): Promise<RestoredAccess | null> {
  if (options.snapshot !== null) throw usageError("--from-backup cannot be combined with --from-snapshot");
  if (!options.readRecoveryKey && !options.newCa)
    throw usageError(
      "--from-backup requires --recovery-key-file, or --new-ca to go on without the cluster's secrets and variables",
    );
  const { isLost, withStoreBackup } = await import("./fetch-backup.ts");
  return withStoreBackup(await options.readBackup!(), setup.progress, (snapshot) =>
    prepare(setup, { ...options, snapshot }, (worker) => isLost(worker, setup.progress)),
  );
}

async function prepare(
  setup: Setup,
  options: InitOptions,
  isLost?: Founding["isLost"],
): Promise<RestoredAccess | null> {
  const { files, name, progress } = setup;
  const { snapshot, readRecoveryKey, newCa } = options;
  if (snapshot === null && (readRecoveryKey || newCa))
    throw usageError(`--${newCa ? "new-ca" : "recovery-key-file"} requires --from-snapshot`);
  if (readRecoveryKey && newCa) throw usageError("--new-ca cannot be combined with --recovery-key-file");
  const recoveryKey = readRecoveryKey ? parseClusterKey(await readRecoveryKey()) : null;
  const networkConfig = await withEncryption(overlayChoice(options, progress), options, progress);
  const address = options.advertise ?? primaryAddress();
  if (address === "127.0.0.1" && options.advertise === undefined)
    throw failure(
      "this host has no IPv4 address that others could reach; configure one, or pass --advertise 127.0.0.1",
    );
  const localAddress = await addressBehind(address, primaryAddress);
  await assertHostFree(files, "server", localAddress ?? address);

  await beginAttempt(files);
  try {
    await deleteHostFiles(files);
    let effectiveConfig: string | null = null;
    const founding = {
      name,
      address,
      machineId: machineIdOf(files.dataDir),
      recoveryKey,
      newCa,
      isLost,
      networkConfig(stored: string | null): string | null {
        const chosen = networkConfig(stored);
        effectiveConfig = chosen ?? stored;
        return chosen;
      },
    };
    const { settings, restored } = await createCluster(files, founding, snapshot);
    await files.writeSettings({
      ...settings,
      localAddress,
      isFounder: true,
      ...(options.encrypt && { isEncrypted: true }),
    });
    progress.note(
      `${snapshot === null ? "Created a cluster" : "Restored the cluster"} with server ${name} at ${address}`,
    );
    await checkHost(setup, effectiveConfig);
    return restored;
  } catch (error) {
    await undo(setup);
    throw error;
  }
}

async function undo({ files, withService }: Setup): Promise<void> {
  if (withService) await removeService(files.dataDir);
  await deleteHostFiles(files);
  await endAttempt(files);
}

/** A restored overlay is kept unless `--network` names a range. Throws `setup.usage` at once for a malformed flag. */
function overlayChoice(options: InitOptions, progress: Progress): Founding["networkConfig"] {
  const flag = options.network;
  if (flag === "off") return () => null;
  const configOf = (range: Prefix): string =>
    JSON.stringify({ Network: formatPrefix(range), Backend: { Type: "vxlan" } });
  if (flag === undefined) {
    return (stored) => {
      if (stored !== null) return null;
      const range = freeRange(hostRoutes());
      if (range) return configOf(range);
      throw failure(
        "every default overlay range overlaps a route of this host; choose one with --network CIDR, or pass --network off",
      );
    };
  }
  const range = parsePrefix(flag);
  if (range === null || networkOf(range).address !== range.address)
    throw usageError(`--network: "${flag}" is not an IPv4 network such as 10.200.0.0/16, nor off`);
  const verdict = parseNetworkConfig(configOf(range));
  if (!verdict.ok) throw usageError(`--network: ${verdict.problem}`);
  const route = collidingRoute(range, hostRoutes());
  const overlap =
    route && `--network ${flag} overlaps this host's route to ${formatPrefix(networkOf(route))}`;
  const rejection = `${overlap}, whose traffic an encrypted overlay would drop; choose another range`;
  if (overlap && options.encrypt) throw failure(rejection);
  if (overlap) progress.note(`warning: ${overlap}`);
  return (stored) => {
    if (overlap && stored !== null && isEncrypted(stored)) throw failure(rejection);
    return configOf(range);
  };
}

/** Selects the wireguard backend for `--encrypt`. The overlay of an encrypted snapshot stays encrypted. Throws SetupError. */
async function withEncryption(
  choose: Founding["networkConfig"],
  options: InitOptions,
  progress: Progress,
): Promise<Founding["networkConfig"]> {
  const isRequested = options.encrypt;
  if (isRequested && options.network === "off")
    throw usageError("--encrypt cannot be combined with --network off");
  if (!isRequested && options.snapshot === null) return choose;
  const problem = await encryptionProblem();
  if (isRequested && problem !== null) throw failure(`cannot encrypt the overlay: ${problem}`);
  return (stored) => {
    const chosen = choose(stored);
    const wasEncrypted = stored !== null && isEncrypted(stored);
    if (!isRequested && !wasEncrypted) return chosen;
    if (problem !== null)
      progress.note(`warning: this host stays out of the snapshot's encrypted overlay: ${problem}`);
    if (chosen === null && wasEncrypted) return null;
    const text = chosen ?? stored!;
    if (!parseNetworkConfig(text).ok)
      throw failure("the snapshot's network configuration is invalid; replace it with --network CIDR");
    const isBackend = ([name]: [string, unknown]): boolean => name.toLowerCase() === "backend";
    const backend = wasEncrypted
      ? Object.entries(JSON.parse(stored)).filter(isBackend)
      : [["Backend", { Type: "wireguard" }]];
    const others = Object.entries(JSON.parse(text)).filter((field) => !isBackend(field));
    return JSON.stringify(Object.fromEntries([...others, ...backend]));
  };
}
