/**
 * One command of a unit as a program for the launcher. Two processes come of it:
 *
 *     keeper   waits for the command and for every process that loses its parent below it, and writes down how each ended.
 *              It outlives the agent, so that the next one learns it too, and ends when none of them is left.
 *     command  takes its place in the control group, gives up what it must not have, and becomes what the unit says. A step
 *              that fails ends it with the status that systemd gives for it (systemd.exec(5), "process exit codes").
 *
 * The keeper gets the launcher's descriptors: 1 its record (launch-record.ts), 2 the bell, 3 this program, and from 4 on the sockets that the
 * command is to have.
 */
import {
  closeAll,
  Data,
  encodeProgram,
  Step,
  text,
  texts,
  words32,
  words64,
} from "../../../host/launcher/launch-program.ts";
import { emptyPid, startedMark } from "./launch-record.ts";
import { logger, logHead, pipe } from "./logger-program.ts";

/** The bell says which launch has news: its id. */
export const bellBytes = 8;

/** Exit statuses of steps before exec. */
export const exitStatus = {
  chdir: 200,
  nice: 201,
  fds: 202,
  exec: 203,
  limits: 205,
  oomAdjust: 206,
  stdin: 208,
  stdout: 209,
  chroot: 210,
  group: 216,
  user: 217,
  cgroup: 219,
  stderr: 222,
  network: 225,
  noNewPrivileges: 227,
  runtimeDirectory: 233,
  stateDirectory: 238,
  cacheDirectory: 239,
  logsDirectory: 240,
  configurationDirectory: 241,
  /** Of our own: the fence was shut when the command was about to begin. */
  fenced: 254,
} as const;

/** A step failed before there was a process. The command ends with this status. */
export class SetupFailure extends Error {
  readonly status: number;

  constructor(status: number, options?: ErrorOptions) {
    super(`exit status ${status}`, options);
    this.status = status;
  }
}

export interface Identity {
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
}

export type Output =
  /** Through a logger into this file; see log-frame.ts. Of errors only if the output goes there, too. */
  | { readonly log: string }
  | { readonly path: string; readonly mode: "append" | "overwrite" | "truncate" }
  /** Errors: where the output goes. */
  | "same";

export interface Launch {
  /** Named by the bell. */
  readonly id: number;
  readonly path: string;
  readonly argv: readonly string[];
  /** `K=V` */
  readonly environment: readonly string[];
  /** Files cgroup.procs of the groups that it joins. */
  readonly groupFiles: readonly string[];
  /** A file that is there while the fence is open; null for what is not behind the fence. */
  readonly gate: string | null;
  readonly input: string;
  readonly output: Output;
  readonly errors: Output;
  readonly identity: Identity | null;
  readonly workingDirectory: { readonly path: string; readonly optional: boolean };
  readonly rootDirectory: string | null;
  /** Path of the network namespace to join. */
  readonly networkNamespace?: string | undefined;
  /** A file to mount on /etc/resolv.conf, in a new mount namespace. */
  readonly resolvConf?: string | undefined;
  readonly umask: number;
  readonly nice: number | null;
  readonly oomScoreAdjust: number | null;
  /** Numbers of the kernel; null is infinity. */
  readonly limits: ReadonlyArray<{
    readonly resource: number;
    readonly soft: number | null;
    readonly hard: number | null;
  }>;
  readonly ignoreSigpipe: boolean;
  readonly noNewPrivileges: boolean;
  /** Sockets that it gets, as sd_listen_fds(3) has it. */
  readonly sockets: PassedSockets;
  /** A step that failed before there was a process, such as an unknown user: the command ends with this status. */
  readonly failure: number | null;
}

const currentDirectory = -100;
const closeOnExec = 0o2000000;
const writeOnly = 1;
/** CLONE_NEWNET */
const networkNamespace = 0x40000000;
/** CLONE_NEWNS */
const mountNamespace = 0x20000;
/** MS_BIND, and MS_REC | MS_SLAVE. */
const mountFlags = { bind: 0x1000, followHost: 0x84000 } as const;
const create = 0o100;
const openMode = { append: 0o2000, truncate: 0o1000, overwrite: 0 } as const;
/** CLONE_VFORK | SIGCHLD: the keeper goes on only after exec, so that "started" is true when it is written. */
const forkUntilExec = 0x4000 | 17;
const prctl = { noNewPrivileges: 38, subreaper: 36 } as const;
const sigpipe = 13;
const ignoreSignal = 1;
const recordDescriptor = 63;
/** Where sockets wait, out of the way of everything else, until the command takes them. */
const firstWaiting = 64;
const firstPassed = 3;

/** What a service gets of the sockets that wait for it. */
export interface PassedSockets {
  readonly descriptors: readonly number[];
  /** One for each. */
  readonly names: readonly string[];
}

