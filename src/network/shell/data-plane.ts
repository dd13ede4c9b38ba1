/**
 * Keeps the kernel as the leases want it. A lease that changed is carried out by itself, and so is an entry that somebody else changed: the kernel
 * tells which. For all else, and every now and then for what nobody told, everything of ours is read and compared. So a deleted
 * route, a deleted device and a new peer end the same way, and a thousand peers hold up nobody.
 */
import { isDeepStrictEqual } from "node:util";
import { Appointment } from "../../base/appointment.ts";
import { messageOf } from "../../base/errors.ts";
import { Instant } from "../../base/ids.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import type { Steps } from "../../base/steps.ts";
import { runSliced } from "../../base/time-slice.ts";
import type { AddressText } from "../core/address.ts";
import type { BackendSelf } from "../core/backends/backend.ts";
import { backendOf } from "../core/backends/table.ts";
import type { NetworkConfig } from "../core/config.ts";
import { Desired } from "../core/desired.ts";
import { diffSteps } from "../core/diff.ts";
import { type Explanation, explain } from "../core/explain.ts";
import type {
  ExternalChoice,
  ExternalInterface,
  FailedChange,
  KernelNews,
  KernelPort,
} from "../core/kernel-port.ts";
import { type Change, type EntryNews, type Territory, territoryOf } from "../core/kernel-state.ts";
import type { SubnetLease } from "../core/lease.ts";
import { subnetEnvOf } from "../core/this-host.ts";
import type { SubnetEnvFile } from "../host/subnet-env-file.ts";
import type { TerritoryFile } from "../host/territory-file.ts";
import { ChangeLog } from "./change-log.ts";
import { Contest } from "./contest.ts";
import { checkMs, ExternalWatch, othersEveryMs } from "./external-watch.ts";
import { leftovers, plainLeftovers, withLeftovers } from "./leftovers.ts";
import { TaskQueue } from "./task-queue.ts";

/** /run/flannel/subnet.env: who starts containers reads it, and a restarted agent finds its subnet there. */
export type SubnetFile = Pick<SubnetEnvFile, "read" | "write" | "onChange">;

/** Leases that change together are carried out together. */
const settleMs = 5;
/** Full check after something could not be corrected, and to see whether a correction stays. */
const retryMs = 1_000;
const explainSliceMs = 2;
/** Changes made in one step: at about 45 microseconds each, about a millisecond. */
const changesPerStep = 25;
/** Entries that wait to be looked at one by one; beyond that, all are. */
const newsMax = 1_000;

export interface DataPlaneOptions {
  readonly config: NetworkConfig;
  readonly choice: ExternalChoice;
  /** Its addresses stand for good: with others we would be another host to all peers. */
  readonly self: BackendSelf;
  /** Where earlier planes of this network had their part of the kernel: what is there of it goes where it is not wanted any more. */
  readonly former?: readonly Territory[];
}

export interface DataPlaneModules {
  readonly kernel: KernelPort;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly subnetFile: SubnetFile;
  /** Remembers `territories` for the agent's next run; absent: nobody does. */
  readonly territoryFile?: Pick<TerritoryFile, "write"> | null;
  readonly leases: () => readonly SubnetLease[];
  /** What the store last said of the lease of that name. */
  readonly known: (name: string) => { readonly lease: SubnetLease | null };
  /** Whether we masquerade; null until that is known. */
  readonly masquerades: () => boolean | null;
  /** The external interface has another address now. */
  readonly moved: (external: ExternalInterface) => void;
}

export class DataPlane {
  readonly #options: DataPlaneOptions;
  readonly #modules: DataPlaneModules;
  readonly #external: ExternalWatch;
  readonly #log: ChangeLog;
  /** While it is on we slow down. */
  readonly #contest = new Contest();
  readonly #tasks: TaskQueue<"look" | "follow" | "search">;
  readonly #look: Appointment;
  readonly #follow: Appointment;
  readonly #search: Appointment;
  readonly #fileWatch: { close(): void };
  /** Those of which something may be left. */
  #former: readonly Territory[];
  /** Null when the leases, or we ourselves, changed as a whole. */
  #desired: Desired | null = null;
  /** Names of leases that changed since. */
  #changed = new Set<string>();
  #news: EntryNews[] = [];
  /** Where our part of the kernel is; null before the first look. */
  #territory: Territory | null = null;
  /** Null until netlink notifications could be subscribed to. */
  #subscription: { close(): void } | null = null;
  /** What the last look could not bring about. */
  #failure: string | null = null;
  #problem: string | null = null;
  #mtu: number | null = null;
  /** The host gets no replicas until the subnet file is written. */
  #isPublished = false;
  #lookedAt = Instant(Number.NEGATIVE_INFINITY);

