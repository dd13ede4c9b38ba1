/**
 * The units module of one agent: the copy of the registry, the machine reconciler where there is a driver, the engine
 * while this agent leads, and the service that the API fronts use. Starts and stops as one.
 */

import { messageOf } from "../../base/errors.ts";
import { Instant } from "../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../base/ports.ts";
import type { KvClient } from "../../store/state/kv.ts";
import type { UnitDriver } from "../core/driver.ts";
import type { UnitExplanation } from "../core/explain.ts";
import { presumedStates } from "../core/presumed.ts";
import { giveUpUnit } from "../core/registry-writes.ts";
import type { MachineDescription, MachineReport, ReportAnswer, UnitReport } from "../core/report.ts";
import { reportBytesMax } from "../core/report-validation.ts";
import type {
  MachineQuery,
  MachineView,
  MetadataChange,
  UnitChange,
  UnitStateView,
  UnitsService,
  UnitView,
} from "../core/service.ts";
import type { UnitOption } from "../core/unit-file.ts";
import { Confirmations } from "./confirmations.ts";
import { EngineAccess } from "./engine-access.ts";
import type { EngineCompanion, EngineContext } from "./engine-companion.ts";
import { EngineLoop } from "./engine-loop.ts";
import { type LeavingOptions, leaveMachine } from "./leaving.ts";
import { MachineLoop } from "./machine-loop.ts";
import { NameOrder } from "./name-order.ts";
import type { CheckIns, FindHost, LeaderLocator, PeerHttp, StartGuard, WatchedHosts } from "./ports.ts";
import { RegistryView } from "./registry-view.ts";
import { UnitStore } from "./unit-store.ts";
import { listUnits, viewOfUnit } from "./unit-view.ts";

/** The options that go into the machine's description if they are set. */
const optionalFields = [
  "version",
  "knownFormat",
  "memberId",
  "clientUrl",
  "offer",
  "balancer",
  "ingress",
  "ingressAddress",
  "fullDisks",
  "checks",
  "rebootWaitsFor",
] as const;

type OptionalFields = Pick<MachineDescription, (typeof optionalFields)[number]>;

export interface UnitsOptions extends OptionalFields {
  readonly machineId: string;
  /** Random, made once per boot and data directory: tells two hosts with one machine id apart. */
  readonly incarnation: string;
  /** That of the boot before. */
  readonly formerly?: string;
  readonly name: string;
  readonly primaryIp: string;
  readonly metadata: Readonly<Record<string, string>>;
  /** Same on all agents of a cluster. */
  readonly agentTtlMs: number;
}

export interface UnitsModules {
  readonly kv: KvClient;
  /** Null where units cannot be run: the agent then only answers questions. Closed with the module. */
  readonly driver: UnitDriver | null;
  /** Opens the driver after it was lost (a service manager that re-executes itself), or was not there at first; null if that failed. */
  readonly reopenDriver?: () => Promise<UnitDriver | null>;
  readonly leader: LeaderLocator;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly http: PeerHttp;
  /** Absent on a cluster without host records. */
  readonly findHost?: FindHost | undefined;
  readonly checkIns?: CheckIns | undefined;
  readonly joined?: WatchedHosts | undefined;
  /** Absent or null where only clients with credentials can write the store. */
  readonly guard?: StartGuard | null;
  /** Starts the service controller, which runs for as long as this agent's engine does. */
  readonly startController?: (context: EngineContext) => EngineCompanion;
}

/** How often the leader is looked for while there is none, or if the locator announces no changes. */
const leaderLookMs = 250;
/** Time between attempts to open a lost driver again. */
const reopenMs = 500;