/**
 * Names of the record: until its keeper begins, and from then on. Whoever removes the first one while it is there knows that the command
 * will never begin.
 */
export interface Claim {
  readonly from: string;
  readonly to: string;
}

export function launchProgram(
  launch: Launch,
  machine: string = process.arch,
  claim: Claim | null = null,
): Buffer {
  const logged = typeof launch.output === "object" && "log" in launch.output ? launch.output.log : null;
  const waiting = launch.sockets.descriptors.map((_, i) => new Step("dup3", [4 + i, firstWaiting + i, 0]));
  return encodeProgram([...waiting, ...keeper(launch, logged, claim), ...command(launch)], machine);
}

/** Its last step is followed by the first of the command, which is where the fork's child goes on. */
function keeper({ id, sockets }: Launch, log: string | null, claim: Claim | null): Step[] {
  const head = logHead(startedMark);
  const ended = words64(0, 0);
  const ring = (): Step => new Step("write", [2, words64(id), bellBytes]);

  const writeEmpty = new Step("write", [1, words64(emptyPid, 0), 16]);
  const wait = new Step("wait4", [-1, ended.at(8), 0, 0], { store: ended.at(0), error: writeEmpty });
  const ringEnded = ring();
  ringEnded.next = wait;
  const childBegins = new Step("setsid", []);
  const end = new Step("exit_group", [0]);
  return [
    // A session of its own: no signal to the agent's terminal or group reaches it.
    new Step("setsid", []),
    ...(claim === null ? [] : [take(claim, end)]),
    new Step("prctl", [prctl.subreaper, 1]),
    ...closeAll([3, ...sockets.descriptors.map((_, i) => 4 + i)]),
    // A precaution: there should be none, and before Linux 5.9 this call fails.
    new Step("close_range", [firstWaiting + sockets.descriptors.length, 0xffffffff, 0]),
    ...(log === null ? [] : [new Step("pipe2", [words64(0), 0])]),
    new Step("clone", [forkUntilExec, 0, 0, 0, 0], { store: head.pid, zero: childBegins }),
    ...(log === null
      ? []
      : logger(
          log,
          head,
          sockets.descriptors.map((_, i) => firstWaiting + i),
        )),
    new Step("write", [1, head.pid, 16]),
    ring(),
    wait,
    new Step("write", [1, ended, 16]),
    ringEnded,
    writeEmpty,
    ring(),
    end,
    childBegins,
  ];
}

function take({ from, to }: Claim, error: Step): Step {
  return new Step("renameat2", [currentDirectory, text(from), currentDirectory, text(to), 0], { error });
}

function command(launch: Launch): Step[] {
  const steps = new CommandSteps();
  steps.add("dup3", [1, recordDescriptor, closeOnExec]);
  if (launch.failure !== null) return steps.end(launch.failure);
  for (const file of launch.groupFiles) steps.write(file, "0", exitStatus.cgroup);
  // After joining its group: the fence shuts the gate first and then kills the group, so that one of the two finds it.
  if (launch.gate !== null)
    steps.must("faccessat", [currentDirectory, text(launch.gate), 0], exitStatus.fenced);
  steps.open(launch.input, 0, 0, exitStatus.stdin);
  steps.output(launch.output, 1, exitStatus.stdout);
  steps.output(launch.errors, 2, exitStatus.stderr);
  steps.add("close", [pipe.read]);
  steps.add("close", [pipe.write]);
  const environment = [...launch.environment, ...takeSockets(launch.sockets, steps)];
  if (launch.networkNamespace) steps.joinNetwork(launch.networkNamespace);
  if (launch.resolvConf) steps.mountPrivately(launch.resolvConf, "/etc/resolv.conf");
  privileges(launch, steps);
  steps.must("execve", [text(launch.path), texts(launch.argv), texts(environment)], exitStatus.exec);
  return steps.end(exitStatus.exec);
}

/** Puts them where the program looks for them; the variables that tell it so. */
function takeSockets({ descriptors, names }: PassedSockets, steps: CommandSteps): Array<string | Data> {
  if (descriptors.length === 0) return [];
  for (const i of descriptors.keys()) {
    steps.must("dup3", [firstWaiting + i, firstPassed + i, 0], exitStatus.fds);
    steps.add("close", [firstWaiting + i]);
  }
  // Only the process itself knows its pid, and only the kernel can spell it: as what /proc/self leads to.
  const variable = "LISTEN_PID=";
  const pid = new Data(Buffer.from(variable.padEnd(variable.length + 16, "\0")));
  steps.add("readlinkat", [currentDirectory, text("/proc/self"), pid.at(variable.length), 15]);
  return [pid, `LISTEN_FDS=${descriptors.length}`, `LISTEN_FDNAMES=${names.join(":")}`];
}

