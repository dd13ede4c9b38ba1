/**
 * Directories that v2 made, or gave a TTL: they exist without children. In order of their names, in small lists that are never
 * altered: a change makes a new list and a new outer one, so that who reads in steps, or applies in steps, keeps what it
 * began with for nothing.
 *
 *     [[/a, /a/b], [/c, /d/e]]   with /b   ->   [[/a, /a/b, /b], (the same) [/c, /d/e]]
 */

import { bisect } from "../../../base/bisect.ts";
import { fromLatin1 } from "../../../base/bytes.ts";
import type { LeaseId } from "../../../base/ids.ts";
import type { Interval } from "../interval.ts";
import type { RowWrite } from "../storage.ts";
import { Table } from "../tables.ts";
import { id64, int64, message } from "../wire/protobuf.ts";

/** Row of the directory table; its key is the name. */
export const DirectoryRecord = message({ index: int64(1), lease: id64(2), expires_ms: int64(3) });

export interface Directory {
  readonly name: string;
  /** When it was made; a directory's index never changes (as in etcd). */
  readonly index: number;
  readonly lease: LeaseId | 0n;
  /** Wall clock, 0: stays. */
  readonly expiresMs: number;
}

const listMax = 128;
/** What a row is counted for beside its name. */
const rowOverheadBytes = 64;

type List = readonly Directory[];

export class Directories {
  static readonly none: Directories = new Directories([], 0);
  /** What their rows take, by the account that keys have (KeyIndex.bytes). */
  readonly bytes: number;
  /** From all of them, in order. */
  static of(directories: List): Directories {
    const lists: List[] = [];
    for (let from = 0; from < directories.length; from += listMax)
      lists.push(directories.slice(from, from + listMax));
    return new Directories(lists, bytesOf(directories));
  }

  /** None is empty. */
  readonly #lists: readonly List[];

  private constructor(lists: readonly List[], bytes: number) {
    this.bytes = bytes;
    this.#lists = lists;
  }

  get(name: string): Directory | null {
    const found = this.from(name);
    return found?.name === name ? found : null;
  }

  /** The first whose name is not below `low`. */
  from(low: string): Directory | null {
    const at = this.#listOf(low);
    const list = this.#lists[at];
    if (list === undefined) return null;
    return list[lowerBound(list, low)] ?? this.#lists[at + 1]?.[0] ?? null;
  }

  *[Symbol.iterator](): Generator<Directory> {
    for (const list of this.#lists) yield* list;
  }

  with(directory: Directory): Directories {
    const at = this.#listOf(directory.name);
    const list = this.#lists[at] ?? [];
    const place = lowerBound(list, directory.name);
    const isKnown = list[place]?.name === directory.name;
    const rest = list.slice(isKnown ? place + 1 : place);
    const more = isKnown ? 0 : rowBytes(directory.name);
    return this.#replace(at, [...list.slice(0, place), directory, ...rest], more);
  }

  /** Takes the first ones of an interval, as many as stand in one list: copying the outer list costs more than they do. */
  cut({ low, high }: Interval): { readonly taken: List; readonly rest: Directories } {
    let at = this.#listOf(low);
    let from = lowerBound(this.#lists[at] ?? [], low);
    if (from > 0 && from === this.#lists[at]!.length) [at, from] = [at + 1, 0];
    const list = this.#lists[at] ?? [];
    const to = high === null ? list.length : lowerBound(list, high);
    const taken = list.slice(from, to);
    if (taken.length === 0) return { taken, rest: this };
    return { taken, rest: this.#replace(at, [...list.slice(0, from), ...list.slice(to)], -bytesOf(taken)) };
  }

  #replace(at: number, list: List, more: number): Directories {
    const half = list.length >>> 1;
    const lists =
      list.length === 0 ? [] : list.length > listMax ? [list.slice(0, half), list.slice(half)] : [list];
    const all = [...this.#lists.slice(0, at), ...lists, ...this.#lists.slice(at + 1)];
    return new Directories(all, this.bytes + more);
  }

  /** The last list that begins at or before the name, or the first. */
  #listOf(name: string): number {
    const after = bisect(this.#lists.length, (at) => this.#lists[at]![0]!.name > name);
    return Math.max(0, after - 1);
  }
}

function rowBytes(name: string): number {
  return rowOverheadBytes + name.length;
}

function bytesOf(directories: List): number {
  return directories.reduce((sum, { name }) => sum + rowBytes(name), 0);
}

function lowerBound(list: List, name: string): number {
  return bisect(list.length, (at) => list[at]!.name >= name);
}

export function directoryRow({
  name,
  index,
  lease,
  expiresMs,
}: Directory): Extract<RowWrite, { type: "put" }> {
  const value = DirectoryRecord.encode({ index, lease, expires_ms: expiresMs });
  return { type: "put", key: directoryKey(name), value };
}

export function directoryKey(name: string): Buffer {
  return Buffer.concat([Buffer.from([Table.v2Directory]), fromLatin1(name)]);
}
