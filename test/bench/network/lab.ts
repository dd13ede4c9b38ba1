/** Hosts with agents and an overlay, for measurements. */
import { Cluster, skipReason } from "../../lab/cluster.ts";
import { Lab } from "../../lab/hosts.ts";
import { Overlay, type Subnet } from "../../lab/overlay.ts";

export class NetworkLab implements AsyncDisposable {
  readonly lab: Lab;
  readonly cluster: Cluster;
  readonly overlay: Overlay;

  private constructor(lab: Lab) {
    this.lab = lab;
    this.cluster = new Cluster(lab);
    this.overlay = new Overlay(lab);
  }

  /** Boots so many hosts with an agent each. Throws where that is not possible. */
  static async up(count: number): Promise<NetworkLab> {
    const reason = await skipReason();
    if (reason) throw new Error(`cannot be measured here: ${reason}`);
    const made = new NetworkLab(await Lab.up(count));
    await made.cluster.start();
    return made;
  }

  /** Sets the backend, and waits for subnets and containers that reach each other. */
  async connect(backend: object = { Type: "vxlan" }): Promise<readonly Subnet[]> {
    const config = JSON.stringify({ Network: "10.5.0.0/16", Backend: backend });
    await this.cluster.agent(this.lab.host(1), "net", "config", "set", config);
    await this.overlay.subnets();
    const subnets = await this.overlay.attach();
    await this.overlay.meet();
    return subnets;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.lab.down();
  }
}

/** The middle value; of an even number, the mean of the two. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((left, right) => left - right);
  const at = (sorted.length - 1) / 2;
  return (sorted[Math.floor(at)]! + sorted[Math.ceil(at)]!) / 2;
}