  constructor(options: DataPlaneOptions, modules: DataPlaneModules) {
    const { clock } = modules;
    this.#options = options;
    this.#modules = modules;
    this.#external = new ExternalWatch(options, modules);
    this.#log = new ChangeLog(modules);
    const kinds = {
      look: () => this.#lookSteps(),
      follow: () => this.#followSteps(),
      search: () => this.#searchSteps(),
    };
    const failed = (error: Error): void => this.#conclude(messageOf(error));
    this.#tasks = new TaskQueue({ kinds }, { clock, failed });
    this.#look = new Appointment({ act: () => this.#checkAll() }, { clock });
    this.#follow = new Appointment({ act: () => this.#tasks.request("follow") }, { clock });
    this.#search = new Appointment({ act: () => this.#tasks.request("search") }, { clock });
    this.#fileWatch = modules.subnetFile.onChange(() => this.#lookSoon());
    this.#former = options.former ?? [];
    this.#tasks.request("look");
  }

  /** What could not be brought about, in one line. */
  get problem(): string | null {
    return this.#problem ?? (this.#isPublished ? null : "the overlay is being set up");
  }

  /** Name of our device; null for a backend without one. */
  get device(): string | null {
    return this.#territory?.devices[0] ?? null;
  }

  /** Where something of this network may be in the kernel. */
  get territories(): Territory[] {
    return [...(this.#territory ? [this.#territory] : []), ...this.#former];
  }

  /** MTU of the device, once there is one. */
  get mtu(): number | null {
    return this.#mtu;
  }

  /** Where a packet to this address would go. Rejects with AgentError if the kernel does not answer. */
  async explain(destination: AddressText): Promise<Explanation> {
    const { kernel, clock } = this.#modules;
    const { backend } = this.#options.config;
    const self = this.#external.self;
    const territory = territoryOf(backendOf(backend).desired(backend, self, []));
    const actual = await runSliced(kernel.readSteps(territory), explainSliceMs, clock);
    const route = kernel.routeTo(destination);
    return explain(destination, { backend, self, leases: this.#modules.leases(), actual, route });
  }

  /** This lease changed; without a name, anything may have. */
  wake(name?: string): void {
    if (name === undefined) {
      this.#desired = null;
      this.#look.within(settleMs);
    } else {
      this.#changed.add(name);
      this.#follow.within(settleMs);
    }
  }

  /** Stops looking. Everything in the kernel stays as it is (flannel.md 3.6). */
  close(): void {
    for (const appointment of [this.#look, this.#follow, this.#search]) appointment.cancel();
    this.#tasks.close();
    this.#subscription?.close();
    this.#fileWatch.close();
  }

  /** The kernel says that something changed; it has waited for the burst to end. Damage to our own is repaired at once. */
  #notified(news: KernelNews): void {
    if (news.external) this.#search.within(this.#external.suspect());
    if (this.#contest.isOn) {
      this.#look.within(retryMs);
      return;
    }
    this.#news.push(...news.entries);
    if (news.own || this.#news.length > newsMax) this.#tasks.request("look");
    else if (news.entries.length > 0) this.#tasks.request("follow");
  }

  /** Not at once: who changes what made us look may go on doing so. */
  #lookSoon(): void {
    this.#look.within(Math.max(0, this.#lookedAt + othersEveryMs - this.#modules.clock.now()));
  }

  #checkAll(): void {
    this.#external.suspect();
    this.#tasks.request("look");
  }

  /** Compares everything. */
  *#lookSteps(): Steps<void> {
    const { kernel, clock, leases } = this.#modules;
    // Who asks for a look from here on may mean what was read already.
    this.#look.cancel();
    this.#lookedAt = clock.now();
    if (yield* this.#external.refresh()) this.#desired = null;
    this.#news = [];
    const desired = this.#desired ?? new Desired(this.#options.config.backend, this.#external.self);
    if (!this.#desired) {
      this.#desired = desired;
      this.#changed.clear();
      yield* desired.fill(leases());
    }
    const { state } = desired;
    const territory = territoryOf(state);
    this.#watch(territory);
    const removals: Change[] = [];
    for (const former of this.#former) {
      const left = yield* leftovers(kernel, former, territory);
      if (left.length === 0) this.#former = this.#former.filter((other) => other !== former);
      removals.push(...left);
    }
    if (this.#options.config.backend.type === "wireguard" && removals.length === 0)
      removals.push(...(yield* plainLeftovers(kernel, territory.networks)));
    this.#modules.territoryFile?.write(this.territories);
    const changes = withLeftovers(removals, yield* diffSteps(yield* kernel.readSteps(territory), state));
    if (changes.length === 0) this.#contest.fine(clock.now());
    else this.#contest.corrected(clock.now());
    const failures = yield* this.#apply(changes);
    // Once: what is made under these names from here on is somebody else's, such as another network of this process.
    if (failures.length === 0) this.#former = [];
    this.#modules.territoryFile?.write(this.territories);
    if (!failures.some(({ change }) => change.type === "create-device")) this.#publish();
    this.#conclude(firstOf(failures.map(({ problem }) => problem)) ?? this.#contested());
  }

  #watch(territory: Territory): void {
    if (!isDeepStrictEqual(territory, this.#territory)) {
      this.#subscription?.close();
      this.#subscription = null;
    }
    this.#territory = territory;
    this.#subscription ??= this.#modules.kernel.onChange(territory, (news) => this.#notified(news));
  }

  /** Carries out what changed about single leases, and answers what others did to single entries. */
  *#followSteps(): Steps<void> {
    const desired = this.#desired;
    // Then a look is due, which does all of it.
    if (!desired) return;
    const names = [...this.#changed];
    const news = this.#news;
    this.#changed.clear();
    this.#news = [];
    const changes: Change[] = [];
    for (const name of names) {
      changes.push(...desired.change(name, this.#modules.known(name).lease));
      yield;
    }
    const repairs = news.flatMap((entry) => desired.answer(entry));
    const failures = yield* this.#apply([...changes, ...repairs]);
    if (repairs.length > 0) {
      this.#contest.corrected(this.#modules.clock.now());
      this.#look.within(retryMs);
    }
    // Perhaps the device is gone; the look will tell.
    if (failures.length > 0) this.#look.within(settleMs);
    this.#report();
  }

  /** Looks whether the external interface is still the same. */
  *#searchSteps(): Steps<void> {
    if (yield* this.#external.refresh()) {
      this.#desired = null;
      this.#tasks.request("look");
    }
    if (this.#external.problem !== null) this.#look.within(retryMs);
    this.#report();
  }

  *#apply(changes: readonly Change[]): Steps<FailedChange[]> {
    this.#log.begin(changes, this.#problem !== null);
    const failures: FailedChange[] = [];
    for (let at = 0; at < changes.length; at += changesPerStep) {
      const batch = changes.slice(at, at + changesPerStep);
      this.#log.add(batch);
      failures.push(...this.#modules.kernel.apply(batch));
      // Without its device all the rest would fail for the same reason.
      if (failures.some(({ change }) => change.type === "create-device")) break;
      yield;
    }
    return failures;
  }

  /** After a look, or what broke it off. */
  #conclude(failure: string | null): void {
    this.#failure = failure;
    this.#report();
    this.#look.within(this.#problem === null ? checkMs : retryMs);
  }

  #report(): void {
    const { logger } = this.#modules;
    // Without the interface most else fails, too.
    const problem = this.#external.problem ?? this.#failure ?? firstOf(this.#desired?.problems ?? []);
    if (problem !== null && problem !== this.#problem)
      logger.warn({ problem }, "failed to configure overlay");
    if (problem === null && this.#problem !== null) logger.info({}, "overlay recovered");
    this.#problem = problem;
  }

  #contested(): string | null {
    return this.#contest.isOn
      ? "overlay devices or routes keep being changed; check for another network daemon"
      : null;
  }

  /** Containers may be attached once there is a device. */
  #publish(): void {
    const { config, self } = this.#options;
    const mtu = backendOf(config.backend).mtu(config.backend, this.#external.self);
    this.#mtu = mtu;
    // Docker and CNI masquerade if we do not, and read the file once: it must not say more than is true.
    const ipMasq = this.#modules.masquerades();
    if (ipMasq === null) return;
    this.#modules.subnetFile.write(subnetEnvOf(config, self, { mtu, ipMasq }));
    this.#isPublished = true;
  }
}

function firstOf(problems: readonly string[]): string | null {
  const more = problems.length > 1 ? ` (and ${problems.length - 1} more)` : "";
  return problems[0] === undefined ? null : problems[0] + more;
}
