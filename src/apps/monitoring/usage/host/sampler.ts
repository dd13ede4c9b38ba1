/** Takes one sample of a host and its replicas. */
import type { Clock } from "../../../../base/ports.ts";
import type { Steps } from "../../../../base/steps.ts";
import { runSliced } from "../../../../base/time-slice.ts";
import type { ReplicaSample, Sample } from "../core/samples.ts";
import type { Limits } from "../core/views.ts";
import type { KernelFiles } from "./kernel-files.ts";
import { readDisks, readInterfaces, readMachine } from "./machine.ts";
import { ReplicaReader, type UnitPlace } from "./replicas.ts";

export interface MeasuredReplica extends Limits {
  readonly unit: string;
  readonly service: string;
  readonly place: UnitPlace;
  /** The host's end of its veth pair; null on the host's network. */
  readonly link: string | null;
}

export interface SampleSources {
  readonly files: KernelFiles;
  readonly diskPaths: readonly string[];
  replicas(): readonly MeasuredReplica[];
  routes(): Promise<Sample["routes"]>;
  readonly clock: Clock;
}

const sliceMs = 3;

export async function takeSample(sources: SampleSources): Promise<Sample> {
  const { diskPaths, clock } = sources;
  const [disks, routes] = await Promise.all([readDisks(diskPaths), sources.routes()]);
  return { at: clock.now(), disks, routes, ...(await runSliced(readCounters(sources), sliceMs, clock)) };
}

function* readCounters(sources: SampleSources): Steps<Pick<Sample, "host" | "replicas">> {
  const { files } = sources;
  const interfaces = new Map(readInterfaces(files));
  const host = readMachine(files, interfaces);
  const replicas = new Map<string, ReplicaSample>();
  let reader: ReplicaReader | undefined;
  for (const { unit, place, link, ...settings } of sources.replicas()) {
    reader ??= new ReplicaReader(files);
    const counters = yield* reader.read(unit, place);
    if (!counters) continue;
    const traffic = link === null ? undefined : interfaces.get(link);
    // The replicas of a pod share one link, which counts for the first of them.
    if (link !== null) interfaces.delete(link);
    replicas.set(unit, {
      ...settings,
      ...counters,
      receivedBytes: traffic?.sent ?? null,
      sentBytes: traffic?.received ?? null,
    });
    yield;
  }
  return { host, replicas };
}
