/** Forms of journalctl's output. */

import { hostname } from "node:os";
import { stripVTControlCharacters } from "node:util";
import { localTimeText } from "../../../base/duration.ts";
import { printable } from "../../../base/printable.ts";
import type { LogLine } from "../../../units/supervisor/host/log-frame.ts";
import type { UnitLog } from "./unit-log.ts";

export type Format = (line: LogLine, log: UnitLog) => string;

const months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");

function two(value: number): string {
  return String(value).padStart(2, "0");
}

/** journalctl drops colour sequences as well; the terminal layer escapes any other control character. */
function withoutColours(text: string): string {
  return stripVTControlCharacters(text).replace(/\r$/, "");
}

function withTime(time: (date: Date, wallMs: number) => string): Format {
  return ({ wallMs, pid, text }, { identifier }) =>
    `${time(new Date(wallMs), wallMs)} ${hostname()} ${printable(identifier)}[${pid}]: ${withoutColours(text)}\n`;
}

/** Such as `Dec 17 21:46:43`. */
function shortTime(date: Date): string {
  return `${months[date.getMonth()]} ${localTimeText(date.getTime()).slice(8)}`;
}

function zone(date: Date): string {
  const minutes = -date.getTimezoneOffset();
  const size = Math.abs(minutes);
  return `${minutes < 0 ? "-" : "+"}${two(Math.floor(size / 60))}${two(size % 60)}`;
}

function microseconds(wallMs: number): string {
  return String(Math.floor((wallMs % 1000) * 1000)).padStart(6, "0");
}

const json: Format = ({ wallMs, pid, text }, { unit, identifier }) =>
  `${JSON.stringify({
    __REALTIME_TIMESTAMP: String(Math.round(wallMs * 1000)),
    _HOSTNAME: hostname(),
    _SYSTEMD_UNIT: unit,
    _PID: String(pid),
    _TRANSPORT: "stdout",
    SYSLOG_IDENTIFIER: identifier,
    PRIORITY: "6",
    MESSAGE: text,
  })}\n`;

export const formats: ReadonlyMap<string, Format> = new Map([
  ["short", withTime(shortTime)],
  ["short-precise", withTime((date, wallMs) => `${shortTime(date)}.${microseconds(wallMs)}`)],
  ["short-iso", withTime((date, wallMs) => localTimeText(wallMs).replace(" ", "T") + zone(date))],
  ["short-unix", withTime((_date, wallMs) => `${Math.floor(wallMs / 1000)}.${microseconds(wallMs)}`)],
  ["cat", ({ text }) => `${text}\n`],
  ["json", json],
]);
