/**
 * Names in DATA/member/snap, numbers in hexadecimal digits: `TERM-INDEX.snap` is whole and was read back; `TERM-INDEX.part` is being made
 * here; `TERM-INDEX-BYTES-CHECKSUM.part` is being received, and its name says of which file.
 */
import { Index, Term } from "../../../base/ids.ts";
import type { EntryId } from "../../raft/entry.ts";

/** One certain file of a member: the state it stands for, and its trailer. */
export interface FileIdentity extends EntryId {
  readonly bytes: number;
  readonly checksum: number;
}

const finished = /^([0-9a-f]{16})-([0-9a-f]{16})\.snap$/;

export function finishedName({ term, index }: EntryId): string {
  return `${digits(term, 16)}-${digits(index, 16)}.snap`;
}

export function makingName({ term, index }: EntryId): string {
  return `${digits(term, 16)}-${digits(index, 16)}.part`;
}

export function incomingName(of: FileIdentity): string {
  return `${digits(of.term, 16)}-${digits(of.index, 16)}-${digits(of.bytes, 16)}-${digits(of.checksum, 8)}.part`;
}

/** Null for a file that is not a finished snapshot. */
export function parseFinishedName(name: string): EntryId | null {
  const match = finished.exec(name);
  if (!match) return null;
  const term = Number.parseInt(match[1]!, 16);
  const index = Number.parseInt(match[2]!, 16);
  if (!Number.isSafeInteger(term) || !Number.isSafeInteger(index)) return null;
  return { term: Term(term), index: Index(index) };
}

/** Whether a file may be the beginning of one that is received: it is kept over a restart, to go on with. */
export function isIncomingName(name: string): boolean {
  return /^[0-9a-f]{16}-[0-9a-f]{16}-[0-9a-f]{16}-[0-9a-f]{8}\.part$/.test(name);
}

function digits(value: number, count: number): string {
  return value.toString(16).padStart(count, "0");
}
