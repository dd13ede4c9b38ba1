/**
 * posix_spawn(3) through koffi. Node forks the whole process for a child, which holds the event loop for 15 ms and more. This returns when the
 * child has executed, which takes a busy host a while, too; so it is called on a thread of the pool.
 */
import { readFileSync } from "node:fs";
import type { LibraryHandle } from "koffi";
import { resetOomScore } from "./oom-score.ts";

/** Longer than posix_spawn_file_actions_t and posix_spawnattr_t of any C library. */
const structureBytes = 512;
const POSIX_SPAWN_SETPGROUP = 0x02;
const POSIX_SPAWN_SETSIGDEF = 0x04;
const POSIX_SPAWN_SETSIGMASK = 0x08;
const signalSetBytes = 128;
const spareDescriptors = 64;

export interface SpawnRequest {
  readonly path: string;
  readonly argv: readonly string[];
  /** `NAME=value`. */
  readonly environment: readonly string[];
  /** The child's descriptors 0, 1, 2 and so on. It inherits no others. */
  readonly descriptors: readonly number[];
  /** Resets the signals that Node ignores, such as SIGPIPE. The signal mask is always cleared, since Node blocks SIGUSR1. */
  readonly freshSignals: boolean;
  /** Makes the child the leader of a new process group. */
  readonly ownGroup?: boolean;
}

/** Resolves with the pid, or with the errno as a negative number. */
export type PosixSpawn = (request: SpawnRequest) => Promise<number>;

export function posixSpawn(library: LibraryHandle): PosixSpawn {
  const spawn = library.func(
    "int posix_spawn(_Out_ int *pid, const char *path, const void *actions, const void *attributes, const char **argv, const char **envp)",
  );
  const initialize = library.func("int posix_spawn_file_actions_init(void *)");
  const destroy = library.func("int posix_spawn_file_actions_destroy(void *)");
  const duplicate = library.func("int posix_spawn_file_actions_adddup2(void *, int, int)");
  const attributesOf = signalAttributes(library);
  const closeFrom = closeFromAction(library);
  return ({ path, argv, environment, descriptors, freshSignals, ownGroup }) =>
    new Promise((resolve, reject) => {
      const actions = Buffer.allocUnsafeSlow(structureBytes);
      const attributes = attributesOf(
        POSIX_SPAWN_SETSIGMASK |
          (freshSignals ? POSIX_SPAWN_SETSIGDEF : 0) |
          (ownGroup ? POSIX_SPAWN_SETPGROUP : 0),
      );
      const pid = [0];
      initialize(actions);
      for (const [to, from] of descriptors.entries()) duplicate(actions, from, to);
      closeFrom(actions, descriptors.length);
      const done = (error: unknown, errno: number): void => {
        destroy(actions);
        // koffi holds no buffer for the thread that reads it; who is named here is not collected before.
        attributes.fill(0);
        if (!error && errno === 0) resetOomScore(pid[0]!);
        if (error) reject(error);
        else resolve(errno === 0 ? pid[0]! : -errno);
      };
      spawn.async(pid, path, actions, attributes, [...argv, null], [...environment, null], done);
    });
}

/** The action that closes every descriptor from `first` up. LevelDB opens its files without O_CLOEXEC, and a unit must not inherit them. */
function closeFromAction(library: LibraryHandle): (actions: Buffer, first: number) => void {
  try {
    return library.func("int posix_spawn_file_actions_addclosefrom_np(void *, int)");
  } catch {
    // Before glibc 2.34: one action for each slot of the descriptor table, and some for files that other threads open meanwhile.
    const close = library.func("int posix_spawn_file_actions_addclose(void *, int)");
    return (actions, first) => {
      const slots = Number(/^FDSize:\s+(\d+)/m.exec(readFileSync("/proc/self/status", "latin1"))?.[1]);
      for (let descriptor = first; descriptor < slots + spareDescriptors; descriptor++)
        close(actions, descriptor);
    };
  }
}

/** Makes attributes with an empty signal mask and default actions; the flags select which of the two apply. */
function signalAttributes(library: LibraryHandle): (flags: number) => Buffer {
  const initialize = library.func("int posix_spawnattr_init(void *)");
  const setFlags = library.func("int posix_spawnattr_setflags(void *, short)");
  const setMask = library.func("int posix_spawnattr_setsigmask(void *, const void *)");
  const setDefault = library.func("int posix_spawnattr_setsigdefault(void *, const void *)");
  return (flags) => {
    const attributes = Buffer.allocUnsafeSlow(structureBytes);
    initialize(attributes);
    setFlags(attributes, flags);
    setMask(attributes, Buffer.alloc(signalSetBytes));
    setDefault(attributes, Buffer.alloc(signalSetBytes, 0xff));
    return attributes;
  };
}
