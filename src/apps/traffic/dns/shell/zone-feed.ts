/** Keeps the zones up to date, and saves them in the data directory for an agent that starts without a quorum. */
import { utf8 } from "../../../../base/bytes.ts";
import { messageOf } from "../../../../base/errors.ts";
import { Instant } from "../../../../base/ids.ts";
import { LimitedLog } from "../../../../base/limited-log.ts";
import type { Clock, Logger, Timer } from "../../../../base/ports.ts";
import { repeatAligned } from "../../../../base/repeat.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { sleep } from "../../../../base/sleep.ts";
import { skydnsPrefix } from "../../../../network/core/skydns-prefix.ts";
import { followPrefix, isDelete } from "../../../../store/client/follow-prefix.ts";
import { lacksRights } from "../../../../store/client/store-problem.ts";
import type { KeyValue, KvClient } from "../../../../store/state/kv.ts";
import { Records } from "../../../replicas/driver/host/records.ts";
import type { Directory } from "../../../rollout/controller/shell/directory.ts";
import { type Endpoints, isEndpoints } from "../../../spec/model/endpoints.ts";
import { isMembership, type Membership } from "../../../spec/model/membership.ts";
import { ClusterZone, type MachineAddress } from "../core/cluster-zone.ts";
import { type SkydnsKey, SkydnsZone } from "../core/skydns.ts";
import { allowedDomainsKey, domainsOf } from "../core/skydns-policy.ts";

export interface ZoneSources {
  readonly directory: Pick<Directory, "services" | "revision" | "onChange" | "members" | "onMembersChange">;
  readonly kv: KvClient;
  readonly machines: () => Promise<readonly MachineAddress[]>;
  /** The host's search domains. Present if SkyDNS keys are restricted by a SkydnsPolicy. */
  readonly searchDomains?: () => readonly string[];
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Null for a part that has never been read. */
interface SavedZones {
  readonly services: readonly Endpoints[] | null;
  readonly skydns: readonly SkydnsKey[] | null;
  readonly machines: readonly MachineAddress[] | null;
  /** Absent in old files. */
  readonly allowedDomains?: readonly string[];
  readonly members?: readonly Membership[];
}

const saveDelayMs = 1000;
const machinesFreshMs = 5000;
const machinesWaitMs = 500;
const searchDomainsFreshMs = 1000;
const savedName = "zones.json";

export class ZoneFeed {
  readonly cluster = new ClusterZone();
  readonly skydns = new SkydnsZone();
  readonly #sources: ZoneSources;
  readonly #listener: () => void;
  readonly #files: Records<SavedZones>;
  readonly #ignoredLog: LimitedLog;
  readonly #saveLog: LimitedLog;
  #following: { close(): void } | null = null;
  #stopPolicy: (() => void) | null = null;
  #allowedDomains: readonly string[] = [];
  #domainProblem: string | null = null;
  #saveTimer: Timer | null = null;
  readonly #saving = new SerialQueue();
  #machinesRead: Promise<void> = Promise.resolve();
  #machinesStaleAt = 0;
  #hasDirectory = false;

  /** `listener` is called after every change. */
  constructor(stateDirectory: string, sources: ZoneSources, listener: () => void) {
    this.#sources = sources;
    this.#listener = listener;
    this.#files = new Records(stateDirectory, { isDurable: false });
    this.#ignoredLog = new LimitedLog({ message: "ignoring SkyDNS key", counter: "ignored" }, sources);
    this.#saveLog = new LimitedLog(
      { message: "failed to save the DNS records", counter: "failures" },
      sources,
    );
  }

  async start(): Promise<void> {
    const { directory, logger } = this.#sources;
    await this.#restore().catch((error: unknown) =>
      logger.warn({ problem: messageOf(error) }, "failed to read the saved DNS records"),
    );
    this.#followPolicy();
    this.#followSkydns();
    directory.onChange((changes) => {
      if (!this.#hasDirectory) return this.#loadDirectory();
      for (const { before, after } of changes) this.cluster.setService((after ?? before)?.name ?? "", after);
      this.#changed();
    });
    directory.onMembersChange((services) => {
      for (const name of services) this.cluster.scopes.set(name, directory.members.services.get(name));
      this.#changed();
    });
    if (directory.revision > 0) this.#loadDirectory();
  }

