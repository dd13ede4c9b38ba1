/**
 * A worker's copy of the host list, for calls between the hosts of a project. It is fetched at its first use, and from then on whenever a
 * check-in shows a change. It is kept in a file, so that it outlasts a restart of the agent while no server responds.
 */
import { createHash } from "node:crypto";
import type { Socket } from "node:net";
import { AgentError, messageOf } from "../../../base/errors.ts";
import { jsonOrNull } from "../../../base/json.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { SharedRun } from "../../../base/shared-run.ts";
import { readOrEmpty } from "../../../host/read-file.ts";
import { replaceFile } from "../../../host/replace-file.ts";
import { checkServerName } from "../../../host/tls/client-tls.ts";
import type { Dialing } from "../../../host/tls/dialing.ts";
import { workerServerName } from "../core/identity.ts";
import { certificateIdOf, clientUrlOf, type HostRecord } from "../core/records.ts";
import type { HostAddress } from "../security.ts";

export type KnownHost = Pick<
  HostRecord,
  "id" | "certificateId" | "name" | "role" | "address" | "machineId" | "isWitness"
>;

/** GET /argosy/v1/self/peers. `hosts` is absent if the caller has the list with that digest. */
export interface HostList {
  readonly digest: string;
  readonly hosts?: readonly KnownHost[];
}

export interface KnownHostsModules {
  /** Both reject with AgentError. */
  readonly fromLeader: (path: string) => Promise<HostList>;
  readonly fromAnyServer: (path: string) => Promise<HostList>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A removed host that keeps connecting causes at most one request in this time. */
const missPauseMs = 1000;

export function hostListOf(records: readonly HostRecord[], knownDigest: unknown): HostList {
  const hosts = records.map(({ id, certificateId, name, role, address, machineId }) => ({
    id,
    certificateId,
    name,
    role,
    address,
    machineId,
  }));
  const digest = createHash("sha256").update(JSON.stringify(hosts)).digest("hex");
  return digest === knownDigest ? { digest } : { digest, hosts };
}

/** `tls` is for connections to servers. */
export function addressOf(host: KnownHost, tls: Dialing): HostAddress {
  const { name, role, address, machineId, isWitness } = host;
  const toWorker: Dialing = () => ({
    ...tls(),
    servername: workerServerName(certificateIdOf(host)),
    checkServerIdentity: checkServerName,
  });
  return { name, machineId, url: clientUrlOf(address), tls: role === "worker" ? toWorker : tls, isWitness };
}

export class KnownHosts {
  readonly #path: string;
  readonly #modules: KnownHostsModules;
  readonly #refresh = new SharedRun(() => this.#fetch());
  /** The ID in the certificate of each open connection. */
  readonly #open = new Map<Socket, string>();
  #list: Required<HostList> | null;
  /** The tags of the last check-in, and of the one before the leader's last response. */
  #tag: string | undefined;
  #fetchedTag: string | undefined;
  #missedAt = Number.NEGATIVE_INFINITY;

  constructor(path: string, modules: KnownHostsModules) {
    this.#path = path;
    this.#modules = modules;
    const saved = jsonOrNull(readOrEmpty(path));
    this.#list = Array.isArray(saved?.hosts) ? saved : null;
  }

  async find(matches: (host: KnownHost) => boolean): Promise<KnownHost | undefined> {
    const { clock } = this.#modules;
    const known = this.#list?.hosts.find(matches);
    if (known || (this.#list && clock.now() < this.#missedAt + missPauseMs)) return known;
    await this.#refresh.run();
    const found = this.#list?.hosts.find(matches);
    if (!found) this.#missedAt = clock.now();
    return found;
  }

  /** False unless the worker with this ID is in the cluster. Its connection is closed when it is removed. */
  async admit(socket: Socket, id: string): Promise<boolean> {
    if (!(await this.find((host) => certificateIdOf(host) === id)) || socket.destroyed) return false;
    this.#open.set(socket, id);
    socket.once("close", () => this.#open.delete(socket));
    return true;
  }

  checkedIn(tag: string | undefined): void {
    this.#tag = tag;
    if (this.#list && tag !== this.#fetchedTag) void this.#refresh.run();
  }

  /** Another server may be behind and still list a removed host, so only the first list comes from any of them. */
  async #fetch(): Promise<void> {
    const { fromLeader, fromAnyServer, logger } = this.#modules;
    const tag = this.#tag;
    const before = this.#list;
    try {
      const { digest, hosts } = before
        ? await fromLeader(`/self/peers?digest=${before.digest}`)
        : await fromAnyServer("/self/peers");
      if (before) this.#fetchedTag = tag;
      if (!hosts) return;
      this.#list = { digest, hosts };
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      return logger.debug({ error }, "failed to fetch the host list");
    }
    const ids = new Set(this.#list.hosts.map(certificateIdOf));
    for (const [socket, id] of this.#open) if (!ids.has(id)) socket.destroy();
    await replaceFile(this.#path, JSON.stringify(this.#list), { mode: 0o600 }).catch((error: unknown) =>
      logger.warn({ problem: messageOf(error) }, "failed to save the host list"),
    );
  }
}
