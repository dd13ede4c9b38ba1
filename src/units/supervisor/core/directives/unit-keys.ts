/** The keys of the section [Unit]. */
import { unitNameParts, unitNameProblem } from "../../../core/unit-name.ts";
import {
  anyText,
  type Draft,
  type Reader,
  type Setting,
  type SettingTable,
  settingsOf,
  specified,
  within,
  wordList,
} from "./setting.ts";
import type { LoadContext } from "./specifiers.ts";
import { parseTimeout } from "./time-span.ts";
import type { Dependencies, StartLimit, UnitSettings } from "./unit-settings.ts";
import { integerWithin, parseAbsolutePath, parseBoolean } from "./values.ts";

export interface UnitDraft extends Draft<Omit<UnitSettings, "startLimit" | "dependencies">> {
  readonly startLimit: Draft<StartLimit>;
  readonly dependencies: Draft<Dependencies>;
}

export function newUnitDraft(): UnitDraft {
  return {
    description: "",
    dependencies: {
      wants: [],
      requires: [],
      requisite: [],
      bindsTo: [],
      partOf: [],
      upholds: [],
      conflicts: [],
      before: [],
      after: [],
      onFailure: [],
      onSuccess: [],
      propagatesReloadTo: [],
      reloadPropagatedFrom: [],
      propagatesStopTo: [],
      stopPropagatedFrom: [],
    },
    conditions: [],
    asserts: [],
    startLimit: { intervalMs: 10_000, burst: 5 },
    stopWhenUnneeded: false,
    refuseManualStart: false,
    refuseManualStop: false,
  };
}

/** A unit without a description is described by its name. */
export function finishUnit(draft: UnitDraft, name: string): UnitSettings {
  return { ...draft, description: draft.description || name };
}

const { last, resettable, appending } = settingsOf<UnitDraft>();

/** Names only add up: not even an empty value takes a dependency back. */
function dependency(key: keyof Dependencies): Setting<UnitDraft> {
  const add = wordList<UnitDraft, string>(
    "blanks",
    specified(unitNamed),
    (draft) => draft.dependencies[key],
    (draft, names) => {
      draft.dependencies[key] = [...new Set(names)];
    },
  );
  return (draft, text, context) => (text === "" ? undefined : add(draft, text, context));
}

/** A template means its instance of the same name as ours: `log@.service` of `web@1.service` is `log@1.service`. */
function unitNamed(name: string, context: LoadContext): string | undefined {
  if (unitNameProblem(name) !== undefined) return undefined;
  const { prefix, instance, type } = unitNameParts(name);
  if (instance !== "") return name;
  const own = unitNameParts(context.unit);
  return `${prefix}@${own.instance ?? own.prefix}.${type}`;
}

/** Tests whose parameter is a path; the others take any text. */
const pathTests =
  "PathExists PathExistsGlob PathIsDirectory PathIsSymbolicLink PathIsMountPoint PathIsReadWrite PathIsEncrypted DirectoryNotEmpty FileNotEmpty FileIsExecutable NeedsUpdate".split(
    " ",
  );
const textTests =
  "FirstBoot Architecture Firmware Virtualization Host KernelCommandLine KernelVersion Credential Security Capability ACPower Memory CPUFeature CPUs Environment User Group ControlGroupController OSRelease MemoryPressure CPUPressure IOPressure".split(
    " ",
  );

function condition(list: "conditions" | "asserts", test: string, read: Reader<string>): Setting<UnitDraft> {
  return appending(list, (text, context) => {
    const [, bar, mark, rest = ""] = /^(\|?)\s*(!?)\s*(.*)$/s.exec(text)!;
    const parameter = specified(read)(rest, context);
    if (parameter === undefined) return undefined;
    return { test, parameter, negated: mark === "!", triggering: bar === "|" };
  });
}

const conditionKeys = (["conditions", "asserts"] as const).flatMap((list) => {
  const word = list === "conditions" ? "Condition" : "Assert";
  return [
    ...pathTests.map((test) => [`${word}${test}`, condition(list, test, parseAbsolutePath)] as const),
    ...textTests.map((test) => [`${word}${test}`, condition(list, test, anyText)] as const),
  ];
});

/** Also found in [Service] of older files. */
export const startLimitKeys: SettingTable<Draft<StartLimit>> = new Map([
  ["StartLimitInterval", settingsOf<Draft<StartLimit>>().last("intervalMs", parseTimeout)],
  ["StartLimitIntervalSec", settingsOf<Draft<StartLimit>>().last("intervalMs", parseTimeout)],
  ["StartLimitBurst", settingsOf<Draft<StartLimit>>().last("burst", integerWithin(0, 2 ** 32 - 1))],
]);

const dependencyKeys: Readonly<Record<string, keyof Dependencies>> = {
  Wants: "wants",
  Requires: "requires",
  RequiresOverridable: "requires",
  Requisite: "requisite",
  RequisiteOverridable: "requisite",
  BindsTo: "bindsTo",
  BindTo: "bindsTo",
  PartOf: "partOf",
  Upholds: "upholds",
  Conflicts: "conflicts",
  Before: "before",
  After: "after",
  OnFailure: "onFailure",
  OnSuccess: "onSuccess",
  PropagatesReloadTo: "propagatesReloadTo",
  PropagateReloadTo: "propagatesReloadTo",
  ReloadPropagatedFrom: "reloadPropagatedFrom",
  PropagateReloadFrom: "reloadPropagatedFrom",
  PropagatesStopTo: "propagatesStopTo",
  StopPropagatedFrom: "stopPropagatedFrom",
};

export const unitKeys: SettingTable<UnitDraft> = new Map([
  ["Description", resettable("description", specified(anyText), "")],
  // For those who read the file.
  ["Documentation", () => undefined],
  ["StopWhenUnneeded", last("stopWhenUnneeded", parseBoolean)],
  ["RefuseManualStart", last("refuseManualStart", parseBoolean)],
  ["RefuseManualStop", last("refuseManualStop", parseBoolean)],
  // We add none.
  ["DefaultDependencies", () => undefined],
  ...Object.entries(dependencyKeys).map(([key, kind]) => [key, dependency(kind)] as const),
  ...conditionKeys,
  ...within((draft: UnitDraft) => draft.startLimit, startLimitKeys),
]);
