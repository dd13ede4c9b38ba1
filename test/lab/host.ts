/**
 * One host of a lab: its own network stack, process tree, file system (a copy-on-write view of this machine's) and process
 * 1. `powerOff` kills everything at once and keeps unsynced writes. A host with a drive can also lose them, with `cutPower`.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import {
  closeSync,
  copyFileSync,
  existsSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { inTime, until } from "../support/until.ts";
import { attempt, type CommandOptions, killGroup, must, type Outcome, patientEtcdctl } from "./command.ts";
import { Dialogue } from "./dialogue.ts";
import { Drive } from "./drive.ts";
import { hostScript, type Init, type System } from "./host-script.ts";
import { type Place, removeTree } from "./place.ts";
import type { Switch } from "./switch.ts";

export interface HostOptions {
  /** From 1. Host 3 is `h3` at `<net>.3`. */
  readonly number: number;
  readonly init: Init;
  readonly system: System;
  readonly hasDrive: boolean;
  readonly hasVolumeDrive: boolean;
}

export class Host {
  readonly name: string;
  readonly ip: string;
  machineId: string;
  readonly init: Init;
  readonly system: System;
  /** `drive`, and then the drive of its volumes, as far as it has them. */
  readonly drives: readonly Drive[];
  readonly #number: number;
  readonly #place: Place;
  readonly #switch: Switch;
  readonly #base: string;
  /** The directory that holds everything that the host writes. */
  readonly #files: string;
  readonly #drive: Drive | undefined;
  readonly #volumeDrive: Drive | undefined;
  #earlierCpuMs = 0;
  /** The `unshare` on this machine, and process 1 of the host as this machine numbers it; undefined while off. */
  #running: { readonly outer: ChildProcess; readonly pid: number } | undefined;

