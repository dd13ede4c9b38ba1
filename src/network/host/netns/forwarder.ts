/**
 * The plugin's own process: an executable of a few kilobytes that hands a call to the agent and prints the answer, in a millisecond instead of
 * the tenth of a second that our own executable takes to start. It is the supervisor's launcher with a program inside.
 *
 * To the agent go two 64-bit words, the length of the environment and the pid, then the environment as in /proc/PID/environ, then standard
 * input to its end. Back comes the exit status as a 64-bit word, then standard output. Without an agent it becomes the full program, which finds the
 * environment in the file that `environmentVariable` names.
 */

import {
  Data,
  encodeProgram,
  type Place,
  type Slot,
  Step,
  text,
  texts,
  words64,
} from "../../../host/launcher/launch-program.ts";
import { launcherFile, programAddress } from "../../../host/launcher/launcher.ts";
import { cniCode } from "../../core/cni/errors.ts";
import { newestVersion } from "../../core/cni/version.ts";

export interface ForwarderOptions {
  /** The agent's socket, at most 107 bytes. */
  readonly socket: string;
  /** The full program; the first of `argv` is the name that it is called by. */
  readonly program: { readonly path: string; readonly argv: readonly string[] };
}

/** Tells the full program where the environment of the call is. */
export const environmentVariable = "ARGOSY_CNI_ENVIRONMENT";

const megabyte = 1024 * 1024;
/** Memory behind the program that takes no room in the file. */
const environmentRoom = { address: programAddress + megabyte, bytes: megabyte };
const chunkRoom = { address: programAddress + 2 * megabyte, bytes: 64 * 1024 };

const unix = 1;
/** sockaddr_un */
const socketAddressBytes = 110;
/** SOCK_STREAM | SOCK_CLOEXEC */
const stream = 0o2000001;
const closeOnExec = 0o2000000;
const noSignal = 0x4000;
const currentDirectory = -100;
const input = 0;
const output = 1;
/** Descriptors with a number that is known beforehand; what the runtime may have left there is not ours. */
const agent = 100;
const memory = 3;

/** Null if there is no launcher for this machine. */
export function forwarderFile(options: ForwarderOptions, machine: string = process.arch): Buffer | null {
  return launcherFile(machine, encodeProgram(forwarderSteps(options), machine));
}

function forwarderSteps({ socket, program }: ForwarderOptions): Step[] {
  const alone = becomeProgram(program);
  const lost = complain("the agent closed the connection without responding; try again");
  const answered = new Step("exit_group", [0]);

  const { vector, length, pid } = requestVector();
  const message = new Data(words64(0, 0, 0, 2, 0, 0, 0).bytes, [{ at: 16, to: vector }]);
  const connected = new Step("dup3", [0, agent, closeOnExec]);
  const finished = new Step("shutdown", [agent, 1]);
  const printed = copy({ from: agent, to: output }, { over: answered, failed: lost });
  return [
    new Step("getpid", [], { store: pid }),
    new Step("socket", [unix, stream, 0], { store: { step: connected, argument: 0 }, error: alone[0]! }),
    connected,
    new Step("connect", [agent, socketAddress(socket), socketAddressBytes], { error: alone[0]! }),
    ...readEnvironment(length, lost[0]!),
    new Step("sendmsg", [agent, message, noSignal], { error: lost[0]! }),
    ...copy({ from: input, to: agent }, { over: finished, failed: lost }),
    finished,
    new Step("read", [agent, { step: answered, argument: 0 }, 8], { zero: lost[0]!, error: lost[0]! }),
    ...printed,
    answered,
    ...lost,
    ...alone,
  ];
}

/**
 * What sendmsg is to send, as two addresses with lengths. A result can be stored in one place only, so the length of the environment is at once
 * that of the second part and the first word of the first:
 *
 *     0  address of 24   8  16   16  address of the environment   24  its length   32  pid
 */
function requestVector(): { vector: Data; length: Place; pid: Place } {
  const pointers: Array<{ at: number; to: Data; offset?: number }> = [];
  const vector = new Data(words64(0, 16, environmentRoom.address, 0, 0).bytes, pointers);
  pointers.push({ at: 0, to: vector, offset: 24 });
  return { vector, length: vector.at(24), pid: vector.at(32) };
}

function socketAddress(path: string): Data {
  const address = Buffer.alloc(socketAddressBytes);
  address.writeUInt16LE(unix);
  address.write(path, 2);
  return new Data(address);
}

/** Reads the environment of this process; its length goes to `length`. */
function readEnvironment(length: Slot | Place, failed: Step): Step[] {
  const read = new Step("read", [0, environmentRoom.address, environmentRoom.bytes], {
    store: length,
    error: failed,
  });
  return [
    new Step("openat", [currentDirectory, text("/proc/self/environ"), closeOnExec, 0], {
      store: { step: read, argument: 0 },
      error: failed,
    }),
    read,
  ];
}

/** Copies until the end of `from`. A socket is written to without the signal that would end this process. */
function copy({ from, to }: { from: number; to: number }, after: { over: Step; failed: Step[] }): Step[] {
  const failed = after.failed[0]!;
  const write =
    to === output
      ? new Step("write", [to, chunkRoom.address, 0])
      : new Step("sendto", [to, chunkRoom.address, 0, noSignal, 0, 0], { error: failed });
  const read = new Step("read", [from, chunkRoom.address, chunkRoom.bytes], {
    store: { step: write, argument: 2 },
    zero: after.over,
    error: failed,
  });
  write.next = read;
  return [read, write];
}

/** There is no agent: the full program knows what can be done without. */
function becomeProgram({ path, argv }: ForwarderOptions["program"]): Step[] {
  const failed = complain(`the agent is not running, and its executable ${path} was not found`);
  const renumber = new Step("dup3", [0, memory, 0]);
  const keep = new Step("write", [memory, environmentRoom.address, 0]);
  const environment = texts([`${environmentVariable}=/proc/self/fd/${memory}`]);
  return [
    // The lowest free descriptor may be the wanted one already; then nothing is to be renumbered, which is no failure.
    new Step("memfd_create", [text("environment"), 0], {
      store: { step: renumber, argument: 0 },
      error: failed[0]!,
    }),
    renumber,
    ...readEnvironment({ step: keep, argument: 2 }, failed[0]!),
    keep,
    new Step("execve", [text(path), texts(argv), environment]),
    ...failed,
  ];
}

function complain(msg: string): Step[] {
  const line = `${JSON.stringify({ cniVersion: newestVersion, code: cniCode.tryLater, msg })}\n`;
  return [new Step("write", [output, text(line), Buffer.byteLength(line)]), new Step("exit_group", [1])];
}