  /** The list comes from the leader, so it is only read on demand. A failure leaves the last known list. */
  refreshMachines(): Promise<void> {
    const { clock, machines } = this.#sources;
    if (clock.now() < this.#machinesStaleAt) return this.#machinesRead;
    this.#machinesStaleAt = clock.now() + machinesFreshMs;
    const reading = machines().then(
      (list) => {
        const before = JSON.stringify(this.cluster.machines);
        this.cluster.setMachines(list);
        if (JSON.stringify(this.cluster.machines) !== before) this.#changed();
      },
      () => {},
    );
    this.#machinesRead = Promise.race([reading, sleep(clock, machinesWaitMs)]);
    return this.#machinesRead;
  }

  async close(): Promise<void> {
    this.#stopPolicy?.();
    this.#following?.close();
    this.#following = null;
    if (this.#saveTimer) this.#save();
    await this.#saving.settled();
  }

  async #restore(): Promise<void> {
    const saved = await this.#files.read(savedName);
    for (const service of saved?.services?.filter(isEndpoints) ?? [])
      this.cluster.setService(service.name, service);
    for (const each of saved?.members?.filter(isMembership) ?? []) this.cluster.scopes.set(each.name, each);
    this.cluster.isLoaded = Boolean(saved?.services);
    this.#allowedDomains = saved?.allowedDomains ?? [];
    for (const key of saved?.skydns ?? []) this.skydns.set(key);
    this.skydns.isLoaded = Boolean(saved?.skydns);
    if (saved?.machines) this.cluster.setMachines(saved.machines);
  }

  #loadDirectory(): void {
    for (const { name } of this.cluster.services) this.cluster.setService(name, undefined);
    for (const service of this.#sources.directory.services.values())
      this.cluster.setService(service.name, service);
    const { scopes } = this.cluster;
    for (const { name } of scopes.memberships) scopes.set(name, undefined);
    for (const [name, membership] of this.#sources.directory.members.services) scopes.set(name, membership);
    this.#hasDirectory = this.cluster.isLoaded = true;
    this.#changed();
  }

  #followPolicy(): void {
    const { searchDomains, clock } = this.#sources;
    if (!searchDomains) return;
    const update = (): void => {
      const policy = { allowedDomains: this.#allowedDomains, searchDomains: searchDomains() };
      if (JSON.stringify(policy) === JSON.stringify(this.skydns.policy)) return;
      this.skydns.policy = policy;
      this.#changed();
    };
    const isList = (pair: KeyValue): boolean => utf8.decode(pair.key) === allowedDomainsKey;
    // The event of a deletion has an empty value.
    const take = (pair: KeyValue | undefined): void => {
      this.#allowedDomains = pair ? domainsOf(utf8.decode(pair.value)) : [];
      update();
    };
    update();
    const stopRepeating = repeatAligned(clock, searchDomainsFreshMs, update);
    const following = followPrefix(
      { prefix: allowedDomainsKey, recovery: "resume", backoffMs: { first: 100, max: 5000 } },
      {
        ...this.#sources,
        follower: {
          reset: (pairs) => take(pairs.find(isList)),
          change: (events) => {
            for (const { kv } of events) if (isList(kv!)) take(kv!);
          },
          failed: () => {},
        },
      },
    );
    this.#stopPolicy = () => {
      stopRepeating();
      following.close();
    };
  }

  #followSkydns(): void {
    const { skydns } = this;
    let isDenied = false;
    const put = (pair: KeyValue): void => {
      const key = utf8.decode(pair.key);
      const problem = skydns.set({ key, value: utf8.decode(pair.value), isLeased: pair.lease !== 0n });
      if (problem) this.#ignoredLog.warn({ key: key.slice(0, 300), problem }, problem);
    };
    this.#following = followPrefix(
      { prefix: skydnsPrefix, recovery: "resume", backoffMs: { first: 100, max: 5000 } },
      {
        ...this.#sources,
        follower: {
          reset: (pairs) => {
            for (const { key } of skydns.keys) skydns.delete(key);
            for (const pair of pairs) put(pair);
            skydns.isLoaded = true;
            this.#changed();
          },
          change: (events) => {
            for (const event of events)
              isDelete(event) ? skydns.delete(utf8.decode(event.kv!.key)) : put(event.kv!);
            this.#changed();
          },
          failed: (error) => {
            if (isDenied || !lacksRights(error)) return;
            isDenied = true;
            this.#sources.logger.warn(
              { problem: `${error.message}; grant this agent's user read access to ${skydnsPrefix}` },
              "failed to read SkyDNS records",
            );
          },
        },
      },
    );
  }

  #changed(): void {
    if (!this.#following) return;
    const { clock } = this.#sources;
    const problem = this.skydns.domainProblem;
    if (problem !== null && problem !== this.#domainProblem)
      this.#ignoredLog.warn({ key: `${skydnsPrefix}config`, problem }, problem);
    this.#domainProblem = problem;
    this.#listener();
    this.#saveTimer ??= clock.at(Instant(clock.now() + saveDelayMs), () => this.#save());
  }

  #save(): void {
    const { cluster, skydns } = this;
    this.#saveTimer?.cancel();
    this.#saveTimer = null;
    const write = (): Promise<void> =>
      this.#files.write(savedName, {
        services: cluster.isLoaded ? cluster.services : null,
        skydns: skydns.isLoaded ? skydns.keys : null,
        members: cluster.scopes.memberships,
        machines: cluster.machines,
        allowedDomains: this.#allowedDomains,
      });
    this.#saving.run(write).catch((error) => this.#saveLog.warn({ problem: messageOf(error) }, ""));
  }
}
