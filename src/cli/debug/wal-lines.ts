/** What `agent debug wal` says of each thing that it finds: as a line for people, as fields for programs. Never a key or value. */
import { hex } from "../../base/ids.ts";
import { printable } from "../../base/printable.ts";
import { contextOf, decodeConfiguration } from "../../store/raft/configuration.ts";
import type { Configuration, Entry, SnapshotMeta } from "../../store/raft/entry.ts";
import { decodeCommand } from "../../store/state/command.ts";
import type { LogFinding } from "../../store/storage/wal/inspect.ts";
import type { WalRecord } from "../../store/storage/wal/record-body.ts";

type Fields = Record<string, unknown>;

export function fieldsOf(found: LogFinding): Fields {
  switch (found.type) {
    case "record": {
      const { file, offset, end, begin, record } = found;
      return { type: record.type, file, offset, bytes: end - offset, begin, ...fieldsOfRecord(record) };
    }
    case "state": {
      const { hardState, snapshot, entries } = found.state;
      return {
        type: "state",
        ...{ term: hardState.term, vote: idOf(hardState.vote), commit: hardState.commit },
        snapshot: snapshotFields(snapshot),
        firstIndex: entries.at(0)?.index ?? null,
        lastIndex: entries.at(-1)?.index ?? snapshot.index,
        lastTerm: entries.at(-1)?.term ?? snapshot.term,
        entries: entries.length,
      };
    }
    default:
      return { ...found };
  }
}

export function lineOf(found: LogFinding): string {
  switch (found.type) {
    case "segment":
      return `segment ${found.file} sequence=${found.sequence} bytes=${found.bytes}`;
    case "record": {
      const { type, offset, bytes, file: _, begin, ...rest } = fieldsOf(found);
      const mark = begin ? "*" : " ";
      return `${mark}${String(offset).padStart(10)} ${String(type).padEnd(10)} bytes=${bytes}${pairs(rest)}`;
    }
    case "torn":
      return `torn at ${found.file} byte ${found.offset}: ${found.problem}; unless a write is in progress, the next start truncates the log here`;
    case "damage":
      return `DAMAGE at ${found.file} byte ${found.offset}: ${found.problem}; the agent will not start with this log`;
    case "state": {
      const { type: _, snapshot, ...rest } = fieldsOf(found) as Fields & { snapshot: Fields };
      return `state${pairs(rest)} snapshot=${snapshot.index}@${snapshot.term}`;
    }
  }
}

function fieldsOfRecord(record: WalRecord): Fields {
  switch (record.type) {
    case "metadata":
      return {
        version: record.version,
        sequence: record.sequence,
        cluster: hex(record.of.clusterId),
        member: hex(record.of.memberId),
      };
    case "entry":
      return entryFields(record.entry);
    case "hard-state": {
      const { term, vote, commit } = record.hardState;
      return { term, vote: idOf(vote), commit };
    }
    case "snapshot":
      return snapshotFields(record.meta);
    case "seal":
      return { next: record.next };
  }
}

function entryFields(entry: Entry): Fields {
  const { index, term, type } = entry;
  if (type === "empty") return { index, term, kind: "empty" };
  if (type === "normal") return { index, term, ...commandFields(entry.data) };
  const configuration = decodeConfiguration(entry.data);
  const context = contextOf(entry.data);
  return {
    ...{ index, term },
    ...(context === null || context.length === 0 ? { kind: "configuration" } : commandFields(context)),
    ...(configuration === null ? { unreadable: true } : configurationFields(configuration)),
  };
}

function commandFields(data: Uint8Array): Fields {
  try {
    const { kind, requestId, ambiguous, caller, wallMs } = decodeCommand(data);
    if (!ambiguous) return { kind, request: hex(requestId) };
    const time = new Date(wallMs).toISOString();
    return { kind, request: hex(requestId), ambiguous: true, caller: printable(caller?.user ?? "-"), time };
  } catch {
    // Of a newer release, or a bug: that it is there is worth more than why it cannot be read.
    return { kind: "unknown" };
  }
}

function snapshotFields({ index, term, configuration }: SnapshotMeta): Fields {
  return { index, term, ...configurationFields(configuration) };
}

function configurationFields({ voters, votersOutgoing, learners }: Configuration): Fields {
  return {
    voters: voters.map(hex),
    ...(votersOutgoing.length > 0 ? { outgoing: votersOutgoing.map(hex) } : {}),
    ...(learners.length > 0 ? { learners: learners.map(hex) } : {}),
  };
}

function idOf(vote: bigint | null): string | null {
  return vote === null ? null : hex(vote);
}

function pairs(fields: Fields): string {
  return Object.entries(fields)
    .map(([name, value]) => ` ${name}=${Array.isArray(value) ? value.join(",") : String(value ?? "-")}`)
    .join("");
}