  constructor(
    { number, init, system, hasDrive, hasVolumeDrive }: HostOptions,
    modules: { place: Place; switch: Switch },
  ) {
    this.#number = number;
    this.init = init;
    this.system = system;
    this.#place = modules.place;
    this.#switch = modules.switch;
    this.name = `h${number}`;
    this.ip = `${modules.switch.net}.${number}`;
    this.#base = join(modules.place.dir, this.name);
    this.#drive = hasDrive ? new Drive(`${this.#base}-drive`) : undefined;
    this.#volumeDrive = hasVolumeDrive ? new Drive(`${this.#base}-volumes`) : undefined;
    this.drives = [this.#drive, this.#volumeDrive].filter((drive) => drive !== undefined);
    this.#files = this.#drive?.path ?? this.#base;
    this.machineId = createHash("md5").update(`${modules.place.tag}-${this.name}`).digest("hex");
  }

  get on(): boolean {
    return this.#running !== undefined;
  }

  get drive(): Drive {
    if (!this.#drive) throw new Error(`${this.name} has no drive; list it in the option "drives" of Lab.up`);
    return this.#drive;
  }

  get volumeDrive(): Drive {
    if (!this.#volumeDrive) throw new Error(`${this.name} is not in the option "volumeDrives" of Lab.up`);
    return this.#volumeDrive;
  }

  /** The host's file system as this machine sees it. Only while it is on. */
  get root(): string {
    return `/proc/${this.#pid}/root`;
  }

  /** The host's `diskPath` on this machine. */
  get disk(): string {
    return join(this.#files, "disk");
  }

  /** The files that the host has written to its root file system, on this machine. */
  get written(): string {
    return join(this.#files, "upper");
  }

  /** The CPU time of all its processes in all its boots, except those that `exec` and `spawn` started. */
  get cpuMs(): number {
    const stat = readFileSync(join(this.#place.cgroup(this.name), "cpu.stat"), "utf8");
    return this.#earlierCpuMs + Number(/usage_usec (\d+)/.exec(stat)![1]) / 1000;
  }

  get #pid(): number {
    if (!this.#running) throw new Error(`${this.name} is off`);
    return this.#running.pid;
  }

  /** Starts the host on its disk and waits until its network is there and, with systemd, its start-up has finished. */
  async boot(): Promise<void> {
    if (this.#running) throw new Error(`${this.name} is on`);
    for (const drive of this.drives) await drive.mount();
    mkdirSync(join(this.#base, "root"), { recursive: true });
    const script = join(this.#base, "start");
    const hosts = Array.from({ length: 32 }, (_, i) => `${this.#switch.net}.${i + 1} h${i + 1}`);
    const { name, machineId } = this;
    const given = {
      name,
      machineId,
      base: this.#base,
      files: this.#files,
      volumes: this.#volumeDrive && join(this.#volumeDrive.path, "volumes"),
      init: this.init,
      system: this.system,
      hosts: ["127.0.0.1 localhost", ...hosts],
    };
    writeFileSync(script, hostScript(given));

    const cgroup = this.#place.cgroup(this.name);
    const spaces = "--mount --uts --ipc --pid --net --fork --kill-child";
    const moveTo = (path: string): string => `echo $$ >${path}/cgroup.procs`;
    // The death of the test process kills `unshare`, whose death kills process 1, whose death kills the host.
    // systemd cannot enable controllers while the outer process is in the host's root cgroup.
    const enter =
      this.system === "local"
        ? `${moveTo(cgroup)} && exec unshare ${spaces} --cgroup sh ${script}`
        : `${moveTo(this.#place.cgroup(`${this.name}/outer`))} && exec unshare ${spaces} sh -c '${moveTo(cgroup)} && exec unshare --cgroup sh ${script}'`;
    const console = openSync(this.consolePath, "w");
    const outer = spawn("setpriv", ["--pdeathsig", "KILL", "sh", "-c", enter], {
      detached: true,
      stdio: ["ignore", console, console],
    });
    closeSync(console);
    outer.unref();
    const alive = () => {
      if (outer.exitCode === null && outer.signalCode === null) return;
      throw new Error(`${this.name} did not start: ${readFileSync(this.consolePath, "utf8")}`);
    };
    const pid = await until(`process 1 of ${this.name}`, () => {
      alive();
      return childOf(outer.pid!);
    });
    this.#running = { outer, pid };
    await this.#switch.plug(this.#number, pid);
    await until(`init of ${this.name} runs`, () => {
      alive();
      return !/\/(ba|da)?sh$|unshare$|mount$/.test(programOf(pid));
    });
    if (this.init === "systemd") await this.#started();
  }

  /** Where process 1's output goes, on this machine. */
  get consolePath(): string {
    return join(this.#base, "console.log");
  }

  /** Degraded counts: a unit of this machine's distribution that does not suit a namespace may fail. */
  async #started(): Promise<void> {
    await until(`systemd of ${this.name} has started`, async () =>
      /running|degraded/.test((await this.exec("systemctl is-system-running --wait")).stdout),
    );
  }

  /** Runs a command line (for `sh`) or a list of words in the host, and waits for its end. */
  exec(command: string | readonly string[], options: CommandOptions = {}): Promise<Outcome> {
    return attempt(this.inside(command), options);
  }

  /** As `exec`; an exit code other than 0 rejects. Gives the standard output. */
  async must(command: string | readonly string[], options: CommandOptions = {}): Promise<string> {
    const outcome = await this.exec(command, options);
    if (outcome.code === 0) return outcome.stdout;
    const line = typeof command === "string" ? command : command.join(" ");
    throw new Error(`${this.name}: ${line}: exit ${outcome.code}: ${outcome.stderr}${outcome.stdout}`);
  }

  /** Starts a command in the host and leaves it running; its output goes to `logPath` on this machine. */
  spawn(command: string | readonly string[], logPath: string): Spawned {
    const log = openSync(logPath, "a");
    const [program, ...args] = this.inside(command);
    const env = { ...process.env, ...patientEtcdctl };
    const child = spawn(program!, args, { detached: true, env, stdio: ["ignore", log, log] });
    closeSync(log);
    child.unref();
    const ended = new Promise<number>((resolve) => child.on("exit", (code) => resolve(code ?? 255)));
    const wait = (): Promise<number> => {
      // It does not keep a test alive by itself, but whoever waits for it does.
      child.ref();
      return inTime(`${command} exits on ${this.name}`, ended, 600_000);
    };
    return { ended: wait, kill: (signal) => killGroup(child, signal) };
  }

  /** Starts a program in the host that answers each line with a line. */
  talk(...words: readonly string[]): Dialogue {
    const [program, ...args] = this.inside(words);
    const child = spawn(program!, args, { detached: true, stdio: ["pipe", "pipe", "inherit"] });
    child.unref();
    return new Dialogue(child);
  }

  /** A path of the host as this machine sees it. Below `root`, the kernel would follow an absolute link to this machine's own files. */
  resolve(path: string): string {
    const rest = path.split("/");
    let resolved = "/";
    for (let links = 0; rest.length > 0; ) {
      const next = join(resolved, rest.shift()!);
      if (next === "/" || !lstatSync(this.root + next, { throwIfNoEntry: false })?.isSymbolicLink())
        resolved = next;
      else {
        if (++links > 40) throw new Error(`${this.name}: too many links in ${path}`);
        const target = readlinkSync(this.root + next);
        if (target.startsWith("/")) resolved = "/";
        rest.unshift(...target.split("/"));
      }
    }
    return this.root + resolved;
  }

  /** Copies a file of this machine into the host. */
  put(source: string, destination: string): void {
    const target = this.resolve(destination);
    mkdirSync(dirname(target), { recursive: true });
    copyFileSync(source, target);
  }

  /** Makes a file of this machine available at the same path. It is copied only if it is not on the root file system. */
  provide(path: string): void {
    if (!existsSync(join(this.root, path))) this.put(path, path);
  }

  /** Writes a file in the host. */
  write(destination: string, text: string): void {
    const target = this.resolve(destination);
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, text);
  }

  /** Reads a file of the host's disk, also while it is off (then: only what the host itself has written). */
  read(path: string): string {
    return readFileSync(this.on ? join(this.root, path) : join(this.written, path), "utf8");
  }

  /** SIGKILL to every process of the host at one moment. Its disk stays. */
  async powerOff(): Promise<void> {
    if (!this.#running) return;
    const cgroup = this.#place.cgroup(this.name);
    writeFileSync(join(cgroup, "cgroup.kill"), "1");
    const { outer, pid } = this.#running;
    this.#running = undefined;
    killGroup(outer);
    // A process cannot die while it waits for a drive that hangs.
    for (const drive of this.drives) await drive.resume();
    // What `exec` brought in from outside is in another cgroup; it dies with process 1, and the last of them takes the
    // mounts with it, which the next boot needs free.
    await until(`${this.name} is off`, () => !existsSync(`/proc/${pid}`));
    await this.#switch.unplug(this.#number);
    await until(`${cgroup} is empty`, () =>
      /populated 0/.test(readFileSync(join(cgroup, "cgroup.events"), "utf8")),
    );
    this.#earlierCpuMs = this.cpuMs;
    removeTree(cgroup);
    // This replays the journal after a power cut, and ends the read-only state.
    for (const drive of this.drives) await drive.unmount();
    for (const drive of this.drives) await drive.mount();
  }

  /** A real power cut: unsynced writes are lost, and the host's connections are not closed. */
  async cutPower(): Promise<void> {
    const { drive } = this;
    // No process may see its disk fail and tell another host.
    this.#setFrozen(true);
    await Promise.all([drive.stop(), this.#volumeDrive?.stop(), this.cableOff()]);
    await this.powerOff();
  }

  /** Cuts the power if the host is on, and boots it from a copy that `drive.save` made. */
  async bootFrom(copy: string): Promise<void> {
    if (this.on) await this.cutPower();
    await this.drive.restore(copy);
    await this.boot();
  }

  /**
   * Suspends the host's processes, except those of `exec` and `spawn`. Its kernel still responds to pings and accepts connections. Returns
   * the function that resumes them.
   */
  async freeze(): Promise<() => void> {
    this.#setFrozen(true);
    const events = join(this.#place.cgroup(this.name), "cgroup.events");
    await until(`${this.name} is frozen`, () => readFileSync(events, "utf8").includes("frozen 1"));
    return () => this.#setFrozen(false);
  }

  #setFrozen(isFrozen: boolean): void {
    if (this.on) writeFileSync(join(this.#place.cgroup(this.name), "cgroup.freeze"), isFrozen ? "1" : "0");
  }

  /** Boots another machine under the same name and address, with empty disks. */
  async replace(): Promise<void> {
    await this.powerOff();
    await must(["rm", "-rf", "--one-file-system", this.#base]);
    for (const drive of this.drives) await drive.erase();
    this.machineId = createHash("md5").update(this.machineId).digest("hex");
    await this.boot();
  }

  /** The number that this machine has for process `pid` of the host. Throws if there is none. */
  outsidePid(pid: number): number {
    const space = (process: string): string => readlinkSync(`/proc/${process}/ns/pid`);
    const own = space(`${this.#pid}`);
    for (const name of readdirSync("/proc").filter((entry) => /^\d+$/.test(entry))) {
      try {
        const numbers = /^NSpid:\t(.*)$/m.exec(readFileSync(`/proc/${name}/status`, "utf8"))![1]!.split("\t");
        if (Number(numbers.at(-1)) === pid && space(name) === own) return Number(name);
      } catch {
        // It ended while we looked.
      }
    }
    throw new Error(`${this.name} has no process ${pid}`);
  }

  /** Pulls the network cable. */
  cableOff(): Promise<void> {
    return this.#switch.cable(this.#number, "down");
  }

  cableOn(): Promise<void> {
    return this.#switch.cable(this.#number, "up");
  }

  /** The words that run `command` in the host. */
  inside(command: string | readonly string[]): string[] {
    const words = typeof command === "string" ? ["sh", "-c", command] : command;
    return [
      "nsenter",
      "-t",
      String(this.#pid),
      "-m",
      "-u",
      "-i",
      "-p",
      "-n",
      "-C",
      "-r",
      "-w",
      "--",
      ...words,
    ];
  }
}

/** A command left running in a host. */
export interface Spawned {
  /** Waits for its exit code; 255 if a signal ended it. */
  ended(): Promise<number>;
  kill(signal?: NodeJS.Signals): void;
}

function childOf(pid: number): number | undefined {
  try {
    const first = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ")[0];
    return first ? Number(first) : undefined;
  } catch {
    return undefined;
  }
}

function programOf(pid: number): string {
  try {
    return readlinkSync(`/proc/${pid}/exe`);
  } catch {
    return "sh";
  }
}