/** In systemd's order: the working directory may be one that only the user can enter. */
function privileges(launch: Launch, steps: CommandSteps): void {
  const { identity, workingDirectory } = launch;
  // As systemd does, it goes on if a container may not lower the score.
  if (launch.oomScoreAdjust !== null)
    steps.write("/proc/self/oom_score_adj", String(launch.oomScoreAdjust), exitStatus.oomAdjust, true);
  if (launch.nice !== null) steps.must("setpriority", [0, 0, launch.nice], exitStatus.nice);
  for (const { resource, soft, hard } of launch.limits)
    steps.must("prlimit64", [0, resource, words64(soft ?? -1, hard ?? -1), 0], exitStatus.limits);
  steps.add("rt_sigaction", [sigpipe, words64(launch.ignoreSigpipe ? ignoreSignal : 0, 0, 0, 0), 0, 8]);
  steps.add("umask", [launch.umask]);
  if (identity) {
    const groups = words32(...identity.groups);
    steps.must("setgroups", [identity.groups.length, groups], exitStatus.group);
    steps.must("setresgid", [identity.gid, identity.gid, identity.gid], exitStatus.group);
  }
  if (launch.rootDirectory !== null) steps.must("chroot", [text(launch.rootDirectory)], exitStatus.chroot);
  if (identity) steps.must("setresuid", [identity.uid, identity.uid, identity.uid], exitStatus.user);
  if (workingDirectory.optional) steps.add("chdir", [text("/")]);
  if (workingDirectory.optional) steps.add("chdir", [text(workingDirectory.path)]);
  else steps.must("chdir", [text(workingDirectory.path)], exitStatus.chdir);
  if (launch.noNewPrivileges)
    steps.must("prctl", [prctl.noNewPrivileges, 1, 0, 0, 0], exitStatus.noNewPrivileges);
}

/** Steps of the command, and behind them an end for each status that one of them may fail with. */
class CommandSteps {
  readonly #steps: Step[] = [];
  readonly #ends = new Map<number, Step[]>();

  /** A step whose failure does not matter. */
  add(call: Step["call"], args: Step["args"]): void {
    this.#steps.push(new Step(call, args));
  }

  must(call: Step["call"], args: Step["args"], status: number, store?: Step["store"]): void {
    this.#steps.push(new Step(call, args, { store: store ?? null, error: this.#end(status)[0]! }));
  }

  /** Opens a file as this descriptor. */
  open(path: string, flags: number, descriptor: number, status: number): void {
    const keep = new Step("dup3", [0, descriptor, 0], { error: this.#end(status)[0]! });
    const args = [currentDirectory, text(path), flags | closeOnExec, 0o640];
    this.must("openat", args, status, { step: keep, argument: 0 });
    this.#steps.push(keep);
  }

  output(output: Output, descriptor: number, status: number): void {
    if (output === "same") this.must("dup3", [1, descriptor, 0], status);
    else if ("log" in output) this.must("dup3", [pipe.write, descriptor, 0], status);
    else this.open(output.path, writeOnly | create | openMode[output.mode], descriptor, status);
  }

  write(path: string, value: string, status: number, mayBeRefused = false): void {
    const onError = mayBeRefused ? {} : { error: this.#end(status)[0]! };
    const write = new Step("write", [0, text(value), value.length], onError);
    const args = [currentDirectory, text(path), writeOnly | closeOnExec, 0];
    this.must("openat", args, status, { step: write, argument: 0 });
    this.#steps.push(write);
  }

  joinNetwork(path: string): void {
    const join = new Step("setns", [0, networkNamespace], { error: this.#end(exitStatus.network)[0]! });
    this.must("openat", [currentDirectory, text(path), closeOnExec, 0], exitStatus.network, {
      step: join,
      argument: 0,
    });
    this.#steps.push(join);
  }

  /** Any failure skips the mount, which would otherwise replace the host's own file. */
  mountPrivately(source: string, target: string): void {
    const end = new Step("faccessat", [currentDirectory, text(target), 0]);
    this.#steps.push(
      new Step("faccessat", [currentDirectory, text(source), 0], { error: end }),
      new Step("unshare", [mountNamespace], { error: end }),
      new Step("mount", [0, text("/"), 0, mountFlags.followHost, 0], { error: end }),
      new Step("mount", [text(source), text(target), 0, mountFlags.bind, 0]),
      end,
    );
  }

  /** All steps; those that nothing has ended end with `status`. */
  end(status: number): Step[] {
    const last = this.#end(status);
    const others = [...this.#ends.values()].filter((end) => end !== last);
    return [...this.#steps, ...last, ...others.flat()];
  }

  /** The record tells a step that failed from a command that chose the same status. */
  #end(status: number): Step[] {
    const known = this.#ends.get(status);
    if (known) return known;
    const end = [
      new Step("write", [recordDescriptor, words64(0, status), 16]),
      new Step("exit_group", [status]),
    ];
    this.#ends.set(status, end);
    return end;
  }
}
