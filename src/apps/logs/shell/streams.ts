/** Serves the log streams of one agent. It is loaded at the first request. */
import { setMaxListeners } from "node:events";
import { PassThrough, type Readable } from "node:stream";
import type { Grant } from "../../../api/core/access.ts";
import { repeat } from "../../../base/repeat.ts";
import type { PassHolder } from "../../../units/shell/ports.ts";
import { conflict, ServiceError } from "../../spec/errors.ts";
import { grantKey, isWithinShare, visibleServices } from "../../spec/grant.ts";
import { ingressUnits } from "../../spec/ingress.ts";
import { resolveName } from "../../spec/names.ts";
import { serviceOfName } from "../../spec/replica-unit.ts";
import { logLimits, parseLogQuery } from "../core/records.ts";
import { candidatesOf, type LogTarget } from "../core/target.ts";
import { type HostLogsModules, streamHostLogs } from "./host-logs.ts";
import { LogMerge, type MergeModules } from "./merge.ts";
import type { Emit } from "./ports.ts";
import { RemoteLogs } from "./remote-logs.ts";

export interface LogStreamsModules extends HostLogsModules, Pick<MergeModules, "hosts"> {
  readonly hasUnit: (name: string) => Promise<boolean>;
  readonly services: () => Promise<ReadonlySet<string>>;
  readonly pass: PassHolder;
  /** Aborted when the agent stops. */
  readonly signal: AbortSignal;
}

type Query = Readonly<Record<string, unknown>>;

const heartbeatMs = 2000;

/** Methods reject with AgentError before the stream starts. Later problems are warnings in the stream. */
export class LogStreams {
  readonly #machineId: string;
  readonly #modules: LogStreamsModules;
  readonly #remote: RemoteLogs;
  /** The holder of each open stream. */
  readonly #open: Record<"cluster" | "host", (string | undefined)[]> = { cluster: [], host: [] };

  constructor(options: { readonly machineId: string }, modules: LogStreamsModules) {
    this.#machineId = options.machineId;
    this.#modules = modules;
    this.#remote = new RemoteLogs(modules);
  }

  async ofCluster(typed: string, given: Query, grant?: Grant): Promise<Readable> {
    const name = grant
      ? grantedName(typed, grant, await this.#modules.services())
      : await this.#fullName(typed);
    const holder = grant && grantKey(grant);
    const request = { query: { ...parseLogQuery(given), holder }, target: await this.#resolve(name) };
    const streamOf: MergeModules["streamOf"] = (host, query, signal, emit) =>
      host.machineId === this.#machineId
        ? streamHostLogs({ target: request.target, query, signal }, emit, this.#modules)
        : this.#remote.stream({ host, name, query, signal }, emit);
    return this.#serve("cluster", holder, (emit, signal) =>
      new LogMerge({ ...request, signal }, emit, { ...this.#modules, streamOf }).run(),
    );
  }

  async ofHost(name: string, given: Query): Promise<Readable> {
    // A host that advertises a loopback address would otherwise duplicate the caller's own lines.
    if (given.machine !== undefined && given.machine !== this.#machineId)
      throw conflict("its client URL leads to another host; set --advertise-client-urls on it");
    const request = { query: parseLogQuery(given), target: await this.#resolve(name) };
    const holder = typeof given.holder === "string" ? given.holder : undefined;
    return this.#serve("host", holder, (emit, signal) =>
      streamHostLogs({ ...request, signal }, emit, this.#modules),
    );
  }

  /** Adds the project to the bare name of a service or replica. A project's own name stands for all its services. */
  async #fullName(name: string): Promise<string> {
    const [, service, replica = ""] = /^([\w-]+(?:\.default)?)(@\d+)?$/.exec(name) ?? [];
    if (service === undefined || ingressUnits.includes(`${name}.service`)) return name;
    if (await this.#modules.hasUnit(`${name}.service`)) return name;
    const services = await this.#modules.services();
    const full = resolveName(service, services);
    return !services.has(full) && hasProject(name, services) ? `project:${name}` : full + replica;
  }

  /** Each host checks the name itself, so that no caller can read the logs of units outside the cluster. */
  async #resolve(name: string): Promise<LogTarget> {
    const { hasUnit } = this.#modules;
    const services = await this.#modules.services();
    for (const target of candidatesOf(name)) {
      if ("project" in target) {
        if (hasProject(target.project, services)) return target;
        throw new ServiceError(
          "services.not-found",
          `${target.project} is not a named project; see agent project list`,
        );
      }
      if ("unit" in target && (ingressUnits.includes(target.unit) || (await hasUnit(target.unit))))
        return target;
      const service = "unit" in target ? serviceOfName(target.unit) : target.service;
      if (service !== null && services.has(service)) return target;
    }
    throw new ServiceError(
      "services.not-found",
      `the cluster has no service or unit named ${JSON.stringify(name.slice(0, 256))}; see agent service list and agent unit list`,
    );
  }

  #serve(
    route: "cluster" | "host",
    holder: string | undefined,
    produce: (emit: Emit<object>, signal: AbortSignal) => Promise<void>,
  ): Readable {
    const open = this.#open[route];
    const own = open.filter((each) => each === holder).length;
    if (holder && !isWithinShare({ own, all: open.length, limit: logLimits.streams }))
      throw new ServiceError(
        "services.busy",
        `these credentials have ${own} log streams, which is their share of the agent's limit; close one and try again`,
      );
    if (open.length >= logLimits.streams)
      throw new ServiceError(
        "services.busy",
        `the agent already serves ${logLimits.streams} log streams; close one and try again`,
      );
    open.push(holder);
    const body = new PassThrough();
    const ended = new AbortController();
    // There is a listener for each host.
    setMaxListeners(0, ended.signal);
    let drained: PromiseWithResolvers<void> | null = null;
    const resume = (): void => {
      drained?.resolve();
      drained = null;
    };
    const write = async (line: string): Promise<void> => {
      if (ended.signal.aborted || body.write(`${line}\n`)) return;
      drained ??= Promise.withResolvers();
      await drained.promise;
    };
    const stopHeartbeat = repeat(this.#modules.clock, heartbeatMs, () => void (drained ?? write("")));
    const end = (): void => {
      if (ended.signal.aborted) return;
      ended.abort();
      this.#modules.signal.removeEventListener("abort", end);
      stopHeartbeat();
      resume();
      body.end();
    };
    this.#modules.signal.addEventListener("abort", end);
    body.on("drain", resume).on("close", end);
    // The first write sends the response headers.
    void write("");
    void produce((record) => write(JSON.stringify(record)), ended.signal).then(() => {
      end();
      open.splice(open.indexOf(holder), 1);
    });
    return body;
  }
}

/** A name that every host reads as a project, service or replica of the deployer, and never as a plain unit. */
function grantedName(typed: string, grant: Grant, all: ReadonlySet<string>): string {
  const services = visibleServices(grant, all);
  const [, name = "", replica = ""] = /^(.*?)(@\d+)?(?:\.service)?$/.exec(typed) ?? [];
  const service = resolveName(name, services);
  if (services.has(service)) return service + replica;
  const project = typed.replace(/^project:/, "");
  if (hasProject(project, services)) return `project:${project}`;
  throw new ServiceError(
    "services.not-found",
    `service ${JSON.stringify(typed.slice(0, 256))} not found in ${grant.projects.join(", ")}; run agent service list`,
  );
}

function hasProject(project: string, services: ReadonlySet<string>): boolean {
  return [...services].some((service) => service.endsWith(`.${project}`));
}
