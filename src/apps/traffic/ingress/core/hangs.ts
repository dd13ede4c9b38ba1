/**
 * Requests that hang. A long poll looks the same, so the proxy learns how each path usually responds:
 *
 * | The path                                     | A request without a response hangs       |
 * |----------------------------------------------|------------------------------------------|
 * | Is fast: it responds at once, never slowly   | After `slowMs`, or when it is abandoned  |
 * | Has just responded slowly                    | Never                                    |
 * | Any other                                    | When it is abandoned                     |
 *
 * HAProxy counts in a stick table, by backend, method and path. `gpt0` is 1 for a fast path, or else the time of its last slow response.
 * It runs no rule when a client resets a connection or an HTTP/2 stream, so abandoned requests are derived from successive readings.
 */

const fastMs = 1000;
const slowMs = 5000;
/** A client that leaves sooner has only changed its mind. */
const abandonedMs = { fast: 1000, other: 2000 } as const;
/** After a slow response: until abandoned requests count again, and until the path can be fast. */
const slowForSeconds = { abandoned: 120, fast: 600 } as const;
/** Clients without a timeout send no further requests. After this long without a response, their path keeps failing without those. */
const blockedMs = 30_000;
const smallBodyBytes = 16_384;
const followedMax = 64;

export const pathTable =
  "stick-table type string len 32 size 4k expire 1h store gpt0,gpc0,gpc1,conn_cur,http_req_cnt";

/** For a route's backend, after the rules that reject requests. A login may have taken the stream's last counter. */
export const watchRules: readonly string[] = [
  "http-request set-var(txn.since) date(0,ms) if { var(txn.watch) -m found } !{ sc2_tracked }",
  "http-request track-sc2 be_id,concat(/,txn.watch) table Paths if { var(txn.since) -m found }",
  "http-request sc-inc-gpc1(2) if { var(txn.since) -m found }",
];

/** For the frontends, so that they are not repeated for each route. */
export function hangRules(): string[] {
  const waited = (ms: number): string => `{ date(0,ms),sub(txn.since) ge ${ms} }`;
  const wasSlow = `{ date,sub(txn.speed) lt ${slowForSeconds.fast} }`;
  const end = "{ sc2_inc_gpc0 gt 0 } { sc2_clr_gpc1 ge 0 }";
  return [
    "http-request set-var(txn.length) req.hdr_val(content-length)",
    // The replica may be waiting for the client, or for a first event. HTTP/2 does not announce a body without a length.
    `acl streamed var(txn.length) -m int gt ${smallBodyBytes}`,
    "acl streamed req.hdr(transfer-encoding) -m found",
    "acl streamed req.hdr(accept) -m beg text/event-stream",
    "acl bounded method GET HEAD",
    "acl bounded fc_http_major 1",
    "acl bounded var(txn.length) -m found",
    // A small body usually follows at once, but a client can withhold it. Such requests have their own entry, which is never fast.
    "http-request set-var(txn.partial) str(+) if { req.body_len,sub(txn.length) lt 0 }",
    // The name of the first parameter often selects the operation, as in `?watch=1`.
    "http-request set-var(txn.parameter) query,field(1,=),rtrim(0123456789)",
    "http-request set-var(txn.watch) method,concat(,txn.path),concat(?,txn.parameter),crc32,concat(,txn.partial) if bounded !streamed",
    "acl waiting var(txn.since) -m found",
    "http-response set-var(txn.speed) sc2_get_gpt0 if waiting",
    `http-response sc-set-gpt0(2) date if waiting ${waited(slowMs)} { status lt 500 }`,
    `http-response sc-set-gpt0(2) 1 if waiting !{ var(txn.speed) -m int 1 } !${waited(fastMs)} { status lt 400 } !${wasSlow} !{ var(txn.partial) -m found }`,
    `http-response unset-var(txn.since) if waiting ${end}`,
    // The proxy's own errors already count as failures.
    `http-after-response unset-var(txn.since) if waiting { status ge 500 } ${end}`,
  ];
}

export interface PathCounts {
  readonly backendId: string;
  readonly kind: "fast" | "other";
  readonly started: number;
  /** The requests that wait, or whose client has left. */
  readonly unanswered: number;
  readonly sinceResponse: number;
  /** The requests that wait, or whose response is being sent. */
  readonly open: number;
}

