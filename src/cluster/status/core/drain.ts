/** How far the drain of a host has come. The leader decides it, and the status shows it. */
export interface HostDrain {
  /** The drain, or the reboot that it is part of. Null until the leader has recorded it, and once the record has expired. */
  readonly operation: number | null;
  /** `unknown` if the leader does not respond. */
  readonly state: "draining" | "drained" | "unknown";
  /** True if that stops no project and leaves a quorum. */
  readonly maySwitchOff: boolean;
  /** One sentence, such as `h3 may be switched off`. */
  readonly text: string;
  /** The units that have yet to leave. `waitsFor` says why one cannot stop yet. */
  readonly moving: readonly { readonly unit: string; readonly waitsFor?: string }[];
  readonly stays: readonly { readonly unit: string; readonly reason: string }[];
}

/** For the command and the dashboard. */
export const undrainEffect =
  "Services with unevenly spread replicas move some back to it; volumes stay where they are.";

/** Offered by hosts that follow an order to reboot, and by those whose packages ask for one. */
export const rebootFeature = "reboot";

export const rebootRequiredFeature = "reboot-required";
