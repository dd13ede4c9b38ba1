/** Keeps this host's kernel in step with the Directory. One update runs at a time, and includes all changes so far. */

import { setImmediate } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { Appointment } from "../../../../base/appointment.ts";
import { messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import { networkText } from "../../../../network/core/cni/delegate.ts";
import { serviceTable } from "../../../../network/core/firewall/service-table.ts";
import type { Libc } from "../../../../network/host/netlink/libc.ts";
import { KernelTable } from "../../../../network/host/nft/kernel-table.ts";
import { removeReinjection } from "../../../../network/host/reinjection.ts";
import { ensureServiceRoute, removeServiceRoute } from "../../../../network/host/service-routing.ts";
import type { OverlayAddresses } from "../../../../network/shell/cni/attacher.ts";
import type { BalancerReport } from "../../../../units/core/report.ts";
import type { Directory } from "../../../rollout/controller/shell/directory.ts";
import { virtualRange } from "../../../spec/model/endpoints.ts";
import { isBlock } from "../../../spec/model/proxy-labels.ts";
import { TableUpdates } from "../core/elements.ts";
import { type BalancerHost, type FrontendChange, Frontends, isFirewalled } from "../core/frontends.ts";
import { emptyTable, firewallRules, type OverlayHosts, proxyRules } from "../core/table.ts";
import { FlowCleaner } from "./flow-cleaner.ts";
import { InputCheck } from "./input-check.ts";
import { listeningPorts } from "./listeners.ts";

/** Interval for checking the bridge, the route and the host's listening ports, and for retrying after a failure. */
const checkMs = 2_000;
/** Limits the rate of rewrites if another program keeps changing the table. */
const repairMs = 50;
const servicesPerSlice = 100;

export interface BalancerModules {
  readonly machineId?: string;
  readonly directory: Pick<Directory, "services" | "revision" | "onChange">;
  readonly hosts: () => OverlayHosts | undefined;
  readonly hasFirewall: () => boolean;
  readonly libc: Libc;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called after every update, also if nothing has changed. */
  readonly report: (report: BalancerReport) => void;
}

export class Balancer {
  readonly table: KernelTable;
  readonly #modules: BalancerModules;
  readonly #closed = new AbortController();
  readonly #updates = new SharedRun(() => this.#update());
  readonly #check: Appointment;
  readonly #outboundCleanup: Appointment;
  readonly #cleaner: FlowCleaner;
  readonly #inputCheck: InputCheck;
  readonly #changedServices = new Set<string>();
  #overlay: OverlayAddresses;
  /** What the kernel holds, or null if there is no table of this process. */
  #written: { frontends: Frontends; updates: TableUpdates } | null = null;
  #proxyRules = "";
  #firewallRules = "";
  #firewallProblem: string | undefined;
  #needsRewrite = true;
  #needsCheck = true;
  #routeProblem: string | null = null;
  #report: BalancerReport = { revision: 0, busyPorts: [] };

  /** The Directory must have been read. */
  constructor(overlay: OverlayAddresses, modules: BalancerModules) {
    this.#overlay = overlay;
    this.#modules = modules;
    this.#cleaner = new FlowCleaner({ ...modules, signal: this.#closed.signal });
    const check = (): void => {
      this.#needsCheck = true;
      void this.#updates.run();
    };
    this.#check = new Appointment({ act: check }, modules);
    this.#outboundCleanup = new Appointment({ act: () => this.#cleaner.cleanOutbound() }, modules);
    this.table = new KernelTable(
      { table: serviceTable, subject: "service" },
      { libc: modules.libc, damaged: () => this.#repair() },
    );
    this.#inputCheck = new InputCheck({ ...modules, nft: this.table.nft });
    modules.directory.onChange((changes) => {
      for (const { before, after } of changes) {
        const name = (after ?? before)?.name;
        if (name !== undefined) this.#changedServices.add(name);
      }
      void this.#updates.run();
    });
    void this.#updates.run();
  }

  get host(): BalancerHost {
    const { networks, subnets, gateways } = this.#overlay;
    const { machineId = "" } = this.#modules;
    return { network: networks[0]!, subnet: networkText(subnets[0]!), gateway: gateways[0]!, machineId };
  }

  setOverlay(overlay: OverlayAddresses): void {
    if (isDeepStrictEqual(overlay, this.#overlay)) return;
    this.#overlay = overlay;
    this.#needsRewrite = true;
    void this.#updates.run();
  }

  /** Leaves the rules in place. */
  async close(): Promise<void> {
    this.#closed.abort();
    await this.#updates.run();
    this.#check.cancel();
    this.#outboundCleanup.cancel();
    this.table.close();
  }

  #repair(): void {
    if (!this.#needsRewrite) this.#modules.logger.info({}, "service rules were changed; restoring them");
    this.#needsRewrite = true;
    this.#check.within(repairMs);
    // A flush also removes the masquerade rules, which the overlay restores in the meantime.
    this.#outboundCleanup.within(checkMs);
  }

  async #update(): Promise<void> {
    if (this.#closed.signal.aborted) return;
    const { directory, logger, report } = this.#modules;
    const { revision } = directory;
    try {
      if (directory.services.size === 0) await this.#remove();
      else await this.#write();
      const busyPorts = this.#written?.frontends.busyPorts ?? [];
      for (const port of busyPorts.filter((each) => !this.#report.busyPorts.includes(each)))
        logger.warn({ port }, "port is not published on this host because another program listens on it");
      const firewallProblem = this.#firewallProblem;
      if (firewallProblem && firewallProblem !== this.#report.firewallProblem)
        logger.warn(
          { problem: firewallProblem },
          "cannot apply the host's firewall; published ports are closed",
        );
      this.#report = { revision, busyPorts, ...(firewallProblem && { firewallProblem }) };
    } catch (error) {
      const problem = messageOf(error);
      if (problem !== this.#report.problem)
        logger.warn(
          { problem },
          "cannot balance services; virtual IPs and published ports may not work here",
        );
      this.#needsRewrite = true;
      // Without a table no traffic goes to old replicas, so rollouts need not wait for this host.
      this.#report = { ...this.#report, ...(!this.table.exists() && { revision }), problem };
    }
    if (directory.services.size > 0 || this.#report.problem) this.#check.within(checkMs);
    report(this.#report);
  }

  async #remove(): Promise<void> {
    this.#changedServices.clear();
    if (this.table.exists()) await this.table.remove();
    removeServiceRoute(this.#modules.libc, virtualRange);
    removeReinjection(this.#modules.libc);
    this.#firewallProblem = undefined;
    if (this.#written) {
      const { frontends } = this.#written;
      this.#cleaner.clean(new Frontends(frontends.host), removalOf(frontends));
    }
    this.#written = null;
  }

  async #write(): Promise<void> {
    const needsCheck = this.#needsCheck || this.#needsRewrite || !this.#written;
    this.#needsCheck = false;
    if (needsCheck) this.#ensureRoute();
    if (this.#needsRewrite || !this.#written) return await this.#rewrite();
    const { frontends, updates } = this.#written;
    for (const name of this.#changedServices)
      frontends.setService(name, this.#modules.directory.services.get(name));
    this.#changedServices.clear();
    if (needsCheck || frontends.hasNewPort)
      frontends.setListening(
        await listeningPorts(this.#modules.libc, this.host.gateway, frontends.active, frontends.protocols),
      );
    const changes = frontends.takeChanges();
    let commands = updates.commands(changes) + this.#changedProxyRules();
    if (needsCheck || changes.some(({ before, after }) => isFirewalled(after) && !isFirewalled(before)))
      commands += await this.#changedFirewallRules(frontends);
    try {
      if (commands !== "") await this.table.update(commands);
    } catch (error) {
      this.#modules.logger.debug({ problem: messageOf(error) }, "rewriting the service rules");
      await this.#rewrite();
    }
    this.#cleaner.clean(this.#written.frontends, changes);
  }

  #changedProxyRules(): string {
    const { directory, hosts } = this.#modules;
    const before = this.#proxyRules;
    const isNeeded = [...directory.services.values()].some(
      ({ routes }) =>
        Array.isArray(routes) && routes.some((route) => route?.allow?.length && !isBlock(route)),
    );
    this.#proxyRules = proxyRules(isNeeded ? hosts() : undefined);
    return this.#proxyRules === before ? "" : this.#proxyRules;
  }

  /** A host without such ports gets no filters. */
  async #changedFirewallRules(frontends: Frontends): Promise<string> {
    if (![...frontends.active.values()].some(isFirewalled)) {
      this.#firewallProblem = undefined;
      return "";
    }
    const checked = await this.#inputCheck.prepare(frontends.host.network);
    const hasFirewall = this.#modules.hasFirewall();
    this.#firewallProblem = hasFirewall && "problem" in checked ? checked.problem : undefined;
    const before = this.#firewallRules;
    this.#firewallRules = firewallRules(checked, hasFirewall);
    return this.#firewallRules === before ? "" : this.#firewallRules;
  }

  /** Only the host's own connections need the route, so a failure must not hold up the rules. */
  #ensureRoute(): void {
    try {
      const ports = ensureServiceRoute(this.#modules.libc, this.#overlay, virtualRange);
      if (ports.length > 0)
        this.#modules.logger.info({ ports: ports.join(" ") }, "reconnected containers to the bridge");
      this.#routeProblem = null;
    } catch (error) {
      const problem = messageOf(error);
      if (problem !== this.#routeProblem)
        this.#modules.logger.warn({ problem }, "failed to route virtual IPs; retrying");
      this.#routeProblem = problem;
    }
  }

  async #rewrite(): Promise<void> {
    this.table.close();
    // A host without nft should not build all rules for every retry.
    if (this.#report.problem) await this.table.nft.applyScript("write the service rules", "");
    this.#needsRewrite = false;
    this.#changedServices.clear();
    const [frontends, updates] = [new Frontends(this.host), new TableUpdates()];
    const services = [...this.#modules.directory.services];
    frontends.setListening(
      await listeningPorts(
        this.#modules.libc,
        frontends.host.gateway,
        this.#written?.frontends.active ?? new Map(),
      ),
    );
    const changes = this.#written ? removalOf(this.#written.frontends) : [];
    this.#proxyRules = proxyRules();
    let script = emptyTable(frontends.host) + this.#changedProxyRules();
    for (let from = 0; from < services.length; from += servicesPerSlice) {
      for (const [name, service] of services.slice(from, from + servicesPerSlice))
        frontends.setService(name, service);
      const slice = frontends.takeChanges();
      script += updates.commands(slice);
      changes.push(...slice);
      await setImmediate();
    }
    this.#firewallRules = "";
    script += await this.#changedFirewallRules(frontends);
    await this.table.replace(script);
    this.#written = { frontends, updates };
    this.#cleaner.clean(frontends, changes);
  }
}

function removalOf(frontends: Frontends): FrontendChange[] {
  return [...frontends.active.values()].map((before) => ({ before, after: undefined }));
}
