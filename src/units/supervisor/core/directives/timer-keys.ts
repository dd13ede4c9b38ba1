/** The section [Timer]: when a timer starts its unit (fleet.md 11.6). Plain data, safe in JSON. */
import { unitNameParts, unitNameProblem } from "../../../core/unit-name.ts";
import { type CalendarSpec, parseCalendar } from "./calendar.ts";
import {
  type Draft,
  FatalSetting,
  type Reader,
  type Setting,
  type SettingTable,
  settingsOf,
  specified,
} from "./setting.ts";
import { parseFiniteSpan } from "./time-span.ts";
import { parseBoolean } from "./values.ts";

/** What a span counts from: the start of the timer, of the machine, of the manager; the last start or end of the unit it starts. */
export type TimerBase = "active" | "boot" | "startup" | "unit-active" | "unit-inactive";

export type TimerTrigger =
  | { readonly type: "after"; readonly base: TimerBase; readonly delayMs: number }
  | { readonly type: "calendar"; readonly calendar: CalendarSpec; readonly text: string };

export interface TimerSettings {
  /** The earliest of them counts. At least one. */
  readonly triggers: readonly TimerTrigger[];
  /** The unit that it starts. */
  readonly unit: string;
  /** The most that chance may add, each time anew or `fixed` for this machine and timer. */
  readonly randomDelayMs: number;
  readonly fixedRandomDelay: boolean;
  /** A run that was missed while the timer was off is made up for once. */
  readonly persistent: boolean;
  /** A timer that cannot elapse any more stays active. */
  readonly remainAfterElapse: boolean;
}

export interface TimerDraft extends Draft<Omit<TimerSettings, "unit">> {
  unit: string | null;
}

export function newTimerDraft(): TimerDraft {
  return {
    triggers: [],
    unit: null,
    randomDelayMs: 0,
    fixedRandomDelay: false,
    persistent: false,
    remainAfterElapse: true,
  };
}

export function finishTimer(draft: TimerDraft, name: string): TimerSettings {
  if (draft.triggers.length === 0) throw new FatalSetting("timer has no On*= setting and would never elapse");
  return { ...draft, unit: draft.unit ?? `${unitNameParts(name).name}.service` };
}

const { last, appending } = settingsOf<TimerDraft>();

function trigger(read: Reader<TimerTrigger>): Setting<TimerDraft> {
  return appending("triggers", specified(read));
}

function after(base: TimerBase): Setting<TimerDraft> {
  return trigger((text) => {
    const delayMs = parseFiniteSpan(text);
    return delayMs === undefined ? undefined : { type: "after", base, delayMs };
  });
}

const triggeredUnit: Reader<string> = (name) =>
  unitNameProblem(name) === undefined && !name.endsWith(".timer") ? name : undefined;

export const timerKeys: SettingTable<TimerDraft> = new Map([
  ["OnActiveSec", after("active")],
  ["OnBootSec", after("boot")],
  ["OnStartupSec", after("startup")],
  ["OnUnitActiveSec", after("unit-active")],
  ["OnUnitInactiveSec", after("unit-inactive")],
  [
    "OnCalendar",
    trigger((text) => {
      const calendar = parseCalendar(text);
      return calendar && { type: "calendar", calendar, text };
    }),
  ],
  ["Unit", last("unit", specified(triggeredUnit))],
  // How late it may be: it never is on purpose.
  ["AccuracySec", () => undefined],
  ["RandomizedDelaySec", last("randomDelayMs", parseFiniteSpan)],
  ["FixedRandomDelay", last("fixedRandomDelay", parseBoolean)],
  ["Persistent", last("persistent", parseBoolean)],
  ["RemainAfterElapse", last("remainAfterElapse", parseBoolean)],
]);
