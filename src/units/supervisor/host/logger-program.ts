/**
 * The part of a keeper's program that keeps what a command says. A process of its own reads the pipe that is the command's output, so
 * that no agent is needed for it, and appends frames to a file (log-frame.ts). It opens the file for each of them: whoever rotates it
 * just renames it. And it takes a short rest after each, so that endless output is slowed down instead of filling the disk.
 */
import { closeAll, Data, type Place, Step, text, words64 } from "../../../host/launcher/launch-program.ts";

/** Descriptors of the pipe: the first that are free in a keeper. */
export const pipe = { read: 3, write: 4 } as const;

/** At most this much is read at once, and then rested: 16 MB a second. */
const chunkBytes = 64 * 1024;
const restNs = 4_000_000;
const closedDescriptor = 1;
const appendAndCreate = 0o2101;

/**
 * Memory that is several things at once, because a result can be stored in one place only:
 *
 *     0   a vector for writev: the head of a frame, 32 bytes from 24 on, then the chunk, whose length is at 24
 *     24  the head: length, seconds, nanoseconds, pid
 *     48  the pid, which is also the first word of the keeper's fact "pid has started"
 */
export interface LogHead {
  readonly memory: Data;
  readonly pid: Place;
}

export function logHead(factMark: bigint): LogHead {
  const bytes = words64(0, 32, 0, 0, 0, 0, 0, factMark).bytes;
  const pointers: Array<{ at: number; to: Data; offset?: number }> = [];
  const memory = new Data(bytes, pointers);
  pointers.push({ at: 0, to: memory, offset: 24 }, { at: 16, to: new Data(Buffer.alloc(chunkBytes)) });
  return { memory, pid: memory.at(48) };
}

/** Steps of the keeper, and in between those of the logger, which never comes out at the end. The logger closes the keeper's `sockets`. */
export function logger(path: string, { memory }: LogHead, sockets: readonly number[]): Step[] {
  const chunk = memory.pointers[1]!.to;
  const over = new Step("exit_group", [0]);
  const read = new Step("read", [0, chunk, chunkBytes], { store: memory.at(24), zero: over, error: over });
  const rest = new Step("clock_nanosleep", [1, 0, words64(0, restNs), 0]);
  rest.next = read;
  const begin = new Step("dup3", [pipe.read, 0, 0]);
  const keeperGoesOn = new Step("close", [pipe.read]);
  const fork = new Step("clone", [17, 0, 0, 0, 0], { zero: begin });
  fork.next = keeperGoesOn;
  return [
    new Step("close", [pipe.write]),
    fork,
    begin,
    ...closeAll([closedDescriptor, 2, pipe.read, ...sockets]),
    read,
    new Step("clock_gettime", [0, memory.at(32)]),
    // The lowest descriptor that is free, so its number need not be kept.
    new Step("openat", [-100, text(path), appendAndCreate, 0o640], { error: rest }),
    new Step("writev", [closedDescriptor, memory, 2]),
    new Step("close", [closedDescriptor]),
    rest,
    over,
    keeperGoesOn,
  ];
}
