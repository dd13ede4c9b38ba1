/** The tunnel's thread as the agent sees it: started, told, and ended with the process at the latest. */
import { writeSync } from "node:fs";
import process from "node:process";
import type { Worker } from "node:worker_threads";
import { messageOf } from "../../../base/errors.ts";
import { startThread } from "../../../host/thread/start-thread.ts";
import { TunnelError } from "./errors.ts";
import type { TunnelMessage, TunnelTask } from "./protocol.ts";

/** Megabytes of heap. Packets need none. */
const heapMegabytesMax = 16;
/** What is added to the eventfd: any number wakes. */
const ring = new BigUint64Array([1n]);

export class TunnelThread {
  readonly #worker: Worker;
  readonly #bell: number;
  readonly #ended = Promise.withResolvers<string | null>();
  #running = true;

  /** `ended` is called once, before `whenEnded` resolves: nothing reads the task's descriptors any more. Throws TunnelError. */
  constructor(task: TunnelTask, ended: () => void) {
    this.#bell = task.bell;
    this.#worker = startWorker(task);
    this.#worker.unref();
    let failure: string | null = null;
    // Node waits for its threads when it exits, and this one would sleep on.
    const end = (): void => this.tell("end");
    process.once("exit", end);
    this.#worker.on("error", (error) => {
      failure = messageOf(error);
    });
    this.#worker.on("exit", () => {
      this.#running = false;
      process.off("exit", end);
      ended();
      this.#ended.resolve(failure);
    });
  }

  /** Resolves with why the thread failed, if it did. */
  whenEnded(): Promise<string | null> {
    return this.#ended.promise;
  }

  /** Ends it, and resolves when it has ended. Until then the process lives. */
  async end(): Promise<void> {
    this.#worker.ref();
    this.tell("end");
    await this.whenEnded();
  }

  /** A thread that has ended hears nothing. */
  tell(message: TunnelMessage): void {
    if (!this.#running) return;
    this.#worker.postMessage(message);
    writeSync(this.#bell, ring);
  }
}

function startWorker(task: TunnelTask): Worker {
  const file = new URL("./worker.ts", import.meta.url);
  try {
    return startThread({
      name: "udp-tunnel",
      file,
      folder: "udp-tunnel",
      heapMegabytesMax,
      workerData: task,
    });
  } catch (error) {
    const text = `failed to start tunnel thread: ${messageOf(error)}`;
    throw new TunnelError(text, { code: "tunnel.thread" }, { cause: error });
  }
}
