/** The parts of this agent that do not work. The host reports them to the leader, and shows them itself for when it cannot. */
import { problemOfText } from "../../base/problem.ts";
import type { MemoryGuard } from "../../host/memory-guard.ts";
import type { NetworkModule } from "../../network/shell/module.ts";
import type { StorePass } from "../../store/server/auth/store-pass.ts";
import type { Server } from "../../store/server/server-types.ts";
import type { HostProblem } from "../../units/core/host-checks.ts";
import type { BalancerReport } from "../../units/core/report.ts";
import type { Security } from "../trust/security.ts";
import type { StoreGuard } from "../trust/shell/store-guard.ts";
import type { UnitsStatusSource } from "./units.ts";

export interface HostParts {
  readonly server: Server | null;
  readonly pass?: Pick<StorePass, "problem">;
  readonly security?: Pick<Security, "witnesses" | "hostProblems"> | null;
  readonly guard?: Pick<StoreGuard, "problem" | "refusal"> | null;
  readonly memory?: MemoryGuard;
  readonly units: UnitsStatusSource | null;
  /** Null until it has started, which is after the API. */
  readonly network: () => NetworkModule | null;
  readonly images?: { problems(): readonly string[] };
  /** What the checks of its disks and links have found. */
  readonly hostFault?: () => string | null;
  readonly dns?: { readonly problem: string | null };
  readonly balancer?: { readonly report: BalancerReport | undefined };
}

const imageProblemsMax = 5;

/** `refusal` is newer than the guard's own last result. */
export function hostProblems(
  parts: HostParts,
  areUnitsWanted: boolean,
  refusal?: string | null,
): HostProblem[] {
  const [network, memory] = [parts.network(), parts.memory?.status()];
  const rows: [HostProblem["kind"], cause: string, part: string, text: string | null | undefined | false][] =
    [
      ["units-failed", "driver", "units", areUnitsWanted && parts.units?.problem],
      ["units-failed", "open-store", "units", (areUnitsWanted && refusal) || parts.guard?.problem],
      ["units-failed", "token", "units", parts.pass?.problem],
      [
        "store-degraded",
        "behind",
        "store",
        parts.server?.isBehind() &&
          "this server is behind because of its disk, and sends its clients to the others; stop no other server until it has caught up",
      ],
      ...(network ? [network.status(), ...network.others()] : []).map(
        ({ name, isWanted, problem }): (typeof rows)[number] => [
          "network-failed",
          name,
          name === "default" ? "network" : `network ${name}`,
          isWanted && problem,
        ],
      ),
      ...[...(parts.security?.witnesses?.() ?? [])].map(([name, isConnected]): (typeof rows)[number] => [
        "witness-unreachable",
        name,
        "store",
        !isConnected &&
          `this server cannot reach the witness ${name}, and would lack its vote in a failover; check TCP port 2380 between them`,
      ]),
      ...(parts.security?.hostProblems() ?? []).map(({ cause, text }): (typeof rows)[number] => [
        "trust-failed",
        cause,
        "",
        text,
      ]),
      [
        "store-degraded",
        "disk",
        "store",
        parts.server?.disk?.isLow &&
          !parts.hostFault?.() &&
          "this server's disk is almost full; free some space",
      ],
      ["dns-failed", "server", "DNS server", parts.dns?.problem],
      ["balancer-failed", "rules", "service balancer", parts.balancer?.report?.problem],
      [
        "store-degraded",
        "index",
        "memory",
        memory &&
          memory.indexBytes >= memory.indexBytesMax &&
          "the key index is full and writes are rejected; delete keys and compact, or raise --memory-limit",
      ],
      ...(parts.images?.problems() ?? [])
        .slice(0, imageProblemsMax)
        .map((text, index): (typeof rows)[number] => ["image-uncopied", `${index + 1}`, "", text]),
    ];
  return rows.flatMap(([kind, cause, part, text]) =>
    text ? { kind, cause, ...problemOfText(part ? `${part}: ${text}` : text) } : [],
  );
}
