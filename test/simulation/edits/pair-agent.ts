/** A host's real lease and gate, over a simulated network, clock and freezer. */

import { recordPairing } from "../../../src/apps/data/volumes/standby/shell/load-pairs.ts";
import { Pairs } from "../../../src/apps/data/volumes/standby/shell/pairs.ts";
import { namesUnder } from "../../../src/apps/rollout/controller/core/records.ts";
import { standbyOwner } from "../../../src/apps/spec/model/standby.ts";
import { volumeKeyPrefix } from "../../../src/apps/spec/model/volumes.ts";
import { formats } from "../../../src/base/format.ts";
import { silent } from "../../../src/base/ports.ts";
import { sleep } from "../../../src/base/sleep.ts";
import { ServiceError } from "../../../src/cluster/records/core/service-error.ts";
import type { Host } from "./host.ts";
import type { World } from "./world.ts";

const recordPrefix = volumeKeyPrefix + standbyOwner("");
const nothingSaved = { primaries: {}, standbys: {} };
const failure = (message: string) => new ServiceError("services.unavailable", message);

export class PairAgent {
  /** Null until the host has seen a standby, and while its agent is down. */
  pairs: Pairs | null = null;
  isRunning = true;
  /** How much faster than the world's its clock runs. */
  rate = 1;
  /** When its clock went on after a stop. */
  resumedAt = Number.NEGATIVE_INFINITY;
  readonly #host: Host;
  readonly #world: World;
  /** By project. */
  readonly #deadlines = new Map<string, number>();
  #saved = nothingSaved;
  #startedAt = Number.NEGATIVE_INFINITY;
  #stoppedMs = 0;
  #pause: { readonly since: number; readonly stopsClock: boolean; readonly late: (() => void)[] } | null =
    null;
  #isConfirming = false;

