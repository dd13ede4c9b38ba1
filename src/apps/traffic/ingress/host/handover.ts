/**
 * Passes the listening sockets from the HAProxy in one unit to a new one in the other. The previous process then finishes its requests,
 * as a worker does after a reload. Methods reject with operating errors.
 */
import { link, lstat, rename } from "node:fs/promises";
import process from "node:process";
import { errnoOf, unlessMissing } from "../../../../base/errors.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import { proxyFiles } from "../core/names.ts";
import { supportedVersion } from "../core/output.ts";
import { containerOf, type ImageProgram, type ProxyUnitName, renderUnit } from "../core/unit.ts";
import { isDown, isStuck, ProxyError } from "./errors.ts";
import type { ProxyUnit } from "./ingress-unit.ts";
import { type Lifetime, Master, waitFor } from "./master.ts";
import { inspect, openFilesLimit } from "./program.ts";
import type { RunDirectory } from "./run-directory.ts";
import { RuntimeApi } from "./runtime-api.ts";

export interface HandoverModules extends Lifetime {
  readonly files: RunDirectory;
  readonly unit: ProxyUnit;
  readonly commands: Pick<Commands, "run">;
}

/** Changes of replicas wait for a handover. */
const stepMs = 30_000;
/** A new process may bind the same paths. Hard links with this suffix keep the previous one's sockets reachable. */
const suffix = ".old";
const sockets = [
  proxyFiles.masterSocket,
  proxyFiles.workerSocket,
  `${proxyFiles.sockets}/Http`,
  `${proxyFiles.sockets}/Https`,
];

export class Handover {
  readonly previous: Master;
  readonly #previousApi: RuntimeApi;
  readonly #modules: HandoverModules;

  constructor(modules: HandoverModules) {
    this.#modules = modules;
    this.#previousApi = new RuntimeApi(modules.files.path, suffix);
    this.previous = new Master(this.#previousApi, modules, true);
  }

  async prepare(): Promise<void> {
    const { files } = this.#modules;
    for (const name of sockets) {
      await files.remove(name + suffix);
      await link(`${files.path}/${name}`, `${files.path}/${name}${suffix}`);
    }
  }

  /** Resolves to the new version when both processes accept connections. */
  async start(name: ProxyUnitName, program: ImageProgram): Promise<string> {
    const { files, unit } = this.#modules;
    const options = { name, directory: files.path, openFiles: await openFilesLimit() };
    const api = new RuntimeApi(files.path);
    await unit.start(renderUnit(program, { ...options, phase: "taking-over" }), name);
    const version = await waitFor("start", stepMs, this.#modules, async () => {
      if (unit.hasExited)
        throw new ProxyError(`HAProxy exited at its start (see agent logs ${containerOf(name)})`);
      // The workers share their socket, so only the new master can tell. The previous master's socket has two links.
      const socket = await unlessMissing(lstat(`${files.path}/${proxyFiles.masterSocket}`));
      return socket?.nlink === 1 && supportedVersion(await api.master("@1 show info").catch(() => ""));
    });
    await unit.redefine(renderUnit(program, options), name);
    return version;
  }

  /** Undoes `start`. */
  async cancel(name: ProxyUnitName): Promise<void> {
    const { files, unit } = this.#modules;
    await unit.remove(name);
    for (const socket of sockets)
      await unlessMissing(rename(`${files.path}/${socket}${suffix}`, `${files.path}/${socket}`));
  }

  /** Resolves when the previous process no longer accepts connections. It can be repeated. */
  async stopPrevious(name: ProxyUnitName, program: ImageProgram): Promise<void> {
    const { files, unit, commands } = this.#modules;
    const options = { name, directory: files.path, openFiles: await openFilesLimit() };
    await unit.redefine(renderUnit(program, { ...options, phase: "stopping" }), name);
    const pid = Number(await inspect("container", containerOf(name), "State.Pid", commands));
    try {
      // AppArmor may deny the signal of `podman kill`.
      if (pid > 1) process.kill(pid, "SIGUSR1");
    } catch (error) {
      if (errnoOf(error) !== "ESRCH") throw error;
    }
    await waitFor("stop its previous process", stepMs, this.#modules, () =>
      this.#previousApi.master("@1 show info").then((info) => !info.includes("Stopping: 0"), isDown),
    ).catch((error: unknown) => (isStuck(error) ? unit.remove(name) : Promise.reject(error)));
  }

  hasPreviousExited(): Promise<boolean> {
    return this.#previousApi.processes().then(() => false, isDown);
  }
}
