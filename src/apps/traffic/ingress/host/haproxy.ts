/** A running HAProxy and the files that it would be restarted from. Calls must not overlap. They reject with operating errors. */

import type { Logger } from "../../../../base/ports.ts";
import { ingressUnit } from "../../../spec/model/ingress.ts";
import {
  type CertificateChanges,
  certificateChanges,
  certificateCommands,
  certificateList,
  type Presented,
} from "../core/certificates.ts";
import type { ProxyConfig } from "../core/config.ts";
import { lacksGateVariable } from "../core/gate.ts";
import { holdChanges, holdsFile, rejectionsIn } from "../core/hold.ts";
import { timesMap } from "../core/latency.ts";
import { proxyFiles } from "../core/names.ts";
import {
  addCounts,
  firstError,
  parseActivity,
  parseBusyBackends,
  parseBusyServers,
  parseCounts,
  parseServers,
  type ServerUse,
  supportedVersion,
} from "../core/output.ts";
import {
  backendsIn,
  disabledServers,
  serverCommands,
  unprotectedBackends,
  type WantedServers,
  withoutServers,
  withServers,
} from "../core/servers.ts";
import { noRequests, type Tallies, type TimedCounts } from "../core/state.ts";
import {
  type ImageProgram,
  otherUnit,
  type ProxyProgram,
  type ProxyUnitName,
  renderUnit,
} from "../core/unit.ts";
import { isDown, ProxyError } from "./errors.ts";
import { Handover, type HandoverModules } from "./handover.ts";
import { Master, waitFor } from "./master.ts";
import { Meter } from "./meter.ts";
import { assertPortsFree, openFilesLimit } from "./program.ts";
import { RuntimeApi } from "./runtime-api.ts";

export interface HaproxyModules extends HandoverModules {
  readonly logger: Logger;
}

/** What the next agent needs in order to adopt the process. */
interface Saved {
  readonly program: ProxyProgram | null;
  /** The unit that serves. */
  readonly unit: ProxyUnitName;
  /** What the process in the other unit is doing. */
  readonly other: "starting" | "stopping" | "draining" | null;
  readonly certificates: readonly Presented[];
  /** The files may differ from what the worker has loaded. */
  readonly needsReload: boolean;
  /** Of earlier workers, by backend. */
  readonly counts: readonly [string, TimedCounts][];
}

const savedFile = "state.json";
/** The time that a replaced process gets to finish its requests, as long as a replica gets to respond. */
const drainMs = 300_000;
const startMs = 120_000;
const reloadMs = { base: 20_000, perRouteOrCertificate: 20 } as const;
/** More changes are faster with a reload, and would delay target changes for longer. */
const runtimeCertificatesMax = 50;
const showBackends = "show stat -1 2 -1";

