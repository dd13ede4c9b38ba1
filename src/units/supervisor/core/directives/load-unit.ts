/**
 * A unit file becomes typed settings: `loadUnit` is the way into this folder. Every section is a table of keys (service-keys.ts,
 * unit-keys.ts ...); what no table knows is complained of and passed over, as systemd does.
 */
import { unitNameParts } from "../../../core/unit-name.ts";
import { readUnitText } from "../../../core/unit-text.ts";
import type { Complaint, LoadedUnit, UnitBody } from "./loaded-unit.ts";
import { finishService, newServiceDraft, serviceKeys } from "./service-keys.ts";
import { FatalSetting, type SettingTable } from "./setting.ts";
import { finishSocket, newSocketDraft, socketKeys } from "./socket-keys.ts";
import type { LoadContext, SpecifierHost } from "./specifiers.ts";
import { finishTimer, newTimerDraft, timerKeys } from "./timer-keys.ts";
import { finishUnit, newUnitDraft, startLimitKeys, type UnitDraft, unitKeys } from "./unit-keys.ts";

/** Sections by name, bound to their drafts, and what they make together. */
interface Reading {
  readonly sections: ReadonlyMap<string, (key: string, value: string) => string | undefined>;
  readonly finish: () => UnitBody;
}

/** Reads the file of a unit for this machine. Never throws: a unit that cannot be used says why. */
export function loadUnit(name: string, text: string, host: SpecifierHost): LoadedUnit {
  const context: LoadContext = { unit: name, host };
  const lines = readUnitText(text);
  if (!lines) return { load: "error", name, problem: "invalid section header", complaints: [] };
  const complaints: Complaint[] = lines.complaints.map(({ line, problem }) => ({
    place: `line ${line}`,
    problem,
  }));
  const unit = newUnitDraft();
  let place = "unit file";
  try {
    const body = readingOf(context, unit);
    const sections = new Map([...body.sections, ["Unit", bind(unitKeys, unit, context)]]);
    for (const option of lines.options) {
      // Enabling a unit has no effect here, and nearly every file has something to say about it.
      if (/^(?:X-|Install$)/.test(option.section) || option.name.startsWith("X-")) continue;
      place = `[${option.section}] ${option.name}=`;
      const assign = sections.get(option.section);
      const problem = assign ? assign(option.name, option.value) : "unknown section";
      if (problem) complaints.push({ place, problem });
    }
    place = "unit file";
    return { load: "loaded", name, unit: finishUnit(unit, name), body: body.finish(), complaints };
  } catch (error) {
    if (!(error instanceof FatalSetting)) throw error;
    return { load: "bad-setting", name, problem: `${place}: ${error.message}`, complaints };
  }
}

function bind<Draft>(table: SettingTable<Draft>, draft: Draft, context: LoadContext) {
  return (key: string, value: string): string | undefined => {
    const setting = table.get(key);
    return setting ? setting(draft, value, context) : "unknown or unsupported setting";
  };
}

function readingOf(context: LoadContext, unit: UnitDraft): Reading {
  const { type } = unitNameParts(context.unit);
  switch (type) {
    case "service":
      return readingOfService(context, unit);
    case "timer": {
      const draft = newTimerDraft();
      return {
        sections: new Map([["Timer", bind(timerKeys, draft, context)]]),
        finish: () => ({ type, timer: finishTimer(draft, context.unit) }),
      };
    }
    case "socket": {
      const draft = newSocketDraft();
      return {
        sections: new Map([["Socket", bind(socketKeys, draft, context)]]),
        finish: () => ({ type, socket: finishSocket(draft, context.unit) }),
      };
    }
    case "target":
      return { sections: new Map(), finish: () => ({ type }) };
    default:
      throw new FatalSetting(`units of type ${type} are not supported`);
  }
}

/** Older files have the start limit of [Unit] in [Service]. */
function readingOfService(context: LoadContext, unit: UnitDraft): Reading {
  const draft = newServiceDraft();
  const ownKeys = bind(serviceKeys, draft, context);
  const oldKeys = bind(startLimitKeys, unit.startLimit, context);
  const section = (key: string, value: string): string | undefined =>
    startLimitKeys.has(key) ? oldKeys(key, value) : ownKeys(key, value);
  return {
    sections: new Map([["Service", section]]),
    finish: () => ({ type: "service", service: finishService(draft) }),
  };
}
