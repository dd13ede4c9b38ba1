/** The commands about routes as the leader performs them. */

import { AgentError } from "../../../../base/errors.ts";
import { assertKnownFormat, recordIn } from "../../../../cluster/records/core/record.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { isEvicted, isGone, isReporting, isUnreachable } from "../../../../units/core/host-state.ts";
import type { Secrets } from "../../../replicas/secrets/shell/store.ts";
import { goalOf } from "../../../rollout/controller/core/records.ts";
import { trafficReports } from "../../../rollout/controller/core/traffic/requests.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import {
  addressRecordIn,
  type IngressSettings,
  ingressAddressKey,
  ingressSettingsIn,
  ingressSettingsKey,
  readIngressSettings,
} from "../../../spec/model/ingress.ts";
import { certificateOfHost } from "../../certificates/core/views.ts";
import { addressViewOf } from "../address/core/observe.ts";
import { type AdmissionModules, admitAddress } from "../address/shell/admission.ts";
import { RouteTable, runsProxy } from "../core/table.ts";
import { type ProxyHost, type RouteList, readHostStatus, routeListOf } from "../core/views.ts";

export interface IngressOperationModules extends AdmissionModules {
  readonly secrets: Pick<Secrets, "currentVersions">;
  /** By route ID, the problems that `agent status` lists. */
  readonly failingRoutes: () => Promise<ReadonlyMap<string, string>>;
}

export class IngressOperations {
  readonly #controller: Controller;
  readonly #modules: IngressOperationModules;

  constructor(controller: Controller, modules: IngressOperationModules) {
    this.#controller = controller;
    this.#modules = modules;
  }

  /** Without `services`, all routes. */
  async list(services?: readonly string[] | null): Promise<RouteList> {
    const { cluster } = this.#controller;
    const { catalog, wallMs } = cluster;
    const table = new RouteTable();
    for (const name of services ?? catalog.names) {
      const endpoints = catalog.endpoints(name);
      // A replica on a lost host may keep its traffic, but is not known to be healthy.
      const replicas = endpoints?.replicas.filter(
        ({ machine }) => !isGone(machine, cluster) && !isUnreachable(machine, cluster),
      );
      table.set(name, endpoints && { ...endpoints, replicas: replicas! });
    }
    // Read first, so that the proxies' responses cover each certificate that is shown.
    const certificates = new Map(
      table.routes.map(({ route: { host } }) => [
        host,
        certificateOfHost(catalog.registry.records, host, wallMs),
      ]),
    );
    const hosts = table.routes.length > 0 ? await this.#proxyHosts() : [];
    const hasFailures = [...trafficReports(this.#controller.cluster)].some(({ routes }) =>
      routes.some(({ failures }) => failures > 0),
    );
    const list = routeListOf(table.routes, hosts, (host) => certificates.get(host)!, {
      failing: hasFailures ? await this.#modules.failingRoutes() : new Map(),
      isStopped(service) {
        const state = catalog.state(service);
        return Boolean(state && goalOf(state)?.replicas === 0);
      },
    });
    const address = addressViewOf(this.#controller.cluster);
    return { ...list, ...(address && { address }) };
  }

  async settings(): Promise<IngressSettings> {
    return this.#settings();
  }

  #settings(): IngressSettings {
    const { records } = this.#controller.cluster.catalog.registry;
    assertKnownFormat(recordIn(records, ingressSettingsKey));
    const settings = ingressSettingsIn(records);
    const address = addressRecordIn(records);
    if (settings && (address || !records.has(ingressAddressKey)))
      return { ...settings, ...address?.settings };
    throw conflict(
      "the ingress settings are damaged or from a later release; upgrade all servers, or run agent ingress set --reset",
    );
  }

  /** A setting that is null returns to its default. With `reset`, so do all that `changes` leaves out. */
  async configure(changes: object, reset: boolean): Promise<IngressSettings> {
    const changed = (): IngressSettings =>
      readIngressSettings({ ...(reset ? {} : this.#settings()), ...changes });
    await this.#controller.awaitLateHosts();
    const settings = changed();
    const { catalog, table } = this.#controller.cluster;
    const hasHost = [...table.machines.values()].some(({ report }) =>
      runsProxy(settings, catalog.registry.metadataOf(report.machine)),
    );
    if ("hosts" in changes && settings.hosts && !hasHost)
      throw new ServiceError(
        "services.invalid",
        `no host has the metadata ${settings.hosts}, so no route would be served; run agent machine metadata HOST KEY=VALUE first`,
      );
    const names = [settings.eabSecret ?? [], settings.dnsSecret ?? [], settings.addressSecret ?? []].flat();
    const existing = await this.#modules.secrets.currentVersions(names);
    const missing = names.find((name) => !existing.has(name));
    if (missing)
      throw new ServiceError(
        "services.invalid",
        `there is no secret ${missing}; run agent secret create ${missing}`,
      );
    if (settings.address || settings.addressCommand)
      await admitAddress(settings, this.#controller.cluster, this.#modules);
    return this.#controller.change((_cluster, write) => {
      const next = changed();
      const { address, addressCommand, addressSecret, ...others } = next;
      const before = addressRecordIn(catalog.registry.records);
      write.record(ingressSettingsKey, others);
      if (address || addressCommand)
        write.record(ingressAddressKey, {
          settings: { address, addressCommand, addressSecret },
          holder: before?.holder,
          commandProblem:
            addressCommand === before?.settings.addressCommand ? before?.commandProblem : undefined,
        });
      else write.record(ingressAddressKey, null);
      return next;
    });
  }

  async #proxyHosts(): Promise<ProxyHost[]> {
    const { catalog, table, now } = this.#controller.cluster;
    const settings = await this.settings();
    const machines = [...table.machines.values()]
      .map(({ report }) => report.machine)
      .filter((machine) => runsProxy(settings, catalog.registry.metadataOf(machine)))
      .sort((a, b) => a.name.localeCompare(b.name));
    const statusOf = async ({ id }: (typeof machines)[number]): Promise<ProxyHost["status"]> => {
      if (!isReporting(id, { table, now })) return "the host is down or not responding";
      return this.#modules.statusOf(id).then(readHostStatus, (error: unknown) => {
        if (!(error instanceof AgentError)) throw error;
        return `its agent did not respond (${error.message})`;
      });
    };
    return Promise.all(
      machines.map(async (machine) => ({
        name: machine.name,
        isEvicted: isEvicted(machine.id, { table }),
        status: await statusOf(machine),
      })),
    );
  }
}
