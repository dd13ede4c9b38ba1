/**
 * Whether the cluster can do without a server. The status, reboots, drains, removals and upgrades all ask here.
 *
 * A server counts if it votes and has just confirmed that it works. A link counts if one end has confirmed it and the other has not
 * denied it. The cluster goes on if, among what counts,
 *
 * 1. the leader stays, and has links to a majority; or
 * 2. a majority has links between all of its servers. One server with links to a majority is not enough for an election, because the
 *    others refuse it their vote if their logs are longer (Raft paper, 5.4.1).
 *
 * A witness hands the leadership on, so it cannot be the leader of rule 1, and the majority of rule 2 needs another server.
 */

/** `unknown`: it has not responded, but may be up. `stalled`: its disk takes no writes. `leaving`: it is about to shut down. */
export const serverStates = ["up", "down", "unknown", "stalled", "leaving"] as const;

export interface ServerFacts {
  /** The member ID in hexadecimal. */
  readonly id: string;
  readonly name: string;
  readonly role: "voter" | "witness" | "learner";
  readonly state: (typeof serverStates)[number];
  readonly isLeader: boolean;
  /** The IDs of the servers that it is connected to. Null if it has not said. */
  readonly links: readonly string[] | null;
}

export interface QuorumObstacle {
  /** `too-few`: the cluster would need the server even if all servers and links worked. */
  readonly cause: "too-few" | "servers" | "links";
  /** Such as `h2 is down`. */
  readonly reason: string;
  readonly advice: string;
}

export interface QuorumStatus {
  /** How many more servers can be lost, whichever they are. */
  readonly spare: number;
  readonly text: string;
  readonly servers: readonly ServerFacts[];
}

/** The search for a majority doubles with each server that it leaves out for a broken link. Beyond this, there counts as none. */
const leftOutMax = 10;

const stateTexts = {
  down: "is down",
  unknown: "does not respond",
  stalled: "cannot write to its disk",
  leaving: "is about to shut down",
} as const;

/** Null if the cluster keeps committing while this server is off. */
export function lossObstacle(servers: readonly ServerFacts[], id: string): QuorumObstacle | null {
  const voters = votersOf(servers);
  const others = voters.filter((each) => each.id !== id);
  return others.length === voters.length ? null : obstacleAmong(others, majorityOf(voters));
}

/** Null if the cluster keeps committing once this server is no longer a member, which also makes the majority smaller. */
export function removalObstacle(servers: readonly ServerFacts[], id: string): QuorumObstacle | null {
  const voters = votersOf(servers);
  const others = voters.filter((each) => each.id !== id);
  return others.length === voters.length ? null : obstacleAmong(others, majorityOf(others));
}

export function quorumText(host: string, { reason, advice }: QuorumObstacle): string {
  return `the cluster has no quorum without ${host}, because ${reason}; ${advice}`;
}

export function quorumStatus(servers: readonly ServerFacts[]): QuorumStatus {
  const voters = votersOf(servers);
  const obstacles = voters.flatMap(({ id }) => lossObstacle(servers, id) ?? []);
  if (obstacles.length > 0 || voters.length === 0) {
    const isDegraded = voters.some(({ state }) => state !== "up");
    const broken = obstacles.find(({ cause }) => cause === "links");
    const because = broken ? `, because ${broken.reason}` : "";
    return {
      spare: 0,
      text: `The cluster cannot lose ${isDegraded ? "another" : "a"} server${because}.`,
      servers,
    };
  }
  const working = voters.filter(({ state }) => state === "up");
  let spare = 1;
  while (hasLinkedGroup(working, { size: majorityOf(voters) + spare + 1, leaders: spare + 2 })) spare++;
  return { spare, text: `The cluster can lose ${spare === 1 ? "one server" : `${spare} servers`}.`, servers };
}

function obstacleAmong(voters: readonly ServerFacts[], majority: number): QuorumObstacle | null {
  const working = voters.filter(({ state }) => state === "up");
  if (hasLeaderWith(majority, working) || hasLinkedGroup(working, { size: majority, leaders: 1 }))
    return null;
  if (voters.length < majority)
    return { cause: "too-few", reason: "it has too few servers", advice: "run three or more servers" };
  if (!voters.some(mayLead))
    return { cause: "too-few", reason: "a witness cannot lead", advice: "add a server" };
  const broken = working.length >= majority && working.some(mayLead) && unlinkedPair(working);
  if (broken) return linkObstacle(...broken);
  const absent = voters.flatMap(({ name, state }) => (state === "up" ? [] : { name, state }));
  return {
    cause: "servers",
    reason: absent.map(({ name, state }) => `${name} ${stateTexts[state]}`).join(" and "),
    advice: `bring ${absent.map(({ name }) => name).join(", ")} back`,
  };
}

function linkObstacle(a: ServerFacts, b: ServerFacts): QuorumObstacle {
  const pair = `${a.name} and ${b.name}`;
  if (a.links === null && b.links === null)
    return { cause: "links", reason: `the link between ${pair} is unknown`, advice: `upgrade ${pair}` };
  return {
    cause: "links",
    reason: `${pair} cannot reach each other`,
    advice: `check TCP port 2380 between ${pair}`,
  };
}

function hasLeaderWith(majority: number, working: readonly ServerFacts[]): boolean {
  const leader = working.find((each) => each.isLeader && mayLead(each));
  if (!leader) return false;
  return working.filter((each) => each === leader || areLinked(leader, each)).length >= majority;
}

/** Whether `size` of the servers have links between all of them, and include `leaders` that are no witnesses. */
function hasLinkedGroup(
  servers: readonly ServerFacts[],
  wanted: { readonly size: number; readonly leaders: number },
  leftOut = 0,
): boolean {
  if (servers.length < wanted.size || servers.filter(mayLead).length < wanted.leaders) return false;
  const pair = unlinkedPair(servers);
  if (!pair) return true;
  if (leftOut === leftOutMax) return false;
  return pair.some((end) => {
    const rest = servers.filter((each) => each !== end);
    return hasLinkedGroup(rest, wanted, leftOut + 1);
  });
}

function unlinkedPair(servers: readonly ServerFacts[]): [ServerFacts, ServerFacts] | null {
  for (const [index, a] of servers.entries()) {
    const b = servers.slice(index + 1).find((each) => !areLinked(a, each));
    if (b) return [a, b];
  }
  return null;
}

function areLinked(a: ServerFacts, b: ServerFacts): boolean {
  const claims = [a.links?.includes(b.id), b.links?.includes(a.id)];
  return claims.includes(true) && !claims.includes(false);
}

function votersOf(servers: readonly ServerFacts[]): ServerFacts[] {
  return servers.filter(({ role }) => role !== "learner");
}

function majorityOf(voters: readonly ServerFacts[]): number {
  return Math.floor(voters.length / 2) + 1;
}

function mayLead({ role }: ServerFacts): boolean {
  return role === "voter";
}
