/** Serves the log streams of one agent. It is loaded at the first request. */

import { setMaxListeners } from "node:events";
import { PassThrough, type Readable } from "node:stream";
import { repeat } from "../../../../base/repeat.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { AgentHost, PassHolder } from "../../../../host/agent-client.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import { grantKey, isWithinShare, visibleServices } from "../../../spec/model/grant.ts";
import { ingressUnits } from "../../../spec/model/ingress.ts";
import { resolveName } from "../../../spec/model/names.ts";
import { serviceOfName } from "../../../spec/model/replica-unit.ts";
import { isSearch, type LogQuery, logLimits, parseLogQuery } from "../core/records.ts";
import { candidatesOf, type LogTarget } from "../core/target.ts";
import { type HostLogsModules, streamHostLogs } from "./host-logs.ts";
import { LogMerge, type MergeModules } from "./merge.ts";
import type { Emit } from "./ports.ts";
import { remoteRecords } from "./remote-logs.ts";
import { searchCluster, searchHost } from "./search.ts";

export interface LogStreamsModules extends HostLogsModules, Pick<MergeModules, "hosts"> {
  readonly hasUnit: (name: string) => Promise<boolean>;
  readonly services: () => Promise<ReadonlySet<string>>;
  /** Those that the cluster still has a record of. Rejects with AgentError. */
  readonly removedServices: () => Promise<readonly string[]>;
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
  /** The holder of each open stream. */
  readonly #open: Record<"cluster" | "host", (string | undefined)[]> = { cluster: [], host: [] };

  constructor(options: { readonly machineId: string }, modules: LogStreamsModules) {
    this.#machineId = options.machineId;
    this.#modules = modules;
  }

  async ofCluster(typed: string, given: Query, grant?: Grant): Promise<Readable> {
    const holder = grant && grantKey(grant);
    const { name, target, ...found } = await this.#find(typed, grant);
    const query = { ...parseLogQuery(given), ...found, holder };
    const isOwn = ({ machineId }: AgentHost): boolean => machineId === this.#machineId;
    const streamOf: MergeModules["streamOf"] = async (host, own, signal, emit) => {
      if (isOwn(host)) return streamHostLogs({ target, query: own, signal }, emit, this.#modules);
      for await (const records of remoteRecords({ host, name, query: own, signal }, this.#modules.pass))
        for (const record of records) await emit(record);
    };
    return this.#serve("cluster", holder, async (emit, signal) => {
      const request = { target, query, signal };
      if (!isSearch(query)) return new LogMerge(request, emit, { ...this.#modules, streamOf }).run();
      const recordsOf = (host: AgentHost) =>
        isOwn(host)
          ? searchHost(request, this.#modules.openReader)
          : remoteRecords({ ...request, host, name }, this.#modules.pass);
      await emitAll(searchCluster(request, { ...this.#modules, recordsOf }), emit, signal);
    });
  }

  async ofHost(name: string, given: Query): Promise<Readable> {
    // A host that advertises a loopback address would otherwise duplicate the caller's own lines.
    if (given.machine !== undefined && given.machine !== this.#machineId)
      throw conflict("its client URL leads to another host; set --advertise-client-urls on it");
    const query = parseLogQuery(given);
    const [removed] = given.removed === "true" ? candidatesOf(name).filter(isOfService) : [];
    const target = removed ?? (await this.#resolve(name, await this.#modules.services()));
    const holder = typeof given.holder === "string" ? given.holder : undefined;
    return this.#serve("host", holder, (emit, signal) =>
      isSearch(query)
        ? emitAll(searchHost({ target, query, signal }, this.#modules.openReader), emit, signal)
        : streamHostLogs({ target, query, signal }, emit, this.#modules),
    );
  }

  /** A service that exists takes precedence over a removed one. */
  async #find(
    typed: string,
    grant: Grant | undefined,
  ): Promise<{ name: string; target: LogTarget } & Pick<LogQuery, "removed">> {
    const among = async (services: ReadonlySet<string>) => {
      const name = grant ? grantedName(typed, grant, services) : await this.#fullName(typed, services);
      return { name, target: await this.#resolve(name, services) };
    };
    try {
      return await among(await this.#modules.services());
    } catch (error) {
      if (!(error instanceof ServiceError && error.code === "services.not-found")) throw error;
      return { ...(await among(new Set(await this.#modules.removedServices()))), removed: true };
    }
  }

  /** Adds the project to the bare name of a service or replica. A project's own name stands for all its services. */
  async #fullName(name: string, services: ReadonlySet<string>): Promise<string> {
    const [, service, replica = ""] = /^([\w-]+(?:\.default)?)(@\d+)?$/.exec(name) ?? [];
    if (service === undefined || ingressUnits.includes(`${name}.service`)) return name;
    if (await this.#modules.hasUnit(`${name}.service`)) return name;
    const full = resolveName(service, services);
    return !services.has(full) && hasProject(name, services) ? `project:${name}` : full + replica;
  }

  /** Each host checks the name itself, so that no caller can read the logs of units outside the cluster. */
  async #resolve(name: string, services: ReadonlySet<string>): Promise<LogTarget> {
    const { hasUnit } = this.#modules;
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
    void produce(
      (records) =>
        write(
          [records]
            .flat()
            .map((each) => JSON.stringify(each))
            .join("\n"),
        ),
      ended.signal,
    ).then(() => {
      end();
      open.splice(open.indexOf(holder), 1);
    });
    return body;
  }
}

async function emitAll(
  batches: AsyncIterable<readonly object[]>,
  emit: Emit<object>,
  signal: AbortSignal,
): Promise<void> {
  for await (const records of batches) {
    if (signal.aborted) return;
    if (records.length > 0) await emit(records);
  }
}

/** An admin could also read such a log by deploying a service of that name. */
function isOfService(target: LogTarget): boolean {
  return !("unit" in target) || serviceOfName(target.unit) !== null;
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
    `${project === typed ? "service" : "project"} ${JSON.stringify(project.slice(0, 256))} not found in ${grant.projects.join(", ")}; run agent service list`,
  );
}

function hasProject(project: string, services: ReadonlySet<string>): boolean {
  return [...services].some((service) => service.endsWith(`.${project}`));
}