export class UnitsModule implements UnitsService {
  #options: UnitsOptions;
  readonly #modules: UnitsModules;
  readonly view: RegistryView;
  readonly confirmations: Confirmations;
  readonly #store: UnitStore;
  readonly #order: NameOrder;
  readonly access: EngineAccess;
  #driver: UnitDriver | null;
  #machine: MachineLoop | null = null;
  #engine: EngineLoop | null = null;
  #leaderSeen: string | null = null;
  #timer: Timer | null = null;
  #stopListening: (() => void) | undefined;
  #reopenTimer: Timer | null = null;
  #closed = false;

  constructor(options: UnitsOptions, modules: UnitsModules) {
    this.#options = options;
    this.#modules = modules;
    const { kv, clock, logger } = modules;
    this.#driver = modules.driver;
    this.view = new RegistryView({ kv, clock, logger });
    this.confirmations = new Confirmations(this.view);
    this.#store = new UnitStore({ kv });
    this.#order = new NameOrder({ clock });
    this.access = new EngineAccess(options, {
      ...modules,
      own: () => this.#engine,
      isFenced: () => this.#machine?.isFenced === true,
    });
  }

  /** Null unless this agent is the leader. */
  get engine(): EngineLoop | null {
    return this.#engine;
  }

  async start(): Promise<void> {
    let previous = 0;
    this.view.onChange((delta) => {
      const { revision } = this.view.registry;
      // The store was restored: lists must not wait for a write that was lost.
      if (revision < previous) this.#written = 0;
      previous = revision;
      if (delta.names) this.#order.changed();
      this.#engine?.registryChanged(delta);
      this.#machine?.registryChanged(delta);
    });
    this.#stopListening = this.#modules.leader.onChange?.(() => void this.#lookForLeader());
    await this.#lookForLeader();
    if (this.#driver) await this.#startMachine(this.#driver);
    else this.#lostDriver();
  }

  /** What can change while the agent runs. */
  describe(
    description: OptionalFields & Partial<Pick<UnitsOptions, "primaryIp" | "metadata">>,
    isUrgent = true,
  ): void {
    this.#options = { ...this.#options, ...description };
    if (isUrgent) this.#machine?.describe(this.#description());
    else this.#machine?.updateFigures(this.#description());
  }

  /** Whether the leader confirmed this machine's last report. */
  get isConfirmed(): boolean {
    return this.#machine?.confirmed ?? false;
  }

  /** This machine's own, without those in the registry. */
  get metadata(): MachineDescription["metadata"] {
    return this.#options.metadata;
  }

  #description(): MachineDescription {
    const options = { ...this.#options, clientUrl: this.#options.clientUrl || undefined };
    const { machineId: id, name, primaryIp, metadata } = options;
    const given = optionalFields
      .map((field) => [field, options[field]])
      .filter(([, value]) => value !== undefined);
    return { id, name, primaryIp, metadata, draining: false, ...Object.fromEntries(given) };
  }

  /** Hands this machine's units over to the others; see leaveMachine. Resolves at once where none are run. */
  async leave(withinMs: number, dataMove?: LeavingOptions["dataMove"]): Promise<void> {
    const { kv, clock, logger } = this.#modules;
    const machine = this.#machine;
    if (!machine) return;
    const { machineId } = this.#options;
    const machines = await this.machines().catch(() => null);
    const isAlone = machines?.every(({ id, condition }) => id === machineId || condition !== "live") ?? false;
    const options = { machineId, isAlone, withinMs, dataMove };
    await leaveMachine(options, { machine, view: this.view, kv, clock, logger });
  }

  async forgetMachine(id: string): Promise<number | null> {
    const known = (await this.machines({ withLost: true })).find((machine) => machine.id === id);
    if (known && known.condition !== "gone") return null;
    await this.view.reached(Math.max(1, this.#written));
    const units = [...this.view.registry.assignedTo(id).keys()];
    for (const name of units) await this.#modules.kv.txn(giveUpUnit(name, id));
    if (known) await this.#reportLeft(known);
    return units.length;
  }

  /** Sends the final report that a lost machine did not send, which takes it off the engine's list. */
  async #reportLeft({ id, name, primaryIp }: MachineView): Promise<void> {
    await this.access.report({
      machine: { id, name, primaryIp, metadata: {}, draining: true },
      incarnation: "forgotten",
      ttlMs: this.#options.agentTtlMs,
      ...{ revision: 0, challenged: false, session: 0, sequence: 0, since: 0, units: [], gone: [] },
      left: true,
    });
  }

  /** Units go on running; the fence will stop those behind it if no agent comes back in time. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#timer?.cancel();
    this.#stopListening?.();
    this.#reopenTimer?.cancel();
    this.#machine?.close();
    this.#engine?.close();
    this.view.close();
    await this.#driver?.close();
  }

  async units(): Promise<UnitView[]> {
    const names = await this.unitNames();
    const { units } = this.view.registry;
    const states = await this.#statesOrPresumed(names, () => this.states());
    return listUnits(
      names.flatMap((name) => units.get(name) ?? []),
      states,
    );
  }

  async unitNames(): Promise<readonly string[]> {
    await this.view.reached(Math.max(1, this.#written));
    return this.#order.sorted(() => this.view.registry.units.keys());
  }

  async unitsNamed(names: readonly string[]): Promise<UnitView[]> {
    const states = await this.#statesOrPresumed(names, () => this.statesOf(names));
    const { units } = this.view.registry;
    return listUnits(
      names.flatMap((name) => units.get(name) ?? []),
      states,
    );
  }

  async unit(name: string): Promise<UnitView | null> {
    const stored = await this.#store.read(name);
    if (!stored) return null;
    return viewOfUnit(name, stored, await this.#statesOrPresumed([name], () => this.statesOf([name])));
  }

  /** Known without the leader. */
  localUnits(): readonly UnitReport[] {
    return this.#machine?.units ?? [];
  }

  machines(query?: MachineQuery): Promise<readonly MachineView[]> {
    return this.access.machines(query);
  }

  machineAddresses(): Promise<readonly Pick<MachineView, "name" | "primaryIp">[]> {
    return this.access.machineAddresses();
  }

  states(): Promise<readonly UnitStateView[]> {
    return this.access.states();
  }

  statesOf(names: readonly string[]): Promise<readonly UnitStateView[]> {
    return this.access.statesOf(names);
  }

  explain(name: string): Promise<UnitExplanation | null> {
    return this.access.explain(name);
  }

  settled(name: string, withinMs: number): Promise<void> {
    return this.access.settled(name, withinMs);
  }

  async putUnit(
    name: string,
    options: readonly UnitOption[],
    desired: string | undefined,
    more: { readonly stop?: boolean } = {},
  ): Promise<UnitChange> {
    const message = desired === "inactive" ? null : await this.#modules.guard?.refusal();
    if (message && (await this.#wouldStart(name, options, desired)))
      return { type: "refused", status: 409, message };
    return this.#wrote(await this.#store.put(name, options, desired, more));
  }

  /** A unit can still be submitted, stopped and unloaded. */
  async #wouldStart(
    name: string,
    options: readonly UnitOption[],
    desired: string | undefined,
  ): Promise<boolean> {
    if (desired !== "loaded") return desired === "launched";
    return options.length > 0 || (await this.#store.read(name))?.desired === "inactive";
  }

  async deleteUnit(name: string): Promise<UnitChange> {
    return this.#wrote(await this.#store.delete(name));
  }

  async setMetadata(changes: readonly MetadataChange[]): Promise<void> {
    this.#written = Math.max(this.#written, await this.#store.setMetadata(changes));
  }

  async report(report: MachineReport): Promise<ReportAnswer> {
    const refused = { confirmed: false, reason: "not-leader", revision: 0 } as const;
    return this.#engine ? this.#engine.report(report) : refused;
  }

  reportBytesMax(machine: string): number {
    return reportBytesMax(machine, this.view.registry);
  }

  /** The last revision written through this agent: its own lists show it. */
  #written = 0;

  #wrote(result: { change: UnitChange; revision: number }): UnitChange {
    this.#written = Math.max(this.#written, result.revision);
    return result.change;
  }

  async #lookForLeader(): Promise<void> {
    const leader = await this.#modules.leader.leader().catch(() => null);
    if (this.#closed) return;
    const leads = leader?.self === true;
    // Leadership may have gone elsewhere and come back between two looks.
    if (leads !== (this.#engine !== null) || this.#engine?.superseded) {
      this.#engine?.close();
      const options = { machineId: this.#options.machineId, ttlMs: this.#options.agentTtlMs };
      const modules = { ...this.#modules, view: this.view, onSuperseded: () => this.#lookAgain() };
      this.#engine = leads ? new EngineLoop(options, modules) : null;
    }
    if (leader) this.access.leaderIs(leader.url);
    // It has to hear of this machine before it can give it units, or may count on those it has.
    if (leader && leader.url !== this.#leaderSeen) this.#machine?.leaderChanged();
    this.#leaderSeen = leader?.url ?? null;
    if (!leader || !this.#stopListening) this.#lookAgain();
  }

  #lookAgain(): void {
    const { clock } = this.#modules;
    if (this.#closed) return;
    this.#timer ??= clock.at(Instant(clock.now() + leaderLookMs), () => {
      this.#timer = null;
      void this.#lookForLeader();
    });
  }

  async #startMachine(driver: UnitDriver): Promise<void> {
    const { agentTtlMs: ttlMs, incarnation, formerly } = this.#options;
    const { clock, logger } = this.#modules;
    this.#driver = driver;
    const machine = new MachineLoop(
      {
        machine: this.#description(),
        ttlMs,
        incarnation,
        ...(formerly && { formerly }),
      },
      {
        driver,
        view: this.view,
        clock,
        logger,
        send: (report) => this.access.report(report),
        confirmations: this.confirmations,
        guard: this.#modules.guard,
        lost: () => this.#lostDriver(),
      },
    );
    // From here on a loss is noticed, also before all that runs is known.
    this.#machine = machine;
    await machine.start();
    machine.registryChanged(null);
  }

  /** Takes over a driver that was opened again. Whatever goes wrong, the driver does not stay open. */
  async #takeDriver(driver: UnitDriver | null): Promise<void> {
    if (!driver) throw new Error("no unit driver is available");
    if (this.#closed) await driver.close();
    else await this.#startMachine(driver);
  }

  /** What runs goes on running; a new driver adopts it, if it is there before the fence fires. */
  #lostDriver(): void {
    this.#machine?.close();
    this.#machine = null;
    void this.#driver?.close();
    this.#driver = null;
    const { reopenDriver, clock, logger } = this.#modules;
    if (this.#closed || !reopenDriver) return;
    // A driver that is lost while it is taken over is told of twice; it is opened again once.
    this.#reopenTimer?.cancel();
    this.#reopenTimer = clock.at(Instant(clock.now() + reopenMs), () => {
      if (this.#closed) return;
      reopenDriver()
        .then((driver) => this.#takeDriver(driver))
        .catch((error: unknown) => {
          logger.warn({ problem: messageOf(error) }, "failed to reconnect to the service manager; retrying");
          this.#lostDriver();
        });
    });
  }

  /** Units are shown without an engine too. What was asked for since one was there last, nobody has seen done. */
  async #statesOrPresumed(
    names: readonly string[],
    read: () => Promise<readonly UnitStateView[]>,
  ): Promise<readonly UnitStateView[]> {
    try {
      return await read();
    } catch {
      const { registry } = this.view;
      const followedTo = Math.max(this.access.lastRevision, registry.resetRevision);
      return names.flatMap((name) => presumedStates(registry, name, followedTo));
    }
  }
}
