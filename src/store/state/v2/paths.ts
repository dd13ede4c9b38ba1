/**
 * Which keys are v2 paths, and how their names divide. Everything inside the store has names: the key as a latin1 string, as the
 * key index has it; the root has the empty one, so that "the name and a slash" begins what is below it, root or not.
 *
 *     /a/b   ->  parent /a  ->  parent "" (the root)        below /a: from "/a/" to "/a0", since "0" follows "/"
 */
import { fromLatin1, utf8 } from "../../../base/bytes.ts";
import type { Interval } from "../interval.ts";

const slash = 0x2f;
const dot = 0x2e;
/** Elements of a path. Trees are read, and written as JSON, level inside level. */
const depthMax = 512;

/** What is the same text as a path and as a name; nearly all are. */
const ascii = /^[\0-\x7f]*$/;

/** The name of a path that is clean (v2-client.ts). */
export function nameOf(path: string): string {
  if (path === "/") return "";
  return ascii.test(path) ? path : utf8.encode(path).toString("latin1");
}

export function pathOf(name: string): string {
  if (name === "") return "/";
  return ascii.test(name) ? name : fromLatin1(name).toString("utf8");
}

/** The name alone. */
export function only(name: string): Interval {
  return { low: name, high: `${name}\0` };
}

/** Everything below a directory. */
export function below(name: string): Interval {
  return { low: `${name}/`, high: `${name}0` };
}

/** Whether `later`, which is not before `name`, is also behind all that could be below it. */
export function isBeyond(name: string, later: string): boolean {
  if (later.length <= name.length) return later !== name;
  return later.charCodeAt(name.length) > slash || !later.startsWith(name);
}

/** Of the root: the root. */
export function parentOf(name: string): string {
  return name.slice(0, Math.max(0, name.lastIndexOf("/")));
}

/** Whether an element of the name behind its first `from` characters is hidden: begins with an underscore (etcd.md 14.4). */
export function isHidden(name: string, from: number): boolean {
  return name.indexOf("/_", from) >= 0;
}

/** Whether v2 can ask for the key: a leading slash, no element that is empty, "." or "..", valid UTF-8. */
export function isPath(name: string): boolean {
  return name.charCodeAt(0) === slash && fault(name) < 0;
}

/** For a name that is no path: where in the order of names the next one may be that is. */
export function behindFault(name: string): string {
  const at = fault(name);
  if (at < 0 || at >= name.length) return `${name}\0`;
  return name.slice(0, at) + String.fromCharCode(name.charCodeAt(at) + 1);
}

/**
 * Where the name becomes one that no path begins with; its length if it is only not one itself (it ends with a slash or a
 * dot); negative for a path.
 */
function fault(name: string): number {
  let from = 1;
  let depth = 1;
  let isAscii = true;
  for (let at = 1; at < name.length; at++) {
    const code = name.charCodeAt(at);
    if (code === slash) {
      if (!isElement(name, from, at) || ++depth > depthMax) return at;
      from = at + 1;
    } else if (code >= 0x80) isAscii = false;
  }
  const bad = isAscii ? -1 : faultOfUtf8(name);
  if (bad >= 0) return bad;
  return isElement(name, from, name.length) ? -1 : name.length;
}

function isElement(name: string, from: number, to: number): boolean {
  const length = to - from;
  if (length > 2) return true;
  if (length === 0) return false;
  return name.charCodeAt(from) !== dot || (length === 2 && name.charCodeAt(from + 1) !== dot);
}

/** The first byte that cannot stand where it does, the length if the last character is cut, or -1. */
function faultOfUtf8(name: string): number {
  for (let at = 0; at < name.length; ) {
    const lead = name.charCodeAt(at);
    const length =
      lead < 0x80 ? 1 : lead < 0xc2 ? 0 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : lead < 0xf5 ? 4 : 0;
    if (length === 0) return at;
    for (let next = at + 1; next < at + length; next++) {
      if (next === name.length) return next;
      const code = name.charCodeAt(next);
      const [low, high] = next === at + 1 ? secondByte(lead) : [0x80, 0xbf];
      if (code < low || code > high) return next;
    }
    at += length;
  }
  return -1;
}

/** What may follow a lead byte: no overlong forms, no surrogates, nothing behind U+10FFFF. */
function secondByte(lead: number): readonly [number, number] {
  if (lead === 0xe0) return [0xa0, 0xbf];
  if (lead === 0xed) return [0x80, 0x9f];
  if (lead === 0xf0) return [0x90, 0xbf];
  return [0x80, lead === 0xf4 ? 0x8f : 0xbf];
}
