/**
 * A host's side of a change of role (core/role-change.ts). The running agent stores the next identity and restarts. The next agent commits
 * the change before it opens anything, so the old identity stays valid until the old agent has stopped in order.
 */
import { existsSync, readFileSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { type Clock, type Logger, silent } from "../../../base/ports.ts";
import { sleep } from "../../../base/sleep.ts";
import { TaskLoop } from "../../../base/task-loop.ts";
import { syncPath } from "../../../host/sync-directory.ts";
import { TrustError } from "../core/errors.ts";
import type { Issued, RoleCommitted } from "../core/messages.ts";
import { clientUrlOf, type HostRole, peerPort } from "../core/records.ts";
import { newKeyPair } from "../host/ca.ts";
import { type Call, callAny } from "../host/call.ts";
import { type HostFiles, writePrivateFile } from "../host/host-files.ts";
import { canConnect, unreachedPorts } from "../host/port-check.ts";
import { removeSshUser } from "../host/ssh-user.ts";

export interface OwnRoleModules {
  readonly files: HostFiles;
  /** Hands the leadership over, if this host has it. */
  readonly stepDown: () => Promise<void>;
  readonly restart: () => void;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

const commitMs = 10_000;
/** They hold the store's data, and with it the CA's key and the secrets. */
const serverData = ["member", "snapshots", "upgrade/snapshot.db"];

export class OwnRole {
  readonly #modules: OwnRoleModules;
  readonly #loop: TaskLoop;
  /** Undefined until the first check-in, which fails if an earlier agent has committed the change. */
  #requested: HostRole | null | undefined;

  constructor(modules: OwnRoleModules) {
    this.#modules = modules;
    const step = (): Promise<number> => this.#step().then(() => Number.POSITIVE_INFINITY);
    const options = { action: "change this host's role", retryMs: { first: 1000, max: 5000 }, step };
    this.#loop = new TaskLoop(options, modules);
  }

  checkedIn(requested: HostRole | null): void {
    this.#requested = requested;
    this.#loop.wake();
  }

  async #step(): Promise<void> {
    const { files, stepDown, restart, logger } = this.#modules;
    if (this.#requested === null) return rm(files.nextIdentityPath, { force: true });
    // Each attempt gets a new certificate, because the CA of the last one may have been retired.
    if (this.#requested)
      await this.#obtainIdentity(this.#requested).catch((error: unknown) => {
        if (!(error instanceof TrustError && existsSync(files.nextIdentityPath))) throw error;
      });
    if (!existsSync(files.nextIdentityPath)) return;
    await stepDown();
    await callServers(files, "/self/role/prepare", {}, files.nextIdentityPath);
    logger.info({}, "restarting the agent to change this host's role");
    restart();
  }

  async #obtainIdentity(role: HostRole): Promise<void> {
    const { files } = this.#modules;
    const problem = role === "server" ? await peerPortProblem(files) : null;
    if (problem !== null) {
      await callServers(files, "/self/role/decline", { problem });
      return;
    }
    const { privateKey, publicKey } = newKeyPair();
    const issued = await callServers<Issued>(files, "/self/role/certificate", { publicKey });
    await files.writeAuthorities(issued.authorities);
    await writePrivateFile(files.nextIdentityPath, issued.certificate + privateKey);
  }
}

/**
 * Call it before the agent reads the host's settings. If no server commits the change, the agent starts in its old role, because the
 * cluster may need its vote, and continues from there. Throws TrustError if it cannot write the files.
 */
export async function settleRole(files: HostFiles, clock: Clock): Promise<void> {
  const end = clock.now() + commitMs;
  while (!existsSync(files.nextRolePath)) {
    const commit = await callServers(files, "/self/role/commit", {}, files.nextIdentityPath).catch(
      (error: unknown) => {
        if (error instanceof TrustError) return null;
        throw error;
      },
    );
    if (commit) await writePrivateFile(files.nextRolePath, JSON.stringify(commit));
    else if (clock.now() > end) return;
    else await sleep(clock, 200);
  }
  await switchFiles(files, JSON.parse(readFileSync(files.nextRolePath, "utf8")));
}

/** Can be repeated after a crash. The record of the commit goes last. */
async function switchFiles(files: HostFiles, { role, servers, clusterKey }: RoleCommitted): Promise<void> {
  const { isFounder: _isFounder, isEncrypted: _isEncrypted, ...settings } = files.settings()!;
  if (clusterKey) await files.writeClusterKey(clusterKey);
  if (role === "worker") {
    const data = serverData.map((name) => join(files.dataDir, name));
    for (const path of [files.clusterKeyPath, files.encryptionKeyPath, ...data])
      await rm(path, { recursive: true, force: true });
    await removeSshUser(settings.cluster);
  }
  await files.writeSettings({ ...settings, role, servers });
  if (existsSync(files.nextIdentityPath)) await rename(files.nextIdentityPath, files.identityPath);
  await syncPath(files.tlsDirectory);
  await rm(files.nextRolePath);
  await syncPath(files.tlsDirectory);
}

/** A server that Raft cannot reach would have no store, and so lose its replicas. */
async function peerPortProblem(files: HostFiles): Promise<string | null> {
  const { address } = files.settings()!;
  const servers = otherServers(files);
  const advice = "allow that in the firewalls, and stop any program that uses the port";
  if ((await unreachedPorts(files, servers, [peerPort]))?.length !== 0)
    return `the servers cannot reach its agent at ${address} on TCP port ${peerPort}; ${advice}`;
  for (const { hostname } of servers.map((url) => new URL(url)))
    if (!(await canConnect(hostname, peerPort)))
      return `it cannot reach ${hostname} on TCP port ${peerPort}; allow that in the firewalls`;
  return null;
}

function callServers<Response = object>(
  files: HostFiles,
  path: string,
  body: object,
  identityPath: string = files.identityPath,
): Promise<Response> {
  const call: Call = {
    method: "POST",
    path,
    body,
    tls: files.dialing(silent, identityPath),
    timeoutMs: 10_000,
  };
  return callAny(otherServers(files), call);
}

function otherServers(files: HostFiles): string[] {
  const { address, servers } = files.settings()!;
  return servers.filter((url) => url !== clientUrlOf(address));
}