  readonly clock = {
    now: () =>
      ((this.#pause?.stopsClock ? this.#pause.since : this.#world.clock.now()) - this.#stoppedMs) * this.rate,
    wallMs: () => this.#world.clock.wallMs(),
    at: (at: number, fire: () => void) => {
      let timer: { cancel(): void };
      let isLive = true;
      const check = () => {
        if (!isLive) return;
        if (this.#pause) this.#pause.late.push(check);
        else if (this.clock.now() < at) arm();
        else fire();
      };
      const arm = () => {
        timer = this.#world.clock.at(
          Math.max(this.#world.clock.now(), Math.ceil(at / this.rate + this.#stoppedMs + 1e-6)),
          check,
        );
      };
      arm();
      return {
        cancel() {
          isLive = false;
          timer.cancel();
        },
      };
    },
  };

  constructor(host: Host, world: World) {
    this.#host = host;
    this.#world = world;
  }

  get isPaused(): boolean {
    return this.#pause !== null;
  }

  isFrozen(project: string): boolean {
    return this.isPaused || this.clock.now() >= (this.#deadlines.get(project) ?? 0);
  }

  /** Call it when the host's registry or its replicas may have changed. */
  follow(): void {
    const { registry } = this.#host;
    const projects = namesUnder(recordPrefix, registry.records.keys());
    if (!this.isRunning || registry.format < formats.pairs || (!this.pairs && projects.length === 0)) return;
    this.pairs ??= this.#open();
    this.pairs.follow([...new Set([...projects, ...this.pairs.projects])]);
    this.pairs.replicasChanged();
    this.#confirm();
  }

  crash(): void {
    this.pairs?.close();
    this.pairs = null;
    this.isRunning = false;
  }

  /** It goes on with the saved roles, and reads the registry only if it reaches the leader. */
  start(): void {
    if (this.isRunning) return;
    this.isRunning = true;
    this.#startedAt = this.clock.now();
    this.pairs = this.#open();
  }

  powerOff(): void {
    this.crash();
    this.resume();
    this.#saved = nothingSaved;
    this.#deadlines.clear();
  }

  pause(stopsClock: boolean): void {
    this.#pause ??= { since: this.#world.clock.now(), stopsClock, late: [] };
  }

  resume(): void {
    const pause = this.#pause;
    this.#pause = null;
    if (pause?.stopsClock) {
      this.#stoppedMs += this.#world.clock.now() - pause.since;
      this.resumedAt = this.#world.clock.now();
    }
    for (const check of pause?.late ?? []) check();
  }

  /** The world has no periodic reports, so this stands in for their confirmations. */
  #confirm(): void {
    if (this.#isConfirming) return;
    this.#isConfirming = true;
    const step = () => {
      if (this.#host.isReachable) {
        // As in src/units/shell/confirmations.ts, a confirmation counts only after the registry that came with it.
        this.follow();
        this.pairs?.confirmed(this.clock.now() + this.#host.fenceMs);
      }
      this.clock.at(this.clock.now() + this.#host.fenceMs / 3, step);
    };
    step();
  }

  #open(): Pairs {
    const host = this.#host;
    const world = this.#world;
    const pairs = new Pairs(this.#saved, this.#startedAt, {
      cluster: {
        machine: host.id,
        get registry() {
          return host.registry;
        },
      },
      clock: this.clock,
      logger: silent,
      freezer: {
        canFreeze: true,
        allow: async (project, until) => {
          const wasFrozen = this.isFrozen(project);
          this.#deadlines.set(project, until);
          if (!wasFrozen || this.isFrozen(project)) return;
          world.onRun?.();
          host.wake();
        },
        release: async (project) => void this.#deadlines.delete(project),
      },
      peers: {
        grant: (standby, request, signal) => this.#call(standby, signal, (peer) => peer.grant(request)),
        copy: (standby, { project, subvolume, key }, signal) =>
          world.pools.directRound({ from: host.id, to: standby, project, subvolume }, (store) =>
            this.#call(standby, signal, async (peer) => {
              if (!peer.accepts(project, key)) throw failure("the key is not accepted");
              await sleep(world.clock, world.roundMs);
              if (!world.host(standby).isOn) throw failure("the transfer was interrupted");
              store();
              if (!peer.accepts(project, key)) throw failure("the key is not accepted");
            }),
          ),
      },
      requestPairing: (request) =>
        this.#send(
          () => host.isReachable,
          undefined,
          () => recordPairing(world.controller, host.id, request),
        ),
      hasLeasedReplicas: (project) => host.hasLeasedReplicas(project),
      save: (saved) => {
        this.#saved = structuredClone(saved);
      },
    });
    if (host.isReachable) pairs.confirmed(this.clock.now() + host.fenceMs);
    return pairs;
  }

  #call(machine: string, signal: AbortSignal, work: (peer: Pairs) => Promise<unknown>) {
    const peer = this.#world.host(machine);
    const isLinked = () => this.#host.reachesPeers && peer.reachesPeers && peer.agent.pairs !== null;
    return this.#send(isLinked, signal, () => work(peer.agent.pairs!));
  }

  /** A request that has left may take effect long after its sender has given up on it. */
  #send(isLinked: () => boolean, signal: AbortSignal | undefined, work: () => Promise<unknown>) {
    const { clock, delayMs } = this.#world;
    return new Promise((resolve, reject) => {
      const abort = () => reject(signal!.reason);
      const timer = this.clock.at(this.clock.now() + (signal ? 30_000 : 1500), () =>
        reject(failure("no response")),
      );
      signal?.addEventListener("abort", abort);
      if (!isLinked()) return;
      const respond = (settle) => (value) =>
        this.clock.at(this.clock.now() + delayMs(), () => {
          if (!isLinked()) return;
          timer.cancel();
          signal?.removeEventListener("abort", abort);
          settle(value);
        });
      clock.at(clock.now() + delayMs(), () => {
        // Only the leader is sure to be still there.
        if (!signal || isLinked()) work().then(respond(resolve), respond(reject));
      });
    });
  }
}
