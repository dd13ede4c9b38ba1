/** `systemctl status`: what people read and scripts search for `Loaded:` and `Active:`. */

import { readFile } from "node:fs/promises";
import { localTimeText } from "../../../base/duration.ts";
import { exitCodeName } from "../../../units/supervisor/core/directives/exit-status.ts";
import { signalName } from "../../../units/supervisor/core/directives/signals.ts";
import { formatTimeSpan } from "../../../units/supervisor/core/directives/time-span.ts";
import type { ProcessEnd } from "../../../units/supervisor/core/service/process-end.ts";
import type { ServiceFacts, TimerFacts, UnitFacts } from "../../../units/supervisor/host/unit-facts.ts";

/** Thu 2026-12-17 21:46:43 UTC */
export function timestamp(wallMs: number): string {
  const date = new Date(wallMs);
  const part = (options: Intl.DateTimeFormatOptions): string =>
    new Intl.DateTimeFormat("en-US", options).format(date);
  const zone = part({ timeZoneName: "short" }).split(" ").at(-1);
  return `${part({ weekday: "short" })} ${localTimeText(wallMs)} ${zone}`;
}

/** `5min ago`, to the two largest units. */
function ago(ms: number): string {
  const whole = ms < 1000 ? Math.round(ms) : Math.floor(ms / 1000) * 1000;
  return `${formatTimeSpan(Math.max(0, whole)).split(" ").slice(0, 2).join(" ")} ago`;
}

export async function statusText(unit: UnitFacts, nowMs: number): Promise<string> {
  const mark = unit.active === "failed" ? "×" : unit.active === "inactive" ? "○" : "●";
  const title = unit.description === unit.name ? unit.name : `${unit.name} - ${unit.description}`;
  const { service } = unit;
  const failed = service && unit.active === "failed" ? ` (Result: ${service.result})` : ` (${unit.sub})`;
  const since = `since ${timestamp(unit.sinceMs)}; ${ago(nowMs - unit.sinceMs)}`;
  const rows: [name: string, value: string][] = [
    [
      "Loaded",
      unit.load === "loaded"
        ? `loaded (${unit.path}; linked-runtime)`
        : `${unit.load} (Reason: ${unit.problem})`,
    ],
    ["Active", `${unit.active}${failed} ${since}`],
    ...(unit.timer ? rowsOfTimer(unit.timer) : []),
    ...(service ? await rowsOfService(service) : []),
  ];
  return `${mark} ${title}\n${rows.map(([name, value]) => `${name.padStart(11)}: ${value}\n`).join("")}`;
}

function rowsOfTimer({ unit, nextMs }: TimerFacts): [string, string][] {
  return [
    ["Trigger", nextMs === null ? "n/a" : timestamp(nextMs)],
    ["Triggers", unit],
  ];
}

async function rowsOfService(service: ServiceFacts): Promise<[string, string][]> {
  const { mainPid, mainEnd, statusText: said } = service;
  const rows: [string, string][] = [];
  if (mainPid !== null && mainPid > 0) {
    const name = await readFile(`/proc/${mainPid}/comm`, "utf8").catch(() => "");
    rows.push(["Main PID", `${mainPid} (${name.trim() || "gone"})`]);
  } else if (mainEnd && mainEnd.type !== "unknown") rows.push(["Main PID", `(${endText(mainEnd)})`]);
  if (said !== "") rows.push(["Status", `"${said}"`]);
  return rows;
}

function endText(end: Exclude<ProcessEnd, { type: "unknown" }>): string {
  if (end.type === "signal") {
    return `code=${end.core ? "dumped" : "killed"}, signal=${signalName(end.signal)}`;
  }
  const name = exitCodeName(end.code);
  return `code=exited, status=${end.code}${name ? `/${name}` : ""}`;
}
