/** A witness leads only when it alone has the newest entries, and then for as long as another server needs to receive them. */
import { MemberId } from "../../../base/ids.ts";
import { TaskLoop } from "../../../base/task-loop.ts";
import type { Server } from "../../../store/server/server-types.ts";
import type { SecurityModules } from "../security.ts";
import type { RecordStore } from "./record-store.ts";

const retryMs = 500;
const rememberedMs = 60_000;

export function passOnLeadership(
  records: RecordStore,
  { server, scope, clock, logger }: SecurityModules & { readonly server: Server },
): void {
  const tried = { ids: [] as bigint[], at: 0 };
  const step = async (): Promise<number> => {
    if (server.shell.role !== "leader") return Number.POSITIVE_INFINITY;
    if (clock.now() - tried.at > rememberedMs) tried.ids = [];
    tried.at = clock.now();
    return (await moveLeadership(records, server, tried.ids)) ? retryMs : retryMs / 5;
  };
  const loop = new TaskLoop(
    { action: "hand over the leadership", retryMs: { first: retryMs, max: retryMs }, step },
    { signal: scope.signal, clock, logger },
  );
  server.shell.onLeaderChange(() => loop.wake());
}

/**
 * Call it on the leader. False if no other server that may lead has responded. The chosen one goes to the end of `tried`, and so has
 * its next turn last: a server that reaches no majority loses its election, and the leadership would come back for ever.
 */
export async function moveLeadership(
  records: RecordStore,
  server: Server,
  tried: bigint[] = [],
): Promise<boolean> {
  const names = (await records.list("hosts", "local")).flatMap((host) => (host.isWitness ? [] : host.name));
  // The connection to a lost server stays open for a while, so only a response in this term counts.
  const matchOf = (id: bigint): number => server.raft.progress.get(MemberId(id))?.match ?? 0;
  const [best] = server.store.members
    .list()
    .filter(({ ID, name, isLearner }) => !isLearner && names.includes(name) && matchOf(ID) > 0)
    .filter(({ ID }) => ID !== server.identity.memberId)
    .sort((a, b) => tried.indexOf(a.ID) - tried.indexOf(b.ID) || matchOf(b.ID) - matchOf(a.ID));
  if (!best) return false;
  if (tried.includes(best.ID)) tried.splice(tried.indexOf(best.ID), 1);
  tried.push(best.ID);
  await server.admin.call("MoveLeader", { targetID: best.ID });
  return true;
}
