/** Decides which conntrack entries to delete. An entry keeps the translation of its first packet for as long as packets arrive. */
import { isWithin } from "../../../../network/core/address.ts";
import { type BalancerHost, type Frontend, type FrontendChange, idOf } from "./frontends.ts";

export interface Flow {
  readonly protocol: "tcp" | "udp";
  readonly clientAddress: string;
  readonly clientPort: number;
  /** What the client addressed. */
  readonly address: string;
  readonly port: number;
  /** Where its packets go. */
  readonly targetAddress: string;
  readonly targetPort: number;
  /** The client's address, if the flow has no translation. */
  readonly plainSource?: string | undefined;
  readonly isReplied: boolean;
}

/** Whether existing flows can be wrong after this change. */
export function strandsFlows({ before, after }: FrontendChange): boolean {
  if (!before?.targets.length) return after !== undefined;
  if (after?.lost?.some((address) => !before.lost?.includes(address))) return true;
  const healthy = new Set(after?.healthy);
  return before.healthy.some((target) => !healthy.has(target));
}

export interface FlowScope {
  /** The IDs of the frontends whose flows are examined. */
  readonly suspects: ReadonlySet<string>;
  /** Those of them that lead, or led, to a primary. */
  readonly primaryOnly?: ReadonlySet<string>;
  readonly active: ReadonlyMap<string, Frontend>;
  /** The addresses on which ports are published. */
  readonly localAddresses: ReadonlySet<string>;
}

export function isStale(flow: Flow, { suspects, primaryOnly, active, localAddresses }: FlowScope): boolean {
  const isPort = localAddresses.has(flow.address);
  const id = idOf(
    isPort ? { kind: flow.protocol, key: String(flow.port) } : { kind: "virtual", key: flow.address },
  );
  if (!suspects.has(id)) return false;
  const frontend = active.get(id);
  // An established connection may finish on a replica that is draining, but not on a former primary or a lost replica.
  const isCutOff = primaryOnly?.has(id) || frontend?.lost?.includes(flow.targetAddress);
  const mayFinish = !isCutOff || flow.targetAddress === flow.address;
  if (flow.protocol === "tcp" && flow.isReplied && mayFinish) return false;
  if (!frontend) return flow.targetAddress !== flow.address;
  return !frontend.healthy.includes(isPort ? `${flow.targetAddress}:${flow.targetPort}` : flow.targetAddress);
}

/** True for an outbound flow that began while the masquerade rules were missing. It would never get a reply. */
export function missedMasquerade(
  { isReplied, plainSource, targetAddress }: Flow,
  host: BalancerHost,
): boolean {
  return (
    !isReplied &&
    plainSource !== undefined &&
    isWithin(plainSource, host.subnet) &&
    !isWithin(targetAddress, host.network)
  );
}
