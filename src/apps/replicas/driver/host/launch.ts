/**
 * One attempt to start a replica. After its signal is aborted, it enters no further phase.
 *
 *     image -> secrets -> volumes -> queued -> prepare -> admit -> mark -> start
 *                                    '----------- holds the volumes -----------'
 *
 * The phases from `prepare` on are one step of the replica's queue, so a stop waits for them and then undoes them.
 */

import { utf8 } from "../../../../base/bytes.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import { hasMembership } from "../../../spec/model/membership.ts";
import { valuesSecret } from "../../../spec/model/names.ts";
import { isSameSlot } from "../core/image-data.ts";
import type { ReplicaMonitor } from "../core/monitor.ts";
import type { ReplicaUnit } from "../core/unit.ts";
import { type GateVerdict, gateVerdict } from "../core/volume-gate.ts";
import { fetchImage, type ImageFacts } from "./image-facts.ts";
import type { Mounts } from "./mounts.ts";
import type { Failure, ReplicaHost } from "./replica-host.ts";
import type { ReplicaResources } from "./resources.ts";
import { fetchSecrets, prepareFiles } from "./run-files.ts";

const phases = ["image", "secrets", "volumes", "queued", "prepare", "admit", "mark", "start"] as const;
export type LaunchPhase = (typeof phases)[number];

interface LaunchContext {
  readonly unit: ReplicaUnit;
  readonly host: ReplicaHost;
  readonly monitor: ReplicaMonitor;
  readonly resources: Readonly<ReplicaResources>;
  /** Reports the replica's state. */
  readonly report: (pulledBytes?: number) => void;
}

const pullReportMs = 1000;

export class Launch {
  readonly #signal: AbortSignal;
  readonly #context: LaunchContext;
  #phase: LaunchPhase = "image";

  constructor(signal: AbortSignal, context: LaunchContext) {
    this.#signal = signal;
    this.#context = context;
  }

  get holdsVolumes(): boolean {
    return phases.indexOf(this.#phase) > phases.indexOf("volumes");
  }

  /** Returns a failure that counts as a failed start. Throws one that may pass, or the signal's reason. */
  async run(order: number): Promise<Failure | null> {
    const { unit, host, monitor, resources, report } = this.#context;
    if (unit.settings.network === "overlay" && !unit.settings.pullOnly)
      void host.overlay.then((overlay) => overlay?.prepare());
    const image = await this.#fetchImage();
    if ("problem" in image) return image;
    if (unit.settings.pullOnly) return null;
    this.#enter("secrets");
    const secrets = await fetchSecrets(unit, host);
    const values = secrets.get(valuesSecret);
    if (values) resources.useValues(JSON.parse(utf8.decode(values)));
    for (;;) {
      this.#enter("volumes");
      const verdict = this.#verdict();
      if (verdict.type === "launch") {
        // With an await between the verdict and this line, two launches could both pass.
        this.#enter("queued");
        return resources.step(() => this.#start(order, secrets, { volumes: verdict.volumes, ...image }));
      }
      monitor.waiting(verdict.problem);
      report();
      await host.local.nextChange(this.#signal);
    }
  }

  async #start(
    order: number,
    secrets: ReadonlyMap<string, Uint8Array>,
    mounts: Mounts & ImageFacts,
  ): Promise<Failure | null> {
    const { unit, host, monitor, resources, report } = this.#context;
    const { service, networks, mode } = unit.settings;
    this.#enter("prepare");
    await resources.stopUnit();
    await resources.prepareNamespace();
    const problem =
      (await prepareFiles(unit, secrets, host, mounts.image)) ?? (await resources.mount(mounts));
    if (problem !== null) return { problem };
    await resources.writePrivateFiles();
    monitor.useCheck(resources.healthCheck);
    await resources.connect();
    this.#enter("admit");
    const [address] = resources.addresses;
    if (address && hasMembership(unit.settings)) {
      report();
      await host.admission?.admit({ service, unit: unit.name, address, isIsolated: networks !== undefined });
    }
    this.#enter("mark");
    if (resources.lease?.isFrozen) throw unavailable(resources.lease.problem);
    if (mode === "job") await resources.markJob(order, this.#signal);
    this.#enter("start");
    const refusal = await resources.startUnit(order);
    const { earlierRestarts } = monitor;
    if (earlierRestarts !== resources.record.earlierRestarts)
      await resources.save({ earlierRestarts }).catch(resources.warn);
    return refusal;
  }

  #enter(phase: LaunchPhase): void {
    this.#signal.throwIfAborted();
    this.#phase = phase;
  }

  #fetchImage(): Promise<ImageFacts | Failure> {
    const { unit, host, monitor, resources, report } = this.#context;
    const signal = this.#signal;
    let reportAt = 0;
    const pulling = (bytes: number): void => {
      if (signal.aborted || host.clock.now() < reportAt) return;
      reportAt = host.clock.now() + pullReportMs;
      monitor.progress(`pulling image ${unit.settings.container?.image}`);
      report(bytes);
    };
    const hasFailed = monitor.state.health === "unhealthy";
    return fetchImage(unit, host, { previous: resources.record.image ?? null, hasFailed, signal, pulling });
  }

  #verdict(): GateVerdict {
    const { unit, host, resources } = this.#context;
    // A one-off replica can delete the files.
    const fullDisk = !unit.settings.oneOff && host.fullDiskStops.get(unit.settings.service);
    if (fullDisk) return { type: "wait", problem: fullDisk };
    const earlier = predecessorOf(this.#context);
    if (earlier) {
      const problem = `waiting for ${earlier.name} to stop, because it has the data of the image's VOLUME`;
      return { type: "wait", problem };
    }
    if (unit.settings.volumes.length === 0) return { type: "launch", volumes: [] };
    const running = host.local
      .all()
      .flatMap((other) => (other.unit !== unit && other.mayRun ? other.unit : []));
    const verdict = gateVerdict(unit, running, host.cluster);
    const { lease } = resources;
    return verdict.type === "launch" && lease?.isFrozen ? { type: "wait", problem: lease.problem } : verdict;
  }
}

/** A deleted replica that is still loaded, and whose image's VOLUME this one may inherit or seed a volume from. */
function predecessorOf({ unit, host, resources }: LaunchContext): ReplicaUnit | undefined {
  const { service } = unit.settings;
  const own = resources.imageData;
  const { units } = host.cluster.registry;
  if (!own || !units.has(unit.name)) return undefined;
  return host.local.all().find((other) => {
    if (other.unit.settings.service !== service || units.has(other.unit.name)) return false;
    const data = other.imageData;
    return data !== null && data.targets.length > 0 && isSameSlot(data, own);
  })?.unit;
}