/** By key, from `show table`. Leaves out the paths that have just responded slowly. */
export function parsePaths(output: string, wallMs: number): Map<string, PathCounts> {
  const paths = new Map<string, PathCounts>();
  for (const [, key, backendId, rest] of output.matchAll(/ key=((\d+)\/\d+\+?) (.*)/g)) {
    const fields = new Map(Array.from(rest!.matchAll(/(\w+)=(\d{1,10})/g), (each) => [each[1], each[2]]));
    const count = (name: string): number => Number(fields.get(name) ?? 0);
    if (wallMs / 1000 - count("gpt0") < slowForSeconds.abandoned) continue;
    paths.set(key!, {
      backendId: backendId!,
      kind: count("gpt0") === 1 ? "fast" : "other",
      started: count("http_req_cnt"),
      unanswered: count("http_req_cnt") - count("gpc0"),
      sinceResponse: count("gpc1"),
      open: count("conn_cur"),
    });
  }
  return paths;
}

/** The requests of a backend that have begun to hang. */
export type Hangs = Readonly<Record<PathCounts["kind"], number>>;

/** Follows the paths of one worker while they have open requests. */
export class HangLog {
  #paths = new Map<string, PathHistory>();

  /** True if a request may begin to hang without any activity of the proxy. */
  get isWaiting(): boolean {
    return [...this.#paths.values()].some(({ waiting }) => waiting > 0);
  }

  /** For the next reading. A path is named if it matters how its last open request ends. */
  get commands(): string[] {
    const followed = [...this.#paths].flatMap(([key, { lingering }]) => (lingering > 0 ? `key ${key}` : []));
    return ["data.conn_cur gt 0", ...followed.slice(0, followedMax)].map(
      (filter) => `show table Paths ${filter}`,
    );
  }

  /** By backend ID. A backend is listed without hangs while a request to a fast path waits. */
  update(paths: ReadonlyMap<string, PathCounts>, now: number): Map<string, Hangs> {
    const earlier = this.#paths;
    const hangs = new Map<string, Hangs>();
    this.#paths = new Map();
    for (const [key, path] of paths) {
      const { backendId, kind } = path;
      const history = earlier.get(key) ?? new PathHistory(path, now);
      this.#paths.set(key, history);
      const added = history.advance(path, now);
      const sum = hangs.get(backendId) ?? { fast: 0, other: 0 };
      if (added > 0 || (kind === "fast" && history.waiting > 0))
        hangs.set(backendId, { ...sum, [kind]: sum[kind] + added });
    }
    return hangs;
  }
}

/** In doubt, an open request is taken to be receiving its response, and not to be waiting. */
class PathHistory {
  waiting: number;
  /** The waiting requests that are old enough to be abandoned. */
  lingering = 0;
  /** The waiting requests that have been counted as hanging. */
  #counted = 0;
  #blockedAt = 0;
  #readings: (PathCounts & { readonly at: number })[];

  constructor(path: PathCounts, now: number) {
    this.waiting = Math.min(path.open, path.sinceResponse);
    this.#readings = [{ ...path, at: now }];
  }

  /** Returns the number of new hangs. */
  advance(path: PathCounts, now: number): number {
    const last = this.#readings.at(-1)!;
    const receiving = last.open - this.waiting;
    const unanswered = Math.max(0, this.waiting + path.unanswered - last.unanswered);
    this.waiting = Math.max(0, Math.min(unanswered, path.open - receiving));
    const left = unanswered - this.waiting;
    const abandoned = Math.max(0, Math.min(left, this.lingering) - this.#counted);

    this.#readings.push({ ...path, at: now });
    while (now - this.#readings[1]!.at >= slowMs) this.#readings.shift();
    this.lingering = this.#waitingSince(now - abandonedMs[path.kind], "unanswered");
    const overdue = path.kind === "fast" ? this.#overdue(now - slowMs) : 0;
    const counted = Math.max(0, Math.min(this.waiting, this.#counted - left));
    this.#counted = Math.max(counted, overdue);
    const added = abandoned + this.#counted - counted;

    const hasResponded = path.started - path.unanswered > last.started - last.unanswered;
    if (hasResponded || overdue === 0) this.#blockedAt = now + blockedMs;
    if (now < this.#blockedAt) return added;
    this.#blockedAt = now + slowMs;
    return Math.max(1, added);
  }

  /** Requests to working replicas hide the first hangs of another, so one also counts if the path has never been without a waiting request. */
  #overdue(time: number): number {
    return Math.max(this.#waitingSince(time, "started"), Math.min(1, this.#waitingSince(time, "unanswered")));
  }

  /** The waiting requests, less those that `counter` has gained over its lowest value since `time`. */
  #waitingSince(time: number, counter: "started" | "unanswered"): number {
    const first = this.#readings.findLastIndex(({ at }) => at <= time);
    if (first < 0) return 0;
    const values = this.#readings.slice(first).map((each) => each[counter]);
    return Math.max(0, this.waiting - (values.at(-1)! - Math.min(...values)));
  }
}
