/** Starts a thread of the agent. Its program is a `worker.ts` file, which the executable holds as an asset (build/bundle.ts). */
import { getAsset, isSea } from "node:sea";
import { Worker } from "node:worker_threads";

export interface ThreadProgram {
  readonly name: string;
  /** The program where there are sources. */
  readonly file: URL;
  /** The name of the folder that holds the file, which also names the asset. */
  readonly folder: string;
  /** Beyond this many megabytes of heap the thread is ended; the default would be as large as the agent's. An eighth is for young objects. */
  readonly heapMegabytesMax: number;
  /** What it begins with. */
  readonly workerData?: unknown;
}

/** Throws if the system gives no thread. */
export function startThread({ name, file, folder, heapMegabytesMax, workerData }: ThreadProgram): Worker {
  const options = {
    name,
    workerData,
    execArgv: [],
    resourceLimits: {
      maxOldGenerationSizeMb: heapMegabytesMax,
      maxYoungGenerationSizeMb: heapMegabytesMax / 8,
    },
  };
  if (!isSea()) return new Worker(file, options);
  return new Worker(getAsset(`${folder}.worker.ts`, "utf8"), { ...options, eval: true });
}
