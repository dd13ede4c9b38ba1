/** What a service manager knows of a unit once its file was read: its settings, or why it cannot be used. */
import type { ServiceSettings } from "./service-settings.ts";
import type { SocketSettings } from "./socket-keys.ts";
import type { TimerSettings } from "./timer-keys.ts";
import type { UnitSettings } from "./unit-settings.ts";

/** A line that was passed over, or followed only in part. To be logged once per load. */
export interface Complaint {
  /** `[Service] Nice=`, or the place of a line without a key. */
  readonly place: string;
  readonly problem: string;
}

/** What is special to the type of unit, which is the suffix of its name. */
export type UnitBody =
  | { readonly type: "service"; readonly service: ServiceSettings }
  | { readonly type: "timer"; readonly timer: TimerSettings }
  | { readonly type: "socket"; readonly socket: SocketSettings }
  | { readonly type: "target" };

export interface UsableUnit {
  readonly load: "loaded";
  readonly name: string;
  readonly unit: UnitSettings;
  readonly body: UnitBody;
  readonly complaints: readonly Complaint[];
}

/** The unit exists and cannot be started. `load` is systemd's word for how badly its file is broken. */
export interface BrokenUnit {
  readonly load: "bad-setting" | "error";
  readonly name: string;
  readonly problem: string;
  readonly complaints: readonly Complaint[];
}

export type LoadedUnit = UsableUnit | BrokenUnit;
