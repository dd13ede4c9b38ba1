/** Rejects the paths that a replica could read as those of another route. A path itself is never changed. */
import type { Route } from "../../../spec/model/route.ts";
import { digest } from "./names.ts";

const reject = "http-request deny deny_status 400";

/** Parsers trim or split at these. Some read the path as Latin-1, in which the last two are white space. */
const blanks = String.raw`[\x01-\x20\x85\xa0]`;

/** Applied to a decoded path. */
const lenientSteps = String.raw`regsub("${blanks}+|;[^/\x5c]*","",g),concat(/?),regsub("[/\x5c]+",/,g),lower`;

/** As `routeKey`, after `lenientSteps`. It is in hex, because a decoded path can contain any byte. */
export function normalizedKey({ host, path, exact, partial }: Route): string {
  const normalized = path
    .replace(/%(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)))
    .replace(new RegExp(blanks, "g"), "")
    .replace(/;[^/\\]*/g, "")
    .replace(/[A-Z]/g, (letter) => letter.toLowerCase());
  const key = `${host}${normalized}${exact ? "/?" : partial ? "" : "/"}`.replace(/[/\\]+/g, "/");
  return Array.from(key, (char) => char.charCodeAt(0).toString(16).padStart(2, "0"))
    .join("")
    .toUpperCase();
}

/** A replica that resolves `..` would serve a path outside the route's prefix. Browsers resolve it before they send a request. */
export const parentSegmentRule = String.raw`${reject} if { path -m reg -i '(/|\x5c|%2f|%5c)(\.|%2e){2}($|[/\x5c;#]|%2f|%5c|%3b)' }`;

/** Every reading of the path must belong to `route`, and none may depend on the order of its steps. `map` has the normalized keys. */
export function ambiguousPathRules(route: Route, map: string): string[] {
  const check = (reading: string, condition: string): string[] => [
    `http-request set-var(req.normalized) '${reading},${lenientSteps}' if ${condition}`,
    String.raw`${reject} if ${condition} { var(req.normalized) -m reg '/\.\.?/' }`,
    `${reject} if ${condition} !{ str(${route.host}),concat(,req.normalized),hex,map_beg(${map}) -m str ${digest(normalizedKey(route))} }`,
  ];
  const prefix = `^(.{${route.stripPrefix ? route.path.replace(/%../g, "%").length : 0}})`;
  const host = String.raw`[/\x5c]{2,}[^/\x5c]*`;
  return [
    String.raw`${reject} if { path -m reg -i '[\x01-\x20#]|%00|(;|%3b)[^/]*(%2f|%5c|\x5c)' } || !{ path,url_dec -m found }`,
    "http-request set-var(req.decoded) path,url_dec",
    ...check("var(req.decoded)", "TRUE"),
    // A URL parser reads `//x/admin` as the host x and the path /admin.
    `acl has_host var(req.decoded) -m reg '${prefix}${host}'`,
    String.raw`${reject} if has_host { var(req.decoded) -m reg '${prefix}${host}${host}' } || has_host { path -m reg -i '%2f|%5c|\x5c' }`,
    ...check(String.raw`var(req.decoded),regsub("${prefix}${host}","\1")`, "has_host"),
    // A proxy in the replica may pass the decoded path on, which is then parsed and decoded again.
    "acl has_syntax var(req.decoded) -m reg '[%?#]'",
    String.raw`${reject} if has_syntax { var(req.decoded) -m reg -i '${prefix}([/\x5c]|%2f|%5c){2}|%00' }`,
    ...check(
      'var(req.decoded),regsub("[?#].*",""),regsub("%(?![0-9a-f]{2})","%25",gi),url_dec',
      "has_syntax",
    ),
  ];
}
