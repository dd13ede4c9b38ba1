/**
 * `--force-new-cluster` (etcd.md 17.7): the majority is lost for good, and this member goes on alone with what it has. Entries
 * are put behind its log that make it the only voter and remove the others, each for ever; raft then elects it and commits all of the log.
 *
 * All of the log, unlike etcd, which drops what the member does not know to be committed. That knowledge is written without a sync
 * of its own and is late; what is behind it may have been acknowledged by the majority that is gone. An entry that never was may so
 * become one that is: its client was told nothing, or that it may have happened, which stays true. What the lost members
 * acknowledged and this one never got is lost in any case.
 *
 * Whoever can still answer is not lost: one answer of another member, and the start is refused. So it is when the flag was left
 * behind after members had been added again.
 */

import { AgentError } from "../../../base/errors.ts";
import { type ClusterId, hex, Index, type MemberId, Term } from "../../../base/ids.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { ConfigurationHistory, encodeConfiguration, votersOnly } from "../../raft/configuration.ts";
import { Entries } from "../../raft/entries.ts";
import type { Configuration, Entry, HardState } from "../../raft/entry.ts";
import { everybody } from "../../raft/quorum.ts";
import { decodeCommand, encodeCommand, encodeRequest } from "../../state/command.ts";
import type { Member } from "../../state/kv.ts";
import type { Store } from "../../state/store.ts";
import { Member as MemberCodec } from "../../state/wire/messages.ts";
import { commandOf } from "../replication/state-machine.ts";
import type { ForceMarker, RecoveredLog, ServerLog } from "../server-parts.ts";
import { askMember } from "./ask-member.ts";
import type { ClusterView } from "./cluster-view.ts";

/** How often a member is asked before it counts as silent. */
const asksMax = 3;

/** Nothing was changed; the message says what to do. */
export class ForceError extends AgentError<
  /** These members answer. */
  | { readonly code: "force.not-alone"; readonly members: readonly string[] }
  /** It was done before, and members were added since. */
  | { readonly code: "force.repeated" }
  /** The data do not say who this member is. */
  | { readonly code: "force.unknown" }
> {
  override readonly name = "ForceError";
}

export interface ForceModules {
  readonly log: Pick<ServerLog, "append">;
  readonly store: Store;
  readonly marker: ForceMarker;
  /** What the member at a peer URL says; rejects if nobody answers. */
  readonly ask?: (url: string) => Promise<ClusterView | null>;
  readonly clock: Pick<Clock, "wallMs">;
  readonly logger: Logger;
}

/** What to write behind the log. Empty without others. */
export interface Forced {
  readonly others: readonly Member[];
  readonly hardState: HardState;
  readonly entries: readonly Entry[];
}

/** The log as it is to be started with. Throws ForceError. `first` is the configuration that the log begins with. */
export async function forceNewCluster(
  options: { readonly self: MemberId; readonly clusterId: ClusterId; readonly first: Configuration },
  recovered: RecoveredLog,
  modules: ForceModules,
): Promise<RecoveredLog> {
  const { self, clusterId, first } = options;
  const { log, store, marker, clock, logger, ask = askMember } = modules;
  const forced = planForce(
    { self, first, table: store.members.list(), applied: store.appliedIndex, wallMs: clock.wallMs() },
    recovered,
  );
  const { others, hardState, entries } = forced;
  if (others.length === 0) {
    logger.warn(
      {},
      "this is already a single-member cluster; remove --force-new-cluster before the next start",
    );
    await marker.make();
    return recovered;
  }
  if (await marker.exists()) throw repeated(marker.path);
  await assertSilent(clusterId, others, ask);
  const lastIndex = Index(recovered.snapshot.index + recovered.entries.length);
  const fields = {
    member: hex(self),
    removed: others.map((member) => hex(member.ID)),
    lastIndex,
    committed: recovered.hardState.commit,
    kept: lastIndex - recovered.hardState.commit,
  };
  logger.warn(
    fields,
    "--force-new-cluster: permanently removing all other members; entries not replicated to this member are lost",
  );
  await log.append({ hardState, entries: Entries.of(entries), sync: true });
  await marker.make();
  return { ...recovered, hardState, entries: recovered.entries.concat(Entries.of(entries)) };
}

