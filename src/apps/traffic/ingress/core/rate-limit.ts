/**
 * A token bucket for each route and client, as the generic cell rate algorithm: `gpt0` is the time at which the bucket is full again.
 * A rejected request takes no token, so a client that keeps trying gets through at the stated rate.
 */
import type { Route } from "../../../spec/model/route.ts";

/** A worker hands it to the next at a reload. All routes share it, and the entry that was used least recently makes room. No bucket takes longer than a day to fill. */
export const rateTable = "stick-table type binary len 16 size 100k expire 24h store gpt0,conn_cur peers Next";

/** `gpt0` has 32 bits, which then last five days. Times are compared modulo that. */
const ticksPerMs = 10;
const wrap = `and(${2 ** 32 - 1})`;

/** `client` is the sample expression for the client's address, and `condition` selects the requests. */
export function rateTrackingRules(client: string, condition = "TRUE"): string[] {
  return [
    `http-request set-var(req.client) ${client},ipmask(32,64)`,
    `http-request track-sc1 var(txn.route),concat(/,req.client),sha2(256) table Rates if ${condition}`,
  ];
}

export function rateLimitRules({ rateLimit }: Route, client: string): string[] {
  if (!rateLimit) return [];
  const { requests, periodMs, burst = requests } = rateLimit;
  const interval = Math.floor((periodMs * ticksPerMs) / requests);
  const tolerance = (burst - 1) * interval;
  const second = 1000 * ticksPerMs;
  return [
    ...rateTrackingRules(client),
    `http-request set-var(req.now) date(0,us),div(${1000 / ticksPerMs})`,
    `http-request set-var(req.debt) sc1_get_gpt0,sub(req.now),${wrap}`,
    // Held requests arrive together, so the bucket is larger by the length of the hold.
    `http-request set-var(req.credit) var(txn.held_ms,0),mul(${ticksPerMs})`,
    // The entry is new, or its time has passed. Another thread's clock may be slightly ahead.
    `http-request set-var(req.debt) int(0) if { sc1_get_gpt0 eq 0 } || { var(req.debt),sub(req.credit) -m int gt ${tolerance + interval + second} }`,
    `http-request return status 429 content-type text/plain string "Too many requests.\\n" hdr retry-after %[var(req.debt),add(${second - 1 - tolerance}),div(${second})] if { var(req.debt),sub(req.credit) -m int gt ${tolerance} }`,
    `http-request sc-set-gpt0(1) var(req.debt),add(req.now),add(${interval}),${wrap}`,
  ];
}
