/** The overlay as its operator sees it through /argosy/v1/network. */

import type { Clock, Random } from "../../base/ports.ts";
import type { HostReport, LeaseReport, NetworkReport, NetworkSource, PeerCheck } from "../api/network.ts";
import type { CheckRequest } from "../api/network-request.ts";
import type { Explanation } from "../core/explain.ts";
import { formatPrefix } from "../core/ipv4.ts";
import { PeerChecker } from "./check/peer-checker.ts";
import type { NetworkModule, NetworkStatus } from "./module.ts";
import { absentNetwork } from "./open.ts";

export class NetworkOperator implements NetworkSource {
  readonly #network: () => NetworkModule;
  readonly #checker: PeerChecker;

  /** `network` starts after the API does; null until then. */
  constructor(modules: { network: () => NetworkModule | null; clock: Clock; random: Random }) {
    const notYet = absentNetwork("the agent is starting");
    this.#network = () => modules.network() ?? notYet;
    this.#checker = new PeerChecker(modules);
  }

  report(): HostReport {
    const network = this.#network();
    return { ...reportOf(network.status()), others: network.others().map(reportOf) };
  }

  leases(): readonly LeaseReport[] {
    return this.#network().leases();
  }

  explain(destination: string): Promise<Explanation | null> {
    return this.#network().explain(destination);
  }

  check(request: CheckRequest): Promise<readonly PeerCheck[]> {
    const network = this.#network();
    return this.#checker.check(request, [network.status(), ...network.others()]);
  }
}

function reportOf({ config, configText: _, peers, ...status }: NetworkStatus): NetworkReport {
  return { network: config && formatPrefix(config.network), ...status, peers: peers.length };
}
