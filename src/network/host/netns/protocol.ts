/** What the agent and the thread that attaches containers say to each other; the same jobs are done by a plugin without an agent. */
import type { BridgeNetwork } from "../../core/cni/bridge-network.ts";
import type { Attachment } from "../../core/cni/call.ts";
import type { CniDetail } from "../../core/cni/errors.ts";
import type { AddResult } from "../../core/cni/result.ts";
import type { ContainerNetwork, Place } from "./container-network.ts";

export type NetworkJob =
  | { readonly type: "ping" }
  | { readonly type: "attach"; readonly place: Place; readonly network: BridgeNetwork }
  | { readonly type: "detach"; readonly place: Place; readonly addressDirectory: string }
  | {
      readonly type: "check";
      readonly place: Place;
      readonly network: BridgeNetwork;
      readonly expected: { readonly mac: string | null; readonly addresses: string[] };
    }
  /** Sets the container's lo up, for runtimes that leave that to a plugin. */
  | { readonly type: "raise-loopback"; readonly place: Place }
  /** Flows of UDP to these ports of the host. */
  | { readonly type: "forget-flows"; readonly ports: readonly number[] }
  | { readonly type: "collect"; readonly addressDirectory: string; readonly valid: readonly Attachment[] };

/** What each job gives. */
export interface JobResults {
  readonly ping: null;
  readonly attach: AddResult;
  readonly detach: null;
  /** What is wrong, in words. */
  readonly check: string[];
  readonly "raise-loopback": AddResult;
  readonly "forget-flows": null;
  readonly collect: null;
}

/** `problem` when the job failed; `detail` if the failure has a number for the runtime. */
export interface NetworkAnswer {
  readonly id: number;
  readonly value?: JobResults[NetworkJob["type"]];
  readonly problem?: string;
  readonly detail?: CniDetail;
}

/** Does one job here and now. Throws CniError, NetlinkError. */
export function runJob(network: ContainerNetwork, job: NetworkJob): JobResults[NetworkJob["type"]] {
  switch (job.type) {
    case "ping":
      return null;
    case "attach":
      return network.attach(job.place, job.network);
    case "check":
      return network.check(job.place, job.network, job.expected);
    case "detach":
      network.detach(job.place, job.addressDirectory);
      return null;
    case "raise-loopback":
      return network.raiseLoopback(job.place);
    case "forget-flows":
      network.forgetFlows(job.ports);
      return null;
    case "collect":
      network.collect(job.addressDirectory, job.valid);
      return null;
  }
}
