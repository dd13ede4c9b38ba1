/** Formats numbers, times and users' text for display. */

import { localTimeText } from "../../base/duration.ts";
import { printableLines as visible } from "../../base/printable.ts";

export { visible };

const numbers = new Intl.NumberFormat("en", { maximumFractionDigits: 2 });

export function count(value: number): string {
  return numbers.format(value);
}

export function plural(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? "" : "s"}`;
}

/** The two largest units, such as `4m 10s`. */
export function duration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  const parts = [
    [Math.floor(seconds / 86_400), "d"],
    [Math.floor(seconds / 3600) % 24, "h"],
    [Math.floor(seconds / 60) % 60, "m"],
    [seconds % 60, "s"],
  ] as const;
  const first = parts.findIndex(([value]) => value > 0);
  return parts
    .slice(first)
    .slice(0, 2)
    .map((part) => part.join(""))
    .join(" ");
}

export function ago(time: number, now: number): string {
  return `${duration(now - time).split(" ")[0]} ago`;
}

/** Capitalizes the first word, unless it looks like a name such as `web@1.service` or `h2`. */
export function sentence(text: string): string {
  return text.replace(/^[a-z](?=[a-z]*[ :])/, (letter) => letter.toUpperCase());
}

/** A time in the future or the past. */
export function when(time: number): string {
  const now = Date.now();
  return time > now ? `in ${duration(time - now).split(" ")[0]}` : ago(time, now);
}

/** A sentence of the server, with its UTC times in the browser's time zone. Not for users' own data, such as logs and keys. */
export function serverText(text: string): string {
  return visible(text).replace(/\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z/g, (utc) =>
    Number.isNaN(Date.parse(utc)) ? utc : localTimeText(Date.parse(utc)),
  );
}

/** The first of several texts, and how many follow. */
export function firstOf([first, ...others]: readonly string[]): string | undefined {
  return others.length > 0 ? `${first} (and ${count(others.length)} more)` : first;
}
