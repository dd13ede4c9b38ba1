/** Starts this host's service balancer once it is needed, and reports its state to the leader. */
import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import type { NetworkSource } from "../../../../network/api/network.ts";
import { serviceTable } from "../../../../network/core/firewall/service-table.ts";
import { type Libc, openLibc } from "../../../../network/host/netlink/libc.ts";
import { hasTable } from "../../../../network/host/service-routing.ts";
import { type OverlayAttacher, readOverlayAddresses } from "../../../../network/shell/cni/attacher.ts";
import type { BalancerReport } from "../../../../units/core/report.ts";
import type { UnitsModule } from "../../../../units/shell/units.ts";
import type { Directory } from "../../../rollout/controller/shell/directory.ts";
import type { ServiceExplanation } from "../core/explain.ts";
import type { Balancer, BalancerModules } from "./balancer.ts";
import type { FirewallWatch } from "./firewall-watch.ts";

export interface BalancerOfAgentModules {
  readonly machineId: string;
  readonly directory: Directory;
  readonly units: Pick<UnitsModule, "describe" | "machines">;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class BalancerOfAgent {
  readonly #modules: BalancerOfAgentModules;
  readonly #starts = new SharedRun(() => this.#start());
  #attacher: OverlayAttacher | null = null;
  #hosts: BalancerModules["hosts"] = () => undefined;
  #unwatch: (() => void) | undefined;
  #balancer: Balancer | null = null;
  #firewall: FirewallWatch | null = null;
  #report: BalancerReport | undefined;
  #hasOldTable: boolean | undefined;

  /** Create it before the first machine report: the kernel may still hold the rules of an earlier agent. */
  constructor(options: { subnetFile: string; isEnabled: boolean }, modules: BalancerOfAgentModules) {
    this.#modules = modules;
    if (options.isEnabled && readOverlayAddresses(options.subnetFile))
      this.#publish({ revision: 0, busyPorts: [] });
    modules.directory.onChange(() => {
      if (!this.#balancer) void this.#starts.run();
    });
  }

  /** Undefined on a host without an overlay subnet. */
  get report(): BalancerReport | undefined {
    return this.#report;
  }

  /** False if virtual IPs do not work on this host. */
  get isBalancing(): boolean {
    const hasRules = this.#modules.directory.revision > 0 || this.#hasOldTable !== false;
    return hasRules && this.#report !== undefined && this.#report.problem === undefined;
  }

  /** Call it once, when the network has started. */
  useOverlay(attacher: OverlayAttacher | null, hosts: BalancerModules["hosts"]): void {
    this.#hosts = hosts;
    this.#attacher = attacher;
    this.#unwatch = attacher?.onChange(() => void this.#starts.run());
    void this.#starts.run();
  }

  /** Rejects with AgentError. */
  async explain(destination: string, network: NetworkSource, from?: string): Promise<ServiceExplanation> {
    const { directory, units } = this.#modules;
    const { explainDestination } = await import("./explain.ts");
    // Without a leader, hosts can still be given by address.
    const hostNames = (await units.machines().catch(() => [])).map(({ name }) => name);
    const sources = { directory, network, from, hostNames, host: this.#balancer?.host, report: this.#report };
    return explainDestination(destination, sources);
  }

  async close(): Promise<void> {
    this.#unwatch?.();
    this.#attacher = null;
    await this.#starts.run();
    await this.#balancer?.close();
    await this.#firewall?.close();
  }

  async #start(): Promise<void> {
    const { directory, logger } = this.#modules;
    const overlay = this.#attacher?.addresses();
    if (!overlay) return;
    if (this.#balancer) return this.#balancer.setOverlay(overlay);
    if (!this.#report) this.#publish({ revision: 0, busyPorts: [] });
    try {
      const libc = await openLibc();
      this.#hasOldTable ??= hasTable(libc, serviceTable);
      this.#firewall ??= await this.#watchFirewall(libc);
      const firewall = this.#firewall;
      if (directory.revision === 0) return;
      if (directory.services.size === 0 && !this.#hasOldTable)
        return this.#publish({ revision: directory.revision, busyPorts: [] });
      const { Balancer } = await import("./balancer.ts");
      await firewall.ready;
      const hasFirewall = (): boolean => firewall.kind !== null;
      const report = (next: BalancerReport): void => this.#publish(next);
      this.#balancer = new Balancer(overlay, {
        ...this.#modules,
        libc,
        report,
        hasFirewall,
        hosts: this.#hosts,
      });
    } catch (error) {
      const problem = messageOf(error);
      if (problem !== this.#report?.problem) logger.warn({ problem }, "failed to start the service balancer");
      this.#publish({ revision: directory.revision, busyPorts: [], problem });
    }
  }

  /** It starts before the first service, whose deploy should already name the firewall. */
  async #watchFirewall(libc: Libc): Promise<FirewallWatch> {
    const { FirewallWatch } = await import("./firewall-watch.ts");
    return new FirewallWatch({ ...this.#modules, libc, changed: () => this.#publish(this.#report!) });
  }

  #publish({ firewall: _outdated, ...report }: BalancerReport): void {
    const firewall = this.#firewall?.kind;
    const balancer = { ...report, ...(firewall && { firewall }) };
    if (isDeepStrictEqual(balancer, this.#report)) return;
    this.#report = balancer;
    this.#modules.units.describe({ balancer });
  }
}
