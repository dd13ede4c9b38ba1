/** The control groups of one unit: who is in it, ending all of them, and what they may use. */
import { mkdir, readdir, readFile, rmdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { ControlGroupTree } from "../../../host/processes/control-group-tree.ts";
import type { Amount, ResourceSettings } from "../core/directives/resource-settings.ts";

/** systemd's DefaultTasksMax=: this share of what the host can run. */
const defaultTasks: Amount = { share: 0.15 };

/** A fork bomb could keep ahead of us for ever. */
const takingRoundsMax = 20;

export interface HostCapacity {
  readonly memoryBytes: number;
  readonly tasks: number;
}

export class UnitGroup {
  readonly #directories: readonly string[];
  readonly #tree: ControlGroupTree;
  readonly #unified: string | null;
  readonly #pids: string | null;

  /** `name` is a path below the tree. */
  constructor(tree: ControlGroupTree, name: string) {
    this.#tree = tree;
    this.#unified = tree.unified && join(tree.unified, name);
    this.#pids = tree.pids && join(tree.pids, name);
    this.#directories = [this.#unified, this.#pids].filter((path) => path !== null);
  }

  /** Whether its processes can be told by the group. */
  get tracks(): boolean {
    return this.#directories.length > 0;
  }

  /** Files that a process writes itself to in order to join. */
  get entrances(): string[] {
    return this.#directories.map((path) => join(path, "cgroup.procs"));
  }

  /** Makes the groups and sets their limits. What the host cannot limit is left out. */
  async prepare(resources: ResourceSettings, capacity: HostCapacity): Promise<void> {
    for (const path of this.#directories) await mkdir(path, { recursive: true });
    for (const [path, value] of limitsOf(resources, capacity, this.#tree.controllers))
      await writeFile(join(this.#unified!, path), value).catch(() => {});
    if (this.#pids)
      await writeFile(join(this.#pids, "pids.max"), tasksOf(resources, capacity)).catch(() => {});
  }

  /** All processes, also in groups that the unit has made itself. */
  async pids(): Promise<number[]> {
    const directory = this.#unified ?? this.#pids;
    return directory === null ? [] : pidsBelow(directory);
  }

  /** Takes over all processes of another group. To be prepared before. */
  async takeFrom(other: UnitGroup): Promise<void> {
    // A process that was just forked may have escaped the round before.
    for (let round = 0; round < takingRoundsMax; round++) {
      const pids = await other.pids();
      if (pids.length === 0) break;
      for (const pid of pids)
        for (const entrance of this.entrances) await writeFile(entrance, String(pid)).catch(() => {});
    }
    await other.remove();
  }

  /** SIGKILL to all at once, so that none can fork away. False if the kernel cannot (before Linux 5.14, and v1). */
  async kill(): Promise<boolean> {
    if (this.#unified === null) return false;
    try {
      await writeFile(join(this.#unified, "cgroup.kill"), "1");
      return true;
    } catch {
      return false;
    }
  }

  /** Does nothing while somebody is in it. */
  async remove(): Promise<void> {
    for (const path of this.#directories) await removeBelow(path);
  }
}

async function pidsBelow(directory: string): Promise<number[]> {
  const text = await readFile(join(directory, "cgroup.procs"), "utf8").catch(() => "");
  const pids = text.split("\n").filter(Boolean).map(Number);
  for (const child of await groupsIn(directory)) pids.push(...(await pidsBelow(child)));
  return pids;
}

async function removeBelow(directory: string): Promise<void> {
  for (const child of await groupsIn(directory)) await removeBelow(child);
  await rmdir(directory).catch(() => {});
}

async function groupsIn(directory: string): Promise<string[]> {
  const entries = await readdir(directory, { withFileTypes: true }).catch(() => []);
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(directory, name));
}

/** Files of cgroup v2 and what is written there, for the controllers that there are. */
export function limitsOf(
  resources: ResourceSettings,
  capacity: HostCapacity,
  controllers: ReadonlySet<string>,
): Array<[file: string, value: string]> {
  const limits: Array<[string, string]> = [];
  const add = (file: string, value: string | null): void => {
    if (value !== null && controllers.has(file.split(".")[0]!)) limits.push([file, value]);
  };
  const memory = (amount: Amount | null): string | null =>
    amount === null ? null : amountOf(amount, capacity.memoryBytes);
  add("pids.max", tasksOf(resources, capacity));
  add("memory.min", memory(resources.memoryMin));
  add("memory.low", memory(resources.memoryLow));
  add("memory.high", memory(resources.memoryHigh));
  add("memory.max", memory(resources.memoryMax));
  add("memory.swap.max", memory(resources.memorySwapMax));
  const { cpuQuota, cpuQuotaPeriodMs, cpuWeight, ioWeight } = resources;
  const periodUs = Math.round(cpuQuotaPeriodMs * 1000);
  if (cpuQuota !== null) add("cpu.max", `${Math.round(cpuQuota * periodUs)} ${periodUs}`);
  if (cpuWeight === "idle") add("cpu.idle", "1");
  else if (cpuWeight !== null) add("cpu.weight", String(cpuWeight));
  if (ioWeight !== null) add("io.weight", `default ${ioWeight}`);
  return limits;
}

function tasksOf({ tasksMax }: ResourceSettings, capacity: HostCapacity): string {
  return amountOf(tasksMax ?? defaultTasks, capacity.tasks);
}

function amountOf(amount: Amount, whole: number): string {
  if (amount === "infinity") return "max";
  return String(Math.floor(typeof amount === "number" ? amount : amount.share * whole));
}
