/** Asks every host for its usage. Any server can do that, also without a leader. */

import { errnoOf, messageOf } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import {
  type AgentHost,
  callAgent,
  type PassHolder,
  StatusError,
  TransportError,
} from "../../../../host/agent-client.ts";
import type { KeptConnections } from "../../../../host/kept-connections.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { type HostResponse, readHostReport, usageOf } from "../core/cluster.ts";
import { keeperOf, type MinutePoints, mergedCopies, readRecentPoints } from "../core/copies.ts";
import { minuteMs, type Series, totalSeries, type Window, windowOf, withLatency } from "../core/history.ts";
import type { HostReport } from "../core/samples.ts";
import type { HistoryQuery, UnreachableHost, Usage, UsageHistory } from "../core/views.ts";
import type { Subject } from "../host/history-files.ts";

/** What an agent knows of its own host. */
export interface HostUsageSource {
  current(): Promise<HostReport>;
  history(subject: Subject, window: Window): Promise<Series>;
  recent(): readonly MinutePoints[];
  /** Its copy of another host's history. */
  copy(machine: string, subject: Subject, window: Window): Promise<Series>;
}

export interface ClusterUsageModules {
  readonly machineId: string;
  readonly own: HostUsageSource;
  /** Rejects with AgentError. */
  readonly hosts: () => Promise<readonly (AgentHost & { readonly isWitness?: boolean | undefined })[]>;
  readonly serverNames: () => readonly string[];
  readonly catalog: () => Catalog;
  readonly pass: PassHolder;
  readonly kept: KeptConnections;
  readonly clock: Clock;
}

const requestsMax = 64;
const copiedHostsMax = 16;
const timeoutMs = { host: 3000, all: 8000 } as const;
const bytesMax = 2 << 20;

export class ClusterUsage {
  readonly #modules: ClusterUsageModules;
  readonly #gathering = new SharedRun(() => this.#gather());

  constructor(modules: ClusterUsageModules) {
    this.#modules = modules;
  }

  current(): Promise<Usage> {
    return this.#gathering.run();
  }

  async history(query: HistoryQuery): Promise<UsageHistory> {
    const { own, hosts, clock } = this.#modules;
    const { host, project, service } = query;
    const all = await hosts();
    const asked = all.filter(({ name, machineId }) => [undefined, name, machineId].includes(host));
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
    const isUnreachable = ({ name }: AgentHost): boolean => unreachable.some(({ host }) => host === name);
    const keepers = this.#keepers(all).filter((each) => !isUnreachable(each));
    const lost = asked.filter(isUnreachable).slice(0, copiedHostsMax);
    const copies = await Promise.all(
      lost.map(({ machineId }) => this.#copyOf(machineId, keepers, query, window)),
    );
    series = totalSeries([series, ...copies], window.steps);
    const copied = lost.filter((_host, index) =>
      Object.values(copies[index]!)
        .flat()
        .some((each) => each !== null),
    );
    const stepMs = window.stepMinutes * minuteMs;
    const times = Array.from({ length: window.steps }, (_, step) => window.first * minuteMs + step * stepMs);
    return {
      stepMs,
      times,
      series: withLatency(series),
      unreachable: unreachable.map((each) =>
        copied.some(({ name }) => name === each.host) ? { ...each, hasCopy: true } : each,
      ),
    };
  }

  /** The latest records of the hosts that this server keeps a copy of. */
  async recentPoints(): Promise<HostResponse<MinutePoints[]>[]> {
    const { hosts, machineId } = this.#modules;
    const all = await hosts();
    const keepers = this.#keepers(all);
    const self = keepers.find((each) => each.machineId === machineId);
    const names = keepers.map(({ name }) => name);
    const own = all.filter(
      ({ name, isWitness }) => self && !isWitness && keeperOf(name, names) === self.name,
    );
    const call = { path: "/host-usage/recent", query: {}, locally: async () => [], read: readRecentPoints };
    return (await this.#ask(own, call)).responses;
  }

  #keepers(hosts: Awaited<ReturnType<ClusterUsageModules["hosts"]>>): AgentHost[] {
    const servers = this.#modules.serverNames();
    return hosts.filter(({ name, isWitness }) => servers.includes(name) && !isWitness);
  }

  async #copyOf(
    machine: string,
    keepers: readonly AgentHost[],
    { project, service }: Subject,
    window: Window,
  ): Promise<Series> {
    const { responses } = await this.#ask(keepers, {
      path: "/host-usage/copy",
      query: { ...window, project, service, of: machine },
      locally: () => this.#modules.own.copy(machine, { project, service }, window),
      read: (json) => json,
    });
    return mergedCopies(
      responses.map(({ value }) => value),
      window.steps,
    );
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
    hosts: readonly AgentHost[],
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
    { url, tls }: AgentHost,
    path: string,
    deadline: AbortSignal,
  ): Promise<{ json: unknown } | { problem: string }> {
    if (url === undefined) return { problem: "it has not reported its address" };
    if (!/^https?:\/\//.test(url)) return { problem: "it advertises no http or https client URL" };
    const { pass, kept } = this.#modules;
    const request = { method: "GET", path, tls, pass, kept, bytesMax } as const;
    try {
      return {
        json: JSON.parse(await callAgent(url, { ...request, timeoutMs: timeoutMs.host, signal: deadline })),
      };
    } catch (error) {
      return { problem: problemOf(url, error) };
    }
  }
}

function problemOf(url: string, error: unknown): string {
  if (error instanceof TransportError)
    return `cannot reach ${url} (${error.isAborted ? "no response in time" : error.reason.slice(0, 200)})`;
  if (!(error instanceof StatusError))
    return `cannot reach ${url} (${errnoOf(error) ?? messageOf(error).slice(0, 200)})`;
  if (error.status === 409) return `another host responds at ${url}`;
  return `it responded with status ${error.status}`;
}
