/** The problems of the whole cluster that any host can see. The leader lists them, and a host falls back on them without that list. */
import { encryptionCommand, plainOverlayProblem } from "../../network/core/exposure.ts";
import type { NetworkModule } from "../../network/shell/module.ts";
import type { SecurityProblem } from "../trust/security.ts";

export interface SharedProblem extends SecurityProblem {
  readonly kind: "store-alarm" | "security";
}

interface Sources {
  /** Such as NOSPACE. */
  readonly alarms: readonly string[];
  readonly network: NetworkModule | null;
  readonly secured?:
    | { readonly problems: readonly SecurityProblem[]; readonly unencrypted?: readonly string[] }
    | undefined;
}

export function sharedProblems({ alarms, network, secured }: Sources): SharedProblem[] {
  const overlay = network ? plainOverlays(network, secured?.unencrypted ?? []) : [];
  const unsafe = [...(secured?.problems ?? []), ...overlay];
  return [
    ...[...new Set(alarms)].map(alarmProblem),
    ...unsafe.map((each): SharedProblem => ({ ...each, kind: "security" })),
  ];
}

function alarmProblem(alarm: string): SharedProblem {
  const repair =
    alarm === "NOSPACE"
      ? 'free space as in docs/guide/maintenance.md, "Full disk", or docs/reference/storage.md, "Compaction and the quota"'
      : "replace the damaged member, which agent alarm list names";
  return {
    id: `store:${alarm}`,
    kind: "store-alarm",
    problem: `the store has the alarm ${alarm} and rejects writes`,
    advice: `${repair}, and run agent alarm disarm`,
    command: "agent alarm disarm",
  };
}

/** `unencrypted` are the addresses of the hosts that joined with `--no-encrypt`. */
function plainOverlays(network: NetworkModule, unencrypted: readonly string[]): SecurityProblem[] {
  const { name, configText } = network.status();
  const hosts = network
    .leases()
    .filter((lease) => lease.network === name)
    .map(({ publicIp }) => ({ address: publicIp, allowsUnencrypted: unencrypted.includes(publicIp) }));
  const problem = configText ? plainOverlayProblem(configText, hosts) : null;
  return problem ? [{ ...problem, id: "overlay", command: encryptionCommand(configText!) }] : [];
}