export class Haproxy {
  readonly master: Master;
  /** From the latest response of a worker. A restart by the service manager can change it too. */
  lastVersion: string | null = null;
  readonly #modules: HaproxyModules;
  readonly #api: RuntimeApi;
  readonly #handover: Handover;
  #meter: Meter;
  #drainUntil: number | null = null;
  #saved: Saved = {
    program: null,
    unit: ingressUnit,
    other: null,
    certificates: [],
    needsReload: true,
    counts: [],
  };
  #config: string | null = null;
  #configFile: string | null = null;
  /** During a reload, what the previous worker has. */
  #outgoing: { readonly config: string | null; readonly counts: Map<string, TimedCounts> } | null = null;
  /** Of the current worker. Null if they must be read again. */
  #servers: Map<string, Map<string, boolean>> | null = null;
  /** `ended` until the last rejections have been read. */
  #holds: "active" | "ended" | "none" = "none";
  #disabledAtLastSweep = new Set<string>();

  constructor(modules: HaproxyModules) {
    this.#modules = modules;
    this.#api = new RuntimeApi(modules.files.path);
    this.#meter = new Meter(this.#api);
    this.#handover = new Handover(modules);
    this.master = new Master(this.#api, modules);
  }

  get saved(): Saved {
    return this.#saved;
  }

  get isHandingOver(): boolean {
    return this.#saved.other !== null || this.#saved.unit !== ingressUnit;
  }

  /** The master of a replaced process that may still have requests. */
  get previousMaster(): Master | null {
    return this.#saved.other === "draining" ? this.#handover.previous : null;
  }

  /** Without servers. */
  get config(): string | null {
    return this.#config;
  }

  /** A reload that takes longer is stuck. */
  get reloadLimitMs(): number {
    const count = this.#saved.certificates.length + backendsIn(this.#config ?? "").length;
    return reloadMs.base + count * reloadMs.perRouteOrCertificate;
  }

  async adopt(): Promise<void> {
    const { files } = this.#modules;
    await files.create();
    this.#saved = { ...this.#saved, ...JSON.parse((await files.read(savedFile)) ?? "{}") };
    this.#configFile = await files.read(proxyFiles.config);
    this.#config = this.#configFile && withoutServers(this.#configFile);
    // Commands could reach either of two processes until then. `continueHandover` repeats it, and reports a failure.
    await this.#leaveOneListening().catch(() => {});
  }

  /** Null if it does not run. It may overlap other calls. */
  async version(): Promise<string | null> {
    try {
      this.lastVersion = supportedVersion(await this.#api.worker("show info"));
      return this.lastVersion ?? "of an unknown version";
    } catch (error) {
      if (isDown(error)) return null;
      throw error;
    }
  }

  /** Whether the current worker has gated routes whose responses it cannot hold. It may overlap other calls. */
  async lacksGate(): Promise<boolean> {
    if (!this.#config?.includes(lacksGateVariable)) return false;
    return (await this.#api.worker(`get var ${lacksGateVariable}`)).includes("value=<1>");
  }

  /** The requests that have succeeded or failed since the previous call. It may overlap calls of other methods. */
  async newRequests(): Promise<Tallies> {
    if (this.#saved.other === "starting" || this.#saved.other === "stopping") return new Map();
    const output = await this.#api.worker("show info", "show stat -1 1 -1");
    this.lastVersion = supportedVersion(output);
    const { clock } = this.#modules;
    const added = await this.#meter.read(parseActivity(output), clock.now(), clock.wallMs());
    return this.#holds === "none" ? added : new Map([...added, ...(await this.#takeRejections())]);
  }

  async #takeRejections(): Promise<Tallies> {
    if (this.#holds === "ended") this.#holds = "none";
    const map = `${this.#modules.files.path}/${holdsFile}`;
    const counts = [...rejectionsIn(await this.#api.worker(`show map ${map}`))];
    await this.#api.worker(...counts.map(([key]) => `del map ${map} ${key}`));
    return new Map(counts.map(([key, count]) => [key, { ...noRequests, requests: count, failures: count }]));
  }

  async setServers(all: WantedServers): Promise<void> {
    if (this.#config === null) return;
    const wanted = await this.#permitted(this.#config, all);
    // A full tmpfs must not keep a removed target in service.
    const [written] = await Promise.allSettled([this.#writeConfig(this.#config, wanted)]);
    try {
      const previous = this.#outgoing?.config;
      const error = await this.#changeServers(previous ? await this.#permitted(previous, wanted) : wanted);
      await this.#setHolds(wanted);
      if (error) throw new ProxyError(`HAProxy rejected a change of replicas: ${error}`);
    } catch (error) {
      this.#servers = null;
      throw error;
    }
    if (written.status === "rejected") throw written.reason;
  }

  /** `pems` has the new and renewed certificates by file. If the runtime API fails, `saved.needsReload` is set. */
  async setCertificates(
    certificates: readonly Presented[],
    pems: ReadonlyMap<string, string>,
  ): Promise<void> {
    const { files } = this.#modules;
    const { needsReload } = this.#saved;
    const changes = certificateChanges(this.#saved.certificates, certificates);
    const count = Object.values(changes).flat().length;
    if (count === 0 && !needsReload) return;
    await this.#save({ needsReload: true });
    for (const [file, pem] of pems) await files.write(`${proxyFiles.certificates}/${file}`, pem);
    await files.write(proxyFiles.certificateList, certificateList(files.path, certificates));
    const isLoaded = !needsReload && count <= runtimeCertificatesMax && (await this.#load(changes, pems));
    await this.#save({ certificates, needsReload: !isLoaded });
    await files.keepOnly(
      proxyFiles.certificates,
      certificates.map(({ file }) => file),
    );
  }

  /** Ends the running process, if there is one. */
  async start(program: ProxyProgram, config: ProxyConfig, wanted: WantedServers): Promise<void> {
    const { files, unit, logger, clock } = this.#modules;
    await unit.remove();
    this.#outgoing = null;
    await assertPortsFree();
    await this.#install(config, wanted);
    await files.write(holdsFile, holdChanges(wanted, "", files.path, clock.wallMs()).text);
    await this.#save({ program, unit: ingressUnit, other: null, counts: [] });
    await unit.start(renderUnit(program, { directory: files.path, openFiles: await openFilesLimit() }));
    await waitFor("start", startMs, this.#modules, async () => {
      if (await this.version().catch(() => null)) return true;
      if (!unit.hasExited) return false;
      await unit.remove();
      throw new ProxyError("HAProxy exited at its start; see agent logs argosy-ingress");
    });
    await this.#save({ needsReload: false });
    await files.keepOnly(proxyFiles.maps, config.maps.keys());
    logger.info({ program: program.type === "host" ? program.path : program.image }, "proxy started");
  }

  /** Replaces the running process without closing its sockets. If the new one does not start, the running one stays. */
  async handOver(program: ImageProgram): Promise<void> {
    const unit = otherUnit(this.#saved.unit);
    const counts = [...(await this.counts())].filter(([, { requests }]) => requests > 0);
    await this.#handover.prepare();
    await this.#save({ other: "starting" });
    try {
      this.lastVersion = await this.#handover.start(unit, program);
      await this.#save({ program, unit, other: "stopping", counts });
    } finally {
      await this.#leaveOneListening();
    }
    this.#modules.logger.info({ program: program.image, unit }, "proxy replaced");
  }

  /** Removes the replaced process once it is done, and then returns to the main unit. */
  async continueHandover(): Promise<void> {
    const { unit, clock } = this.#modules;
    await this.#leaveOneListening();
    if (this.#saved.other === "draining") {
      this.#drainUntil ??= clock.now() + drainMs;
      if (clock.now() < this.#drainUntil && !(await this.#handover.hasPreviousExited())) return;
      await unit.remove(otherUnit(this.#saved.unit));
      await this.#save({ other: null });
    }
    const { program } = this.#saved;
    if (this.#saved.unit !== ingressUnit && program?.type === "image") await this.handOver(program);
  }

  /** Records another name or refresh of the image that already runs. */
  relabel(program: ImageProgram): Promise<void> {
    return this.#save({ program });
  }

  async #leaveOneListening(): Promise<void> {
    const { program, unit, other } = this.#saved;
    if (other === "starting") await this.#handover.cancel(otherUnit(unit));
    else if (other === "stopping" && program?.type === "image")
      await this.#handover.stopPrevious(otherUnit(unit), program);
    else return;
    this.#servers = null;
    this.#drainUntil = null;
    // Workers in different containers can have the same process ID.
    this.#meter = new Meter(this.#api);
    await this.#save({ other: other === "starting" ? null : "draining" });
  }

  /** Writes the files for `master.reload`. Servers can still be changed until `finishReload`. */
  async prepareReload(config: ProxyConfig, wanted: WantedServers): Promise<void> {
    this.#outgoing = { config: this.#outgoing?.config ?? this.#config, counts: await this.counts() };
    await this.#install(config, wanted);
  }

  async finishReload(isLoaded: boolean, config: ProxyConfig, wanted: WantedServers): Promise<void> {
    const { files, logger } = this.#modules;
    const { config: previous, counts } = this.#outgoing!;
    this.#outgoing = null;
    this.#servers = null;
    if (!isLoaded) {
      if (previous !== null) await this.#writeConfig(previous, await this.#permitted(previous, wanted));
      throw new ProxyError(
        "HAProxy failed to reload and serves its previous routes; see agent logs argosy-ingress",
      );
    }
    await this.#save({ needsReload: false, counts: [...counts].filter(([, { requests }]) => requests > 0) });
    await this.setServers(wanted);
    await files.keepOnly(proxyFiles.maps, config.maps.keys());
    logger.info({}, "proxy reloaded");
  }

  /** The servers with open requests in the current worker, from the backends that have a disabled one. */
  async busyServers(): Promise<ServerUse[]> {
    const disabled = disabledServers(this.#servers ?? (await this.#readServers()));
    const backends = new Set(disabled.map((server) => server.split("/")[0]));
    return parseBusyServers(
      await this.#api.worker(...Array.from(backends, (backend) => `show stat ${backend} 4 -1`)),
    );
  }

  /** Those of the backends that have open requests in the current worker. */
  async busyBackends(backends: readonly string[]): Promise<string[]> {
    if (backends.length === 0) return [];
    const stats = backends.map((backend) => `show stat ${backend} 2 -1`);
    return parseBusyBackends(await this.#api.worker("show table Endless", ...stats));
  }

  /** By backend. */
  async counts(): Promise<Map<string, TimedCounts>> {
    if (this.#outgoing) return this.#outgoing.counts;
    return addCounts(
      new Map(this.#saved.counts),
      parseCounts(await this.#api.worker(showBackends, `show map ${timesMap(this.#modules.files.path)}`)),
    );
  }

  /**
   * Deletes the servers that were already disabled at the previous call. HAProxy keeps those with open requests, but early 2.6 releases
   * overlook requests that wait for a retry.
   */
  async sweep(): Promise<void> {
    const disabled = disabledServers(this.#servers ?? new Map());
    const expired = disabled.filter((server) => this.#disabledAtLastSweep.has(server));
    this.#disabledAtLastSweep = new Set(disabled);
    if (expired.length === 0) return;
    this.#servers = null;
    await this.#api.worker(...expired.map((server) => `del server ${server}`));
    await this.#readServers();
  }

  /** A backend gets no new server until it has the protection that its route now has. */
  async #permitted(config: string, wanted: WantedServers): Promise<WantedServers> {
    const backends = unprotectedBackends(config, wanted);
    if (backends.length === 0) return wanted;
    const loaded = this.#servers ?? (await this.#readServers().catch(() => null));
    const permitted = new Map(wanted);
    for (const backend of backends) {
      const own = wanted.get(backend)!;
      permitted.set(backend, { ...own, names: own.names.filter((name) => loaded?.get(backend)?.get(name)) });
    }
    return permitted;
  }

  /** The worker's entries count, because they outlast the agent. The file is for the next worker. */
  async #setHolds(wanted: WantedServers): Promise<void> {
    const { files, clock } = this.#modules;
    const shown = await this.#api.worker(`show map ${files.path}/${holdsFile}`);
    const { text, commands } = holdChanges(wanted, shown, files.path, clock.wallMs());
    for (const command of commands) await this.#api.worker(command);
    if (text !== "") this.#holds = "active";
    else if (commands.length > 0) this.#holds = "ended";
    if (text !== "" || commands.length > 0) await files.write(holdsFile, text);
  }

  /** Returns HAProxy's error if the servers still differ afterwards. */
  async #changeServers(wanted: WantedServers): Promise<string | null> {
    const changed = [...serverCommands(this.#servers ?? (await this.#readServers()), wanted).keys()];
    if (changed.length === 0) return null;
    // HAProxy may have been restarted since its servers were read.
    const changes = serverCommands(await this.#readServers(changed), wanted);
    const output = await this.#api.worker(...[...changes.values()].flat());
    if (serverCommands(await this.#readServers(changed), wanted).size === 0) return null;
    this.#servers = null;
    return firstError(output);
  }

  async #readServers(backends?: readonly string[]): Promise<Map<string, Map<string, boolean>>> {
    const output = await this.#api.worker(...(backends ?? [""]).map((name) => `show servers state ${name}`));
    const servers = (backends && this.#servers) ?? new Map<string, Map<string, boolean>>();
    for (const backend of backends ?? backendsIn(this.#outgoing?.config ?? this.#config ?? ""))
      servers.set(backend, new Map());
    for (const { backend, server, isEnabled } of parseServers(output))
      servers.get(backend)?.set(server, isEnabled);
    this.#servers = servers;
    return servers;
  }

  async #load(changes: CertificateChanges, pems: ReadonlyMap<string, string>): Promise<boolean> {
    const { files, logger } = this.#modules;
    for (const { command, success } of certificateCommands(
      files.path,
      changes,
      ({ file }) => pems.get(file)!,
    )) {
      const output = await this.#api.worker(command).catch(() => "");
      if (output.includes(success)) continue;
      logger.debug({ problem: firstError(output) }, "certificate change needs a reload");
      return false;
    }
    return true;
  }

  async #install(config: ProxyConfig, wanted: WantedServers): Promise<void> {
    await this.#save({ needsReload: true });
    await this.#modules.files.addMaps(config.maps);
    await this.#writeConfig(config.text, await this.#permitted(config.text, wanted));
    this.#servers = null;
  }

  async #writeConfig(config: string, wanted: WantedServers): Promise<void> {
    const text = withServers(config, wanted);
    if (text !== this.#configFile) await this.#modules.files.write(proxyFiles.config, text);
    [this.#config, this.#configFile] = [config, text];
  }

  async #save(change: Partial<Saved>): Promise<void> {
    this.#saved = { ...this.#saved, ...change };
    await this.#modules.files.write(savedFile, JSON.stringify(this.#saved));
  }
}