/** Pure. The entries are of a new term, so that no other member can have other ones under the same name. */
export function planForce(
  standing: {
    readonly self: MemberId;
    readonly first: Configuration;
    readonly table: readonly Member[];
    readonly applied: Index;
    readonly wallMs: number;
  },
  recovered: RecoveredLog,
): Forced {
  const { self, wallMs } = standing;
  const members = membersAtEnd(standing.table, standing.applied, recovered.entries);
  const own = members.find((member) => member.ID === self);
  if (own === undefined) {
    throw new ForceError(
      "this member is not in the stored member list; restore a snapshot instead (docs/guide/compat/recovery.md)",
      {
        code: "force.unknown",
      },
    );
  }
  const history = new ConfigurationHistory(recovered.snapshot.index, standing.first);
  history.append(recovered.entries);
  const known = new Map(members.map((member) => [member.ID, member]));
  for (const id of everybody(history.inForce)) {
    if (!known.has(id)) known.set(id, MemberCodec.create({ ID: id }));
  }
  known.delete(self);
  const others = [...known.values()];
  const term = Term(recovered.hardState.term + 1);
  const hardState = { term, vote: self, commit: recovered.hardState.commit };
  const lastIndex = recovered.snapshot.index + recovered.entries.length;
  const alone: Member = { ...own, isLearner: false };
  const entries = others.map((removed, i): Entry => {
    const change = { member: removed, members: [alone, ...others.slice(i + 1)], removed: removed.ID };
    const command = encodeCommand(
      { kind: "member-change", requestId: 0n, wallMs },
      encodeRequest("member-change", change),
    );
    const data = encodeConfiguration(votersOnly([self]), command);
    return { type: "configuration", index: Index(lastIndex + 1 + i), term, data };
  });
  return { others, hardState, entries };
}

/** The table of members once all of the log is applied; names and URLs that members told since are filled in when it is. */
function membersAtEnd(table: readonly Member[], applied: Index, entries: Entries): readonly Member[] {
  let members = table;
  for (const entry of entries) {
    if (entry.index <= applied || entry.type !== "configuration") continue;
    const data = commandOf(entry);
    const command = data === null ? null : decodeCommand(data);
    if (command?.kind === "member-change") members = command.request.members;
  }
  return members;
}

/** At the address of one that is gone somebody of another cluster may live by now. One that is only busy gets more than one chance. */
async function assertSilent(
  clusterId: ClusterId,
  others: readonly Member[],
  ask: (url: string) => Promise<ClusterView | null>,
): Promise<void> {
  const answersAt = async (url: string): Promise<boolean> => {
    for (let asked = 0; asked < asksMax; asked++) {
      if ((await ask(url).catch(() => null))?.clusterId === clusterId) return true;
    }
    return false;
  };
  const answers = await Promise.all(
    others.map(async (member) => (await Promise.all(member.peerURLs.map(answersAt))).includes(true)),
  );
  const alive = others.filter((_, i) => answers[i]).map((member) => member.name || hex(member.ID));
  if (alive.length === 0) return;
  throw new ForceError(
    `--force-new-cluster: ${alive.join(", ")} can still be reached; start without the flag or, if ` +
      "quorum is permanently lost, stop the other surviving members first",
    { code: "force.not-alone", members: alive },
  );
}

/** For a directory without a member: a first start has nothing to go on with, and must not be mistaken for a rescue. */
export function nothingToForce(dataDir: string): ForceError {
  return new ForceError(
    `--force-new-cluster: ${dataDir} contains no member data; set --data-dir to the surviving member's directory, or restore a snapshot (docs/guide/compat/recovery.md)`,
    { code: "force.unknown" },
  );
}

function repeated(path: string): ForceError {
  return new ForceError(
    `--force-new-cluster was already applied, and members have been added since; start without the flag, or delete ${path} to remove those members too`,
    { code: "force.repeated" },
  );
}
