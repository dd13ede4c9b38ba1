/** The keys of KillSettings. */
import type { KillSettings } from "./kill-settings.ts";
import { type Draft, type SettingTable, settingsOf } from "./setting.ts";
import { parseSignal, sigabrt, sigkill, sigterm } from "./signals.ts";
import { oneOf, parseBoolean } from "./values.ts";

export interface KillDraft extends Draft<Omit<KillSettings, "restartSignal">> {
  restartSignal: number | null;
}

export function newKillDraft(): KillDraft {
  return {
    mode: "control-group",
    signal: sigterm,
    restartSignal: null,
    finalSignal: sigkill,
    watchdogSignal: sigabrt,
    sendSigkill: true,
    sendSighup: false,
  };
}

export function finishKill(draft: KillDraft): KillSettings {
  return { ...draft, restartSignal: draft.restartSignal ?? draft.signal };
}

const { last, resettable } = settingsOf<KillDraft>();

export const killKeys: SettingTable<KillDraft> = new Map([
  ["KillMode", resettable("mode", oneOf("control-group", "mixed", "process", "none"), "control-group")],
  ["KillSignal", last("signal", parseSignal)],
  ["RestartKillSignal", last("restartSignal", parseSignal)],
  ["FinalKillSignal", last("finalSignal", parseSignal)],
  ["WatchdogSignal", last("watchdogSignal", parseSignal)],
  ["SendSIGKILL", last("sendSigkill", parseBoolean)],
  ["SendSIGHUP", last("sendSighup", parseBoolean)],
]);
