/**
 * The leader's choice of the host that holds the ingress address.
 *
 * 1. The order of preference is a serving host, a draining one, a faulty one, and one whose proxy has failed. No other host is chosen.
 * 2. The address moves only to a better host, so it never moves back, and it stays if all hosts are drained or broken.
 * 3. A host keeps its standing for a while if its agent is silent or its proxy fails, because both may just be restarting.
 */
import type { AddressHolder } from "../../../../spec/model/ingress.ts";

/** `unknown`: its agent is silent or starting. `unfit`: it is down, removed, not selected, or on another network. */
export type Standing = "serving" | "draining" | "faulty" | "failed" | "unknown" | "unfit";

export interface Candidate extends AddressHolder {
  readonly standing: Standing;
}

export interface Choice {
  readonly holder: Candidate | undefined;
  /** Why the holder is a new one. */
  readonly reason: string | null;
  /** The serving hosts, or else the draining ones, by name. */
  readonly healthy: readonly Candidate[];
}

export const graceMs: Readonly<Record<Standing, number>> = {
  serving: 0,
  draining: 0,
  faulty: 0,
  failed: 2000,
  unknown: 20_000,
  unfit: 0,
};

const ranks: Readonly<Record<Standing, number>> = {
  serving: 0,
  draining: 1,
  faulty: 2,
  failed: 3,
  unknown: 4,
  unfit: 4,
};
const reasons: Readonly<Record<Standing, string>> = {
  serving: "is serving",
  draining: "is draining",
  faulty: "is faulty",
  failed: "has no working proxy or balancer",
  unknown: "has no working agent",
  unfit: "is down or can no longer hold it",
};

export class HolderChooser {
  /** By machine, the standing that counts, and since when the host has not confirmed it. */
  #settled = new Map<string, { readonly standing: Standing; readonly doubtedAt?: number }>();

  /** `hosts` must include the current holder. */
  choose(holderId: string | undefined, hosts: readonly Candidate[], now: number): Choice {
    this.#settled = new Map(
      hosts.map(({ id, standing }) => {
        // A new leader trusts the choice of its predecessor.
        const before = this.#settled.get(id) ?? { standing: id === holderId ? "serving" : standing };
        const { doubtedAt = now } = before;
        const isInGrace = ranks[standing] > ranks[before.standing] && now - doubtedAt < graceMs[standing];
        return [id, isInGrace ? { standing: before.standing, doubtedAt } : { standing }];
      }),
    );
    const settled = ({ id }: Candidate): Standing => this.#settled.get(id)!.standing;
    const current = hosts.find(({ id }) => id === holderId);
    const [better] = hosts
      .filter(({ standing }) => ranks[standing] < ranks[current ? settled(current) : "unfit"])
      .sort((a, b) => ranks[a.standing] - ranks[b.standing] || byName(a, b));
    const reason = current ? `${current.name} ${reasons[current.standing]}` : "it had no holder";
    return {
      holder: better ?? current,
      reason: better ? reason : null,
      healthy: healthyAmong(hosts.map((host) => ({ ...host, standing: settled(host) }))),
    };
  }
}

export function healthyAmong(hosts: readonly Candidate[]): Candidate[] {
  const { serving, draining } = Object.groupBy(hosts, ({ standing }) => standing);
  return (serving ?? draining ?? []).sort(byName);
}

/** The arguments of the address command. Null without a healthy holder: the provider then keeps what it has. */
export function commandArguments({ holder, healthy }: Choice): string[] | null {
  if (!holder || !healthy.some(({ id }) => id === holder.id)) return null;
  return [holder, ...healthy].map(({ name, primaryIp }) => `${name}=${primaryIp}`);
}

function byName(a: Candidate, b: Candidate): number {
  return a.name < b.name ? -1 : 1;
}
