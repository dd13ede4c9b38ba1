/** Basic authentication. Hashing blocks one of HAProxy's threads, so each distinct header is verified once, and failures are limited. */
import { hashingMs, type User } from "../../../spec/model/users.ts";
import { digest } from "./names.ts";

const windowMs = 10_000;
/** Within `windowMs`. */
const failuresMax = { client: 5, route: 20 } as const;
/** The part of one CPU that the wrong passwords of all routes may take. */
const cpuShare = 1 / 4;
/** The time of SHA-crypt grows with the length of the password, and a slow hash could then trip HAProxy's watchdog. */
const passwordBytesMax = { usual: 256, slow: 72 } as const;
const slowMs = 40;

/** A leaky bucket in a variable, which holds the time at which it is empty. A stream has only three counters for stick tables. */
function bucket(name: string, costMs: number, capacityMs: number): { isFull: string; add: string[] } {
  const level = `var(proc.${name},0),sub(req.now) -m int`;
  return {
    // A far higher level means that the clock was set back.
    isFull: `{ ${level} ${capacityMs}:${10 * windowMs} }`,
    add: [
      `http-request set-var(proc.${name}) var(req.now) if !known !{ ${level} 0:${10 * windowMs} }`,
      `http-request set-var(proc.${name}) var(proc.${name}),add(${Math.ceil(costMs)}) unless known`,
    ],
  };
}

/** `client` is the sample expression for the client's address. */
export function authRules(name: string, users: readonly User[], client: string): string[] {
  const challenge = "http-request auth realm Restricted";
  const hashes = users.flatMap(({ isHashed, password }) => (isHashed ? password : []));
  if (hashes.length === 0) return [`${challenge} unless { http_auth(${name}) }`];
  const key = (variable: string): string => `be_name,concat(/,${variable}),sha2(256)`;
  const isSlowWhenLong = (hash: string): boolean =>
    hashingMs(hash, passwordBytesMax.usual) - hashingMs(hash, 0) > slowMs;
  const bytesMax = passwordBytesMax[hashes.some(isSlowWhenLong) ? "slow" : "usual"];
  const costMs = Math.max(...hashes.map((hash) => hashingMs(hash, bytesMax)));
  const buckets = [
    bucket(`failures_${digest(name)}`, windowMs / failuresMax.route, windowMs),
    // Guesses at a slow hash leave room for the routes with fast ones.
    bucket("hashing", costMs / cpuShare, costMs > slowMs ? windowMs : 2 * windowMs),
  ];
  return [
    `${challenge} unless { http_auth_pass,length le ${bytesMax} }`,
    "http-request set-var(req.login) req.fhdr(authorization,1)",
    `http-request set-var(req.known) ${key("req.login")},table_gpt0(Logins)`,
    "acl known var(req.known) -m int gt 0",
    "http-request set-var(req.now) date(0,ms) unless known",
    `http-request set-var(req.client) ${client},ipmask(32,64) unless known`,
    ...[
      `{ ${key("req.client")},table_gpc0_rate(Failures) ge ${failuresMax.client} }`,
      ...buckets.map(({ isFull }) => isFull),
    ].map((condition) => `http-request deny deny_status 429 if !known ${condition}`),
    `http-request set-var(req.known) int(1) if !known { http_auth(${name}) }`,
    `http-request track-sc2 ${key("req.client")} table Failures unless known`,
    "http-request sc-inc-gpc0(2) unless known",
    ...buckets.flatMap(({ add }) => add),
    `${challenge} unless known`,
    // The entry holds the time of its last renewal. In between, the stream's last counter is free for hangs.ts.
    `http-request track-sc2 ${key("req.login")} table Logins unless { date,sub(req.known) 0:60 }`,
    "http-request sc-set-gpt0(2) date",
  ];
}
