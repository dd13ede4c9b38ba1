/** Creates a secured cluster with this host as its first server. An interrupted run is resumed or redone. */

import { parseClusterKey } from "../../../cluster/trust/host/ca.ts";
import type { Founding, RestoredAccess } from "../../../cluster/trust/shell/found-cluster.ts";
import { primaryAddress, readInterfaces } from "../../../host/primary-address.ts";
import { isPublicAddress } from "../../../network/core/address-scope.ts";
import { isEncrypted, parseNetworkConfig } from "../../../network/core/config.ts";
import { privateAddressBeside } from "../../../network/core/exposure.ts";
import { formatPrefix, networkOf, type Prefix, parsePrefix } from "../../../network/core/ipv4.ts";
import { encryptionProblem } from "../../../network/host/wireguard/support.ts";
import { machineIdOf } from "../../../store/server/identity.ts";
import { withChosenEncryption } from "./core/overlay-encryption.ts";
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
  /** Default: only if the address is public. */
  readonly encrypt: boolean | undefined;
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
  if (existing && options.encrypt !== undefined && options.encrypt !== Boolean(existing.isEncrypted))
    throw failure(
      `an interrupted agent init created this cluster without --${options.encrypt ? "encrypt" : "no-encrypt"}; run agent reset --force, then repeat the command`,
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
  const address = options.advertise ?? primaryAddress();
  const networkConfig = await overlayChoice(options, address, progress);
  if (address === "127.0.0.1" && options.advertise === undefined)
    throw failure(
      "this host has no IPv4 address that others could reach; configure one, or pass --advertise 127.0.0.1",
    );
  const localAddress = await addressBehind(address, primaryAddress);
  await assertHostFree(files, "server", localAddress ?? address);

  await beginAttempt(files);
  try {
    await deleteHostFiles(files);
    let effectiveConfig = null as string | null;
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
      ...(effectiveConfig !== null && isEncrypted(effectiveConfig) && { isEncrypted: true }),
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

/**
 * A restored overlay is kept unless `--network` names a range. Throws SetupError, and so does the result: what depends on a snapshot can be
 * checked only when that has been read.
 */
async function overlayChoice(
  options: InitOptions,
  address: string,
  progress: Progress,
): Promise<Founding["networkConfig"]> {
  const { network, encrypt, snapshot } = options;
  if (encrypt && network === "off") throw usageError("--encrypt cannot be combined with --network off");
  const range = network === undefined || network === "off" ? null : rangeOf(network);
  const route = range && collidingRoute(range, hostRoutes());
  const overlap =
    route && `--network ${network} overlaps this host's route to ${formatPrefix(networkOf(route))}`;
  const mayEncrypt = encrypt ?? (snapshot !== null || isPublicAddress(address));
  const obstacle = mayEncrypt ? await encryptionProblem() : null;
  const choose = (stored: string | null): string | null => {
    if (network === "off" && stored === null) return null;
    const base = range ? configOf(range) : (stored ?? defaultConfig());
    if (!parseNetworkConfig(base).ok) {
      if (!encrypt) return null;
      throw failure("the snapshot's network configuration is invalid; replace it with --network CIDR");
    }
    const chosen = withChosenEncryption(base, { encrypt, address, stored });
    if (isEncrypted(chosen)) {
      if (overlap)
        throw failure(`${overlap}, whose traffic an encrypted overlay would drop; choose another range`);
      const wasEncrypted = stored !== null && isEncrypted(stored);
      if (obstacle !== null && (encrypt || !wasEncrypted)) throw cannotEncrypt(obstacle, options, address);
      if (obstacle !== null)
        progress.note(`warning: this host stays out of the snapshot's encrypted overlay: ${obstacle}`);
      if (stored !== null && !wasEncrypted)
        progress.note("The snapshot's overlay is encrypted from now on; allow UDP 51820 between the hosts");
    } else if (overlap) progress.note(`warning: ${overlap}`);
    return chosen === stored ? null : chosen;
  };
  if (snapshot !== null) return choose;
  const chosen = choose(null);
  return () => chosen;
}

function cannotEncrypt(obstacle: string, { encrypt }: InitOptions, address: string): Error {
  if (encrypt) return failure(`cannot encrypt the overlay: ${obstacle}`);
  const own = privateAddressBeside(address, readInterfaces());
  const advertise = own === null ? "" : ` If all hosts share a private network, pass --advertise ${own}.`;
  return failure(
    `cannot encrypt the overlay on the public address ${address}: ${obstacle}.${advertise} To send the traffic between containers in plain text, pass --no-encrypt`,
  );
}

function configOf(range: Prefix): string {
  return JSON.stringify({ Network: formatPrefix(range), Backend: { Type: "vxlan" } });
}

function defaultConfig(): string {
  const range = freeRange(hostRoutes());
  if (range) return configOf(range);
  throw failure(
    "every default overlay range overlaps a route of this host; choose one with --network CIDR, or pass --network off",
  );
}

function rangeOf(flag: string): Prefix {
  const range = parsePrefix(flag);
  if (range === null || networkOf(range).address !== range.address)
    throw usageError(`--network: "${flag}" is not an IPv4 network such as 10.200.0.0/16, nor off`);
  const verdict = parseNetworkConfig(configOf(range));
  if (!verdict.ok) throw usageError(`--network: ${verdict.problem}`);
  return range;
}
