/** What a survey of the servers would find. Each one's ID is its name. */
import type { ServerFacts } from "../../src/store/server/core/quorum.ts";

export interface ServerFaults {
  readonly down?: readonly string[];
  readonly leaving?: readonly string[];
  readonly witnesses?: readonly string[];
  /** Broken links, such as `h2-h3`. */
  readonly cut?: readonly string[];
  readonly leader?: string;
}

export function serversNamed(names: readonly string[], faults: ServerFaults = {}): ServerFacts[] {
  const { down = [], leaving = [], witnesses = [], cut = [], leader } = faults;
  const isCut = (a: string, b: string): boolean => cut.includes(`${a}-${b}`) || cut.includes(`${b}-${a}`);
  return names.map((name) => {
    const identity = { id: name, name, role: witnesses.includes(name) ? "witness" : "voter" } as const;
    if (down.includes(name)) return { ...identity, state: "down", isLeader: false, links: null };
    const links = names.filter((other) => other !== name && !down.includes(other) && !isCut(name, other));
    return {
      ...identity,
      state: leaving.includes(name) ? "leaving" : "up",
      isLeader: name === leader,
      links,
    };
  });
}
