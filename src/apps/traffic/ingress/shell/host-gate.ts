/** Runs the gate from the first gated route until the proxy is removed, because an old worker may need it after the last one. */
import { existsSync } from "node:fs";
import process from "node:process";
import { messageOf } from "../../../../base/errors.ts";
import { jsonOrNull } from "../../../../base/json.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import type { RegistryView } from "../../../../units/shell/registry-view.ts";
import type { PeerCalls } from "../../../data/volumes/standby/shell/peer-ports.ts";
import { proxyFiles } from "../core/names.ts";
import { GateSocket } from "../host/gate-socket.ts";
import { RunDirectory } from "../host/run-directory.ts";
import { type SavedGate, WriteGate, type WriteGateModules } from "./write-gate.ts";

export interface HostGateModules
  extends Pick<WriteGateModules, "proxyUpdated" | "observe" | "clock" | "logger"> {
  readonly view: Pick<RegistryView, "registry" | "onChange">;
  readonly peers: () => Promise<Pick<PeerCalls, "confirmWrites">>;
}

export class HostGate {
  /** Why the gate could not be started. */
  problem: string | null = null;
  readonly #files: RunDirectory;
  readonly #modules: HostGateModules;
  readonly #queue = new SerialQueue();
  readonly #writes = new SharedRun(() => this.#write());
  #running: { readonly gate: WriteGate; readonly socket: GateSocket } | null = null;
  #saved: string | null = null;
  #wanted: string | null = null;

  constructor(runDirectory: string, modules: HostGateModules) {
    this.#files = new RunDirectory(runDirectory);
    this.#modules = modules;
    modules.view.onChange(({ records }) => this.#running?.gate.registryChanged(records));
  }

  /** Starts it if the previous agent ran it. That needs no registry. */
  async resume(): Promise<void> {
    if (existsSync(`${this.#files.path}/${proxyFiles.gateState}`)) await this.start();
  }

  /** It can be repeated. A failure appears in `problem`. */
  start(): Promise<void> {
    return this.#queue.run(async () => {
      try {
        if (!this.#running) await this.#start();
        this.problem = null;
      } catch (error) {
        await this.#stop();
        this.problem = `writes to projects with a standby get status 504, because the agent cannot listen for the proxy: ${messageOf(error)}`;
      }
    });
  }

  stop(): Promise<void> {
    this.problem = null;
    return this.#queue.run(() => this.#stop());
  }

  setBypassed(projects: readonly string[]): void {
    this.#running?.gate.setBypassed(projects);
  }

  async #start(): Promise<void> {
    const { view, peers } = this.#modules;
    await this.#files.create();
    this.#saved = await this.#files.read(proxyFiles.gateState);
    const saved: SavedGate | null = jsonOrNull(this.#saved ?? "null");
    // This fetches the hosts' addresses while the servers are up.
    peers().catch(() => {});
    const gate = new WriteGate(saved, {
      ...this.#modules,
      registry: view.registry,
      confirmWrites: async (...call) => (await peers()).confirmWrites(...call),
      uptimeMs: () => Number(process.hrtime.bigint()) / 1e6,
      save: (next) => {
        this.#wanted = JSON.stringify(next);
        void this.#writes.run();
      },
    });
    this.#running = { gate, socket: new GateSocket(gate) };
    await this.#running.socket.listen(this.#files);
  }

  async #stop(): Promise<void> {
    this.#running?.socket.close();
    this.#running?.gate.close();
    this.#running = null;
    await this.#writes.run();
    this.#wanted = null;
  }

  /** An outdated file is safe: a primary that has been replaced confirms nothing, and a failover that the file lacks counts as new. */
  async #write(): Promise<void> {
    const text = this.#wanted;
    if (text === null || text === this.#saved) return;
    try {
      await this.#files.write(proxyFiles.gateState, text);
      this.#saved = text;
    } catch (error) {
      this.#modules.logger.warn({ problem: messageOf(error) }, "failed to save the projects' primaries");
    }
  }
}
