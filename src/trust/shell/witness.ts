/** A witness leads only when it alone has the newest entries, and then for as long as another server needs to receive them. */
import { MemberId } from "../../base/ids.ts";
import { TaskLoop } from "../../base/task-loop.ts";
import type { Server } from "../../server/server-types.ts";
import type { SecurityModules } from "../security.ts";
import type { RecordStore } from "./record-store.ts";

const retryMs = 500;

export function passOnLeadership(
  records: RecordStore,
  { server, scope, clock, logger }: SecurityModules & { readonly server: Server },
): void {
  const step = async (): Promise<number> => {
    if (server.shell.role !== "leader") return Number.POSITIVE_INFINITY;
    return (await moveLeadership(records, server)) ? retryMs : retryMs / 5;
  };
  const loop = new TaskLoop(
    { action: "hand over the leadership", retryMs: { first: retryMs, max: retryMs }, step },
    { signal: scope.signal, clock, logger },
  );
  server.shell.onLeaderChange(() => loop.wake());
}

/** Call it on the leader. False if no other server that may lead has responded. */
export async function moveLeadership(records: RecordStore, server: Server): Promise<boolean> {
  const names = (await records.list("hosts", "local")).flatMap((host) => (host.isWitness ? [] : host.name));
  // The connection to a lost server stays open for a while, so only a response in this term counts.
  const matchOf = (id: bigint): number => server.raft.progress.get(MemberId(id))?.match ?? 0;
  const [best] = server.store.members
    .list()
    .filter(({ ID, name, isLearner }) => !isLearner && names.includes(name) && matchOf(ID) > 0)
    .filter(({ ID }) => ID !== server.identity.memberId)
    .sort((a, b) => matchOf(b.ID) - matchOf(a.ID));
  if (best) await server.admin.call("MoveLeader", { targetID: best.ID });
  return best !== undefined;
}
