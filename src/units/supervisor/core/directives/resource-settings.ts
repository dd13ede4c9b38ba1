/** What the control group of a unit may use. Null: the kernel's default, nothing is written. */

/** An absolute number, `infinity`, or a share (0 to 1) of what the machine has. */
export type Amount = number | "infinity" | { readonly share: number };

export interface ResourceSettings {
  readonly memoryMin: Amount | null;
  readonly memoryLow: Amount | null;
  readonly memoryHigh: Amount | null;
  readonly memoryMax: Amount | null;
  readonly memorySwapMax: Amount | null;
  readonly tasksMax: Amount | null;
  /** Share of one processor: 2 is two whole ones. */
  readonly cpuQuota: number | null;
  readonly cpuQuotaPeriodMs: number;
  /** 1 to 10000; the default of the kernel is 100. `idle` is cgroup v2's own idle class. */
  readonly cpuWeight: number | "idle" | null;
  readonly ioWeight: number | null;
}
