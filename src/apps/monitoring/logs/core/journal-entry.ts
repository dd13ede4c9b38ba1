/** Turns an entry of the journal into log lines (https://systemd.io/JOURNAL_EXPORT_FORMATS/). */
import { jsonObjectOf, type LogLine, shortened } from "./records.ts";
import { covers, type LogTarget } from "./target.ts";

/** The unit that wrote the entry, or the unit that systemd wrote it about. */
const unitFields = ["_SYSTEMD_UNIT", "UNIT", "OBJECT_SYSTEMD_UNIT", "COREDUMP_UNIT"];
export const journalFields: readonly string[] = [
  "MESSAGE",
  "_PID",
  "PRIORITY",
  "SYSLOG_IDENTIFIER",
  "PODMAN_EVENT",
  "N_DROPPED",
  "MESSAGE_ID",
  ...unitFields,
];
/** syslog's `err`. systemd logs at this level why it cannot start a unit. */
const errorPriority = 3;
/** SD_MESSAGE_UNIT_OUT_OF_MEMORY. It is the only trace of a killed process that is not the main one. */
const outOfMemoryId = "fe6faa94e7774663a0da52717891d8ef";

export interface JournalEntry {
  readonly cursor: string;
  readonly time: number;
  /** Empty if the entry belongs to another unit or is left out. */
  readonly lines: readonly LogLine[];
}

export type JournalFields = Readonly<Record<string, unknown>>;

/** Reads one line of `journalctl --output json`. */
export function parseJournalEntry(json: string, target: LogTarget, system: boolean): JournalEntry | null {
  const fields = jsonObjectOf(json);
  const [cursor, time] = [fields.__CURSOR, timeOf(fields)];
  if (typeof cursor !== "string" || Number.isNaN(time)) return null;
  return { cursor, time, lines: linesOf(fields, target, system) };
}

function timeOf(fields: JournalFields): number {
  return Number(fields.__REALTIME_TIMESTAMP) / 1000;
}

/** Without `system`, the routine messages of systemd and podman are left out. */
export function linesOf(fields: JournalFields, target: LogTarget, system: boolean): LogLine[] {
  const time = timeOf(fields);
  const unit = unitFields
    .map((field) => fields[field])
    .find((name): name is string => typeof name === "string" && covers(target, name));
  if (unit === undefined || Number.isNaN(time) || (!system && isRoutine(fields))) return [];
  const dropped = Number(fields.N_DROPPED);
  const message =
    dropped > 0
      ? `[${dropped} lines were dropped by journald's rate limit; raise LogRateLimitBurst= in [Service]]`
      : textOf(fields.MESSAGE);
  const texts = message.includes("\n") ? message.replace(/\n$/, "").split("\n", 1000) : [message];
  return texts.map((text) => ({ time, unit, text: shortened(text) }));
}

function isRoutine(fields: JournalFields): boolean {
  if (fields.PODMAN_EVENT !== undefined) return true;
  return (
    (fields._PID === "1" || fields.SYSLOG_IDENTIFIER === "conmon") &&
    Number(fields.PRIORITY) > errorPriority &&
    fields.MESSAGE_ID !== outOfMemoryId
  );
}

/** A value that is not printable UTF-8 is an array of bytes, and a repeated field is an array of values. */
function textOf(value: unknown): string {
  if (!Array.isArray(value)) return typeof value === "string" ? value : "";
  return typeof value[0] === "number" ? Buffer.from(value).toString("utf8") : value.map(textOf).join("\n");
}

/** For `journalctl --grep`, which matches bytes with PCRE2 and knows the case only of ASCII letters. Colour codes may interrupt the text. */
export function journalPattern(text: string): string {
  const bytesOf = (part: string): string => Buffer.from(part).toString("hex").replace(/../g, "\\x$&");
  return Array.from(text, (char) => {
    const forms = new Set(char < "\x80" ? char : [char, char.toLowerCase(), char.toUpperCase()]);
    return forms.size > 1 ? `(?:${[...forms].map(bytesOf).join("|")})` : bytesOf(char);
  }).join(String.raw`(?:\x1b\[[\d;]*m)*`);
}
