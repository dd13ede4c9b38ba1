/** Asks every host for its usage. Any server can do that, also without a leader. */
import { errnoOf, messageOf } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports.ts";
import { SharedRun } from "../../../base/shared-run.ts";
import { type PassHolder, readText, TokenClient, TransportError } from "../../../host/agent-client.ts";
import type { LogHost } from "../../logs/shell/ports.ts";
import type { Catalog } from "../../services/core/catalog.ts";
import { ServiceError } from "../../spec/errors.ts";
import { type HostResponse, readHostReport, usageOf } from "../core/cluster.ts";
import { minuteMs, type Series, totalSeries, type Window, windowOf, withLatency } from "../core/history.ts";
import type { HostReport } from "../core/samples.ts";
import type { HistoryQuery, UnreachableHost, Usage, UsageHistory } from "../core/views.ts";
import type { Subject } from "../host/history-files.ts";

/** What an agent knows of its own host. */
export interface HostUsageSource {
  current(): Promise<HostReport>;
  history(subject: Subject, window: Window): Promise<Series>;
}

export interface ClusterUsageModules {
  readonly machineId: string;
  readonly own: HostUsageSource;
  /** Rejects with AgentError. */
  readonly hosts: () => Promise<readonly LogHost[]>;
  readonly catalog: () => Catalog;
  readonly pass: PassHolder;
  readonly clock: Clock;
}

const requestsMax = 64;
const timeoutMs = { host: 3000, all: 8000 } as const;
const responseBytesMax = 2 << 20;
const tooOld = "its agent is too old to report usage; upgrade it";

export class ClusterUsage {
  readonly #modules: ClusterUsageModules;
  readonly #client: TokenClient;
  readonly #gathering = new SharedRun(() => this.#gather());

  constructor(modules: ClusterUsageModules) {
    this.#modules = modules;
    this.#client = new TokenClient(modules.pass);
  }

  current(): Promise<Usage> {
    return this.#gathering.run();
  }

  async history(query: HistoryQuery): Promise<UsageHistory> {
    const { own, hosts, clock } = this.#modules;
    const { host, project, service } = query;
    const asked = (await hosts()).filter(({ name, machineId }) =>
      [undefined, name, machineId].includes(host),
    );
    if (host !== undefined && asked.length === 0)
      throw new ServiceError("services.not-found", `there is no host named ${host}; see agent status`);
    const window = windowOf(query, clock.wallMs());
    let series = totalSeries([], window.steps);
    const { unreachable } = await this.#ask(asked, {
      path: "/host-usage/history",
      query: { ...window, project, service },
      locally: () => own.history({ project, service }, window),
      read(json) {
        series = totalSeries([series, json], window.steps);
      },
    });
    const stepMs = window.stepMinutes * minuteMs;
    const times = Array.from({ length: window.steps }, (_, step) => window.first * minuteMs + step * stepMs);
    return { stepMs, times, series: withLatency(series), unreachable };
  }

  async #gather(): Promise<Usage> {
    const { own, hosts, clock } = this.#modules;
    const { responses, unreachable } = await this.#ask(await hosts(), {
      path: "/host-usage",
      query: {},
      locally: () => own.current(),
      read: readHostReport,
    });
    const catalog = this.#modules.catalog();
    const usage = usageOf(responses, { services: catalog.names, volumes: catalog.allVolumes() });
    return { time: Math.floor(clock.wallMs()), ...usage, unreachable };
  }

  async #ask<Value>(
    hosts: readonly LogHost[],
    call: { path: string; query: object; locally(): Promise<unknown>; read(json: unknown): Value },
  ): Promise<{ responses: HostResponse<Value>[]; unreachable: UnreachableHost[] }> {
    const responses: HostResponse<Value>[] = [];
    const unreachable: UnreachableHost[] = [];
    const deadline = AbortSignal.timeout(timeoutMs.all);
    const waiting = hosts.values();
    const work = async (): Promise<void> => {
      for (const host of waiting) {
        const { name, machineId } = host;
        const given = Object.entries({ ...call.query, machine: machineId }).filter(
          ([, each]) => each !== undefined,
        );
        const response =
          machineId === this.#modules.machineId
            ? { json: await call.locally() }
            : await this.#get(host, `/argosy/v1${call.path}?${new URLSearchParams(given)}`, deadline);
        if ("json" in response) responses.push({ name, machineId, value: call.read(response.json) });
        else unreachable.push({ host: name, problem: response.problem });
      }
    };
    await Promise.all(hosts.slice(0, requestsMax).map(work));
    return { responses, unreachable: unreachable.sort((a, b) => (a.host < b.host ? -1 : 1)) };
  }

  async #get(
    { url, tls }: LogHost,
    path: string,
    deadline: AbortSignal,
  ): Promise<{ json: unknown } | { problem: string }> {
    if (url === undefined) return { problem: tooOld };
    if (!/^https?:\/\//.test(url)) return { problem: "it advertises no http or https client URL" };
    const timeout = AbortSignal.timeout(timeoutMs.host);
    const signal = AbortSignal.any([deadline, timeout]);
    try {
      const response = await this.#client.send(url, { method: "GET", path, tls, signal });
      const text = await readText(response, responseBytesMax);
      if (response.statusCode === 200) return { json: JSON.parse(text) };
      // A worker rejects a route that it does not know before it looks for a handler.
      if (response.statusCode === 404 || response.statusCode === 403) return { problem: tooOld };
      if (response.statusCode === 400)
        return { problem: "its agent keeps only a day of history; upgrade it" };
      if (response.statusCode === 409) return { problem: `another host responds at ${url}` };
      return { problem: `it responded with status ${response.statusCode}` };
    } catch (error) {
      const cause = error instanceof TransportError ? error.cause : error;
      const isLate = timeout.aborted || deadline.aborted;
      return {
        problem: `cannot reach ${url} (${isLate ? "no response in time" : (errnoOf(cause) ?? messageOf(cause).slice(0, 200))})`,
      };
    }
  }
}
