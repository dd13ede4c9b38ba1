/** What a host reports about its own disks and links (apps/monitoring/health). */
import { isObject } from "../../base/json.ts";
import type { Problem } from "../../base/problem.ts";

export const diskFaults = ["hung", "full", "read-only", "failing"] as const;
/** `down`: nothing passes. `blocked`: only packets outside the overlay do. `mtu`: only small ones do. */
export const linkFaults = ["down", "blocked", "mtu", "loss"] as const;

export type DiskFault = (typeof diskFaults)[number];
export type LinkFault = (typeof linkFaults)[number];

/** The failing links that a host follows at once. */
export const linksMax = 6;
const problemsMax = 16;

/** A disk with the volumes of more services counts as the whole host's. */
const servicesMax = 64;

export interface DiskReport {
  readonly fault: DiskFault;
  readonly path: string;
  /** Those with a volume on a faulty disk. Absent if the store or the images are on one, which all services need. */
  readonly services?: readonly string[] | undefined;
  /** The replica whose container's own files take much of a full disk. */
  readonly filledBy?: string | undefined;
}

/** The parts of an agent that can fail while it keeps reporting. */
export const hostProblemKinds = [
  "units-failed",
  "network-failed",
  "dns-failed",
  "balancer-failed",
  "store-degraded",
  "image-uncopied",
  "witness-unreachable",
  "trust-failed",
] as const;

export interface HostProblem extends Problem {
  readonly kind: (typeof hostProblemKinds)[number];
  /** Names the cause among those of its kind, such as the network. */
  readonly cause: string;
}

export interface HostChecks {
  /** Absent if there are none. */
  readonly problems?: readonly HostProblem[] | undefined;
  readonly disk?: DiskReport | undefined;
  /** Peers are named by their public IP. */
  readonly links: readonly { readonly fault: LinkFault; readonly peer: string }[];
  /** Those of its fixed peers that answered their last check. */
  readonly reached: readonly string[];
}

/** Drops what is malformed or unknown, because a host whose reports are rejected loses its units. `line` limits and escapes a text. */
export function validChecks(given: HostChecks, line: (text: string) => string): HostChecks {
  const first = <Item>(list: readonly Item[], max = linksMax): Item[] =>
    Array.isArray(list) ? list.slice(0, max) : [];
  const { disk } = given;
  const hasDisk = disk && diskFaults.includes(disk.fault) && typeof disk.path === "string";
  const isListed = Array.isArray(disk?.services) && disk.services.length <= servicesMax;
  const texts = (list: readonly string[]): string[] =>
    list.filter((each) => typeof each === "string").map(line);
  return {
    ...(hasDisk && {
      disk: {
        fault: disk.fault,
        path: line(disk.path),
        ...(isListed && { services: texts(disk.services!) }),
        ...(typeof disk.filledBy === "string" && { filledBy: line(disk.filledBy) }),
      },
    }),
    ...(given.problems && {
      problems: first(given.problems, problemsMax).flatMap((each) => {
        const [cause, problem, advice] = texts([each?.cause, each?.problem, each?.advice]);
        const isValid = advice !== undefined && hostProblemKinds.includes(each.kind);
        return isValid ? { kind: each.kind, cause: cause!, problem: problem!, advice } : [];
      }),
    }),
    links: first(given.links)
      .filter((link) => isObject(link) && linkFaults.includes(link.fault) && typeof link.peer === "string")
      .map(({ fault, peer }) => ({ fault, peer: line(peer) })),
    reached: texts(first(given.reached)),
  };
}
