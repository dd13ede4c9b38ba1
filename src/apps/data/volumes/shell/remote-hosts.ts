/** VolumeHosts over the agents' client ports. Workers accept calls only from servers, so a server relays the data between two of them. */
import { Readable } from "node:stream";
import { conflict, ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import { type VolumeName, volumeId } from "../../../spec/model/volumes.ts";
import type { HostVolumes } from "../host/host-volumes.ts";
import { relay, streamOf } from "../host/relay.ts";
import {
  checkedRequest,
  checkedResult,
  type Operation,
  type RequestOf,
  type ResultOf,
} from "../host/requests.ts";
import type { Call } from "../host/respond.ts";
import { type HostCalls, onHost } from "./host-calls.ts";
import type { Directory, FoundDirectory, PoolOperation, Transfer, VolumeHosts } from "./ports.ts";

export interface RemoteHostsModules {
  readonly own: HostVolumes;
  readonly calls: HostCalls;
  /** The machines that may call all others. */
  readonly servers: () => Promise<readonly string[]>;
}

/** Node allows 16 KiB for the request line and all headers. */
const queryLengthMax = 12_000;
/** Each round of each standby has these. Performing one again, even late, at most makes the copy seem older than it is. */
const routineOperations: ReadonlySet<Operation> = new Set(["pool-inspect", "pool-snapshot", "pool-confirm"]);

export class RemoteVolumeHosts implements VolumeHosts {
  readonly #options: { readonly machineId: string; readonly name: string };
  readonly #modules: RemoteHostsModules;
  /** By volume and source: the last pass that a target has completed. Without it, a pass sends everything. */
  readonly #passes = new Map<string, { readonly copy: string; readonly pass: string }>();

  constructor(options: { readonly machineId: string; readonly name: string }, modules: RemoteHostsModules) {
    this.#options = options;
    this.#modules = modules;
  }

  /** Performs an operation on this host. */
  async serve(name: Operation, given: unknown, call: Call): Promise<unknown> {
    if (name === "pool-copy") return this.#relaySnapshot(checkedRequest(name, given), call);
    if (name !== "copy") return this.#modules.own.run(name, checkedRequest(name, given), call);
    const { from, to, isFinal } = checkedRequest(name, given);
    return this.#copy(from, to, isFinal, call);
  }

  async survey(
    machine: string,
    owner: string | null,
    signal: AbortSignal,
    measures = true,
  ): Promise<FoundDirectory[]> {
    const found = await this.#call(machine, "survey", { owner, measures }, { signal });
    return found
      .filter((each) => owner === null || each.owner === owner)
      .map(({ owner, name, generation, state, sizeBytes, subvolume }) => ({
        owner,
        name,
        generation,
        state,
        sizeBytes,
        ...(subvolume && { subvolume }),
      }));
  }

  async checkTarget(machine: string, { owner, name }: VolumeName, signal: AbortSignal): Promise<void> {
    await this.#call(machine, "check-target", { owner, name }, { signal });
  }

  async pullImage(machine: string, image: RequestOf<"pull">, signal: AbortSignal): Promise<void> {
    await this.#call(machine, "pull", image, { signal });
  }

  hasFiles(machine: string, path: string, signal: AbortSignal, orEmpty = false): Promise<boolean> {
    return this.#call(machine, "has-files", { path, orEmpty }, { signal });
  }

  measurePath(machine: string, path: string, signal: AbortSignal): Promise<number | null> {
    return this.#call(machine, "measure-path", { path }, { signal });
  }

  async saveImageData(machine: string, revision: number, signal: AbortSignal): Promise<void> {
    await this.#call(machine, "save-image-data", { revision }, { signal });
  }

  async awaitUnused(machine: string, { owner, name }: VolumeName, signal: AbortSignal): Promise<void> {
    await this.#call(machine, "await-unused", { owner, name }, { signal });
  }

  async settle(
    machine: string,
    { owner, name }: VolumeName,
    revision: number,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#call(machine, "settle", { volume: { owner, name }, revision }, { signal });
  }

  async delete(directory: Directory, state: "staged" | "any", signal: AbortSignal): Promise<void> {
    await this.#call(directory.machine, "delete", { ...bare(directory), state }, { signal });
  }

  async import(to: Directory, tar: Readable, { signal, progress }: Transfer): Promise<void> {
    async function* input(): AsyncGenerator<Buffer> {
      try {
        for await (const bytes of tar.iterator({ destroyOnReturn: false })) {
          progress(bytes.length);
          yield bytes;
        }
      } catch (error) {
        if (error instanceof ServiceError) throw error;
        throw unavailable("the upload of the archive was interrupted; send it again");
      }
    }
    await this.#call(to.machine, "import", bare(to), { signal, input: input() });
  }

  export(from: Directory, signal: AbortSignal): Promise<Readable> {
    return streamOf((call) => this.#call(from.machine, "export", bare(from), call), signal);
  }

  exportInstant(from: Directory, signal: AbortSignal): Promise<Readable> {
    return streamOf((call) => this.#call(from.machine, "export-instant", bare(from), call), signal);
  }

  async copy(
    from: Directory,
    to: Directory,
    { isFinal, ...transfer }: Transfer & { readonly isFinal: boolean },
  ): Promise<void> {
    const server = await this.#serverAmong([to.machine, from.machine]);
    if (server === undefined) return this.#copy(from, to, isFinal, transfer);
    await this.#call(server, "copy", { from: bare(from), to: bare(to), isFinal }, transfer);
  }

  pool<Name extends PoolOperation>(
    machine: string,
    name: Name,
    request: RequestOf<Name>,
    signal: AbortSignal,
  ): Promise<ResultOf<Name>> {
    return this.#call(machine, name, request, { signal });
  }

  async sendSnapshot(request: RequestOf<"pool-copy">, transfer: Transfer): Promise<void> {
    const server = await this.#serverAmong([request.to, request.from]);
    await (server === undefined
      ? this.#relaySnapshot(request, transfer)
      : this.#call(server, "pool-copy", request, transfer));
  }

  /** Undefined if this host should pass the data on itself. */
  async #serverAmong(ends: readonly string[]): Promise<string | undefined> {
    const servers = ends.includes(this.#options.machineId) ? [] : await this.#modules.servers();
    return ends.find((machine) => servers.includes(machine));
  }

  async #relaySnapshot(
    { project, snapshot, parent, from, to }: RequestOf<"pool-copy">,
    { signal, progress }: Call,
  ): Promise<undefined> {
    await relay(
      (call) => this.#call(from, "pool-send", { project, snapshot, parent }, call),
      (call) => this.#call(to, "pool-receive", { project, snapshot }, call),
      { signal, progress },
    );
  }

  async #copy(from: Directory, to: Directory, isFinal: boolean, call: Call): Promise<undefined> {
    const key = `${volumeId(from)} ${from.machine}`;
    const copy = JSON.stringify([bare(from), bare(to)]);
    const previous = this.#passes.get(key);
    // After a failure, the target's files match neither listing.
    this.#passes.delete(key);
    let base = previous?.copy === copy ? previous.pass : null;
    for (;;) {
      const { pass, isFull } = await this.#pass(from, to, { base, isFinal }, call);
      if (!isFinal) return void this.#passes.set(key, { copy, pass });
      if (await this.#isEqual(from, to, call.signal)) return;
      if (isFull)
        throw conflict(
          `the copy of volume ${volumeId(from)} differs from its source; check that no other program writes to it, and try again`,
        );
      base = null;
    }
  }

  async #pass(
    from: Directory,
    to: Directory,
    options: { base: string | null; isFinal: boolean },
    { signal, progress }: Call,
  ): Promise<ResultOf<"list">> {
    const source = { ...bare(from), to: to.generation };
    const listed = await this.#call(from.machine, "list", { ...source, ...options }, { signal });
    const { pass, isFull, hasRemoved, bytes } = listed;
    if (hasRemoved)
      await relay(
        (call) => this.#call(from.machine, "send-removed", { ...source, pass }, call),
        (call) => this.#call(to.machine, "receive-removed", bare(to), call),
        { signal },
      );
    await relay(
      (call) => this.#call(from.machine, "send-changed", { ...source, pass }, call),
      (call) => this.#call(to.machine, "receive-changed", { ...bare(to), isFull, bytes }, call),
      { signal, progress },
    );
    return listed;
  }

  async #isEqual(from: Directory, to: Directory, signal: AbortSignal): Promise<boolean> {
    const source = this.#call(
      from.machine,
      "digest-source",
      { ...bare(from), to: to.generation },
      { signal },
    );
    // On one host, both would use the same directory for their temporary files.
    if (from.machine === to.machine) await source;
    const digests = await Promise.all([
      source,
      this.#call(to.machine, "digest-staged", bare(to), { signal }),
    ]);
    return digests[0] === digests[1];
  }

  async #call<Name extends Operation>(
    machine: string,
    name: Name,
    request: RequestOf<Name>,
    call: Call,
  ): Promise<ResultOf<Name>> {
    if (machine !== this.#options.machineId) {
      const { calls } = this.#modules;
      const path = `/argosy/v1/host-volumes/${name}`;
      const json = JSON.stringify(request);
      const query = encodeURIComponent(json);
      // Only the lists of a pool's volumes get this long, and their operations have no other input.
      const response =
        query.length > queryLengthMax
          ? calls.run(machine, path, undefined, { ...call, input: Readable.from([Buffer.from(json)]) })
          : calls.run(machine, `${path}?request=${query}`, undefined, {
              ...call,
              isRoutine: routineOperations.has(name),
            });
      return checkedResult(name, await response);
    }
    try {
      return (await this.serve(name, request, call)) as ResultOf<Name>;
    } catch (error) {
      call.signal.throwIfAborted();
      throw onHost(this.#options.name, error);
    }
  }
}

/** Callers pass whole records, which must not end up in a URL. */
function bare({ owner, name, machine, generation, snapshot }: Directory): Directory {
  return { owner, name, machine, generation, ...(snapshot && { snapshot }) };
}
