/**
 * Lets requests wait while their service is stopped on purpose. A map has UNTIL/MILLISECONDS/,CALLER,CALLER, for each such backend, and
 * a Lua action polls it. After UNTIL, a backend that has servers no longer waits, so a hold ends also without the agent or a quorum.
 *
 * Requests wait in the frontend, so a route's counts of failures and hangs never include them. The action counts those that it turns
 * away in the same map, for the record of outages.
 */
import { ifHasLua } from "./lua.ts";
import { digest, proxyFiles } from "./names.ts";
import type { WantedServers } from "./servers.ts";

/** A command must fit in one of HAProxy's buffers. */
const callersMax = 100;

export const holdsMapName = `holds-${digest("")}`;
export const holdsFile: string = `${proxyFiles.maps}/${holdsMapName}`;

/** WebSockets and event streams by backend ID. They do not end by themselves, so a stop does not wait for them. */
export const streamTable = "stick-table type string len 8 size 10k expire 1s store conn_cur";
export const streamRule =
  "http-request track-sc2 be_id table Endless if { req.hdr(upgrade) -m found } || { req.hdr(accept) -m beg text/event-stream }";

/** For the frontends, before they pass a request to the current worker. */
export function holdRules(directory: string): string[] {
  return [
    // The unique ID of the PROXY protocol takes the length of a hold to the second pass, for the rate limits.
    "unique-id-format %[var(txn.held_ms,0)]",
    "http-request set-var(txn.held_ms) fc_pp_unique_id if { so_name passed }",
    ifHasLua,
    `http-request lua.hold if { var(txn.route),map(${directory}/${holdsFile}) -m found } !{ path_beg /.well-known/acme-challenge/ }`,
    String.raw`http-request return status 503 content-type text/plain string "The service is restarting.\n" hdr retry-after 5 hdr cache-control no-store if { var(txn.held) -m found }`,
    ".endif",
  ];
}

/** A condition, after `holdRules`. */
export const isReleased = "{ var(txn.released) -m found }";

/**
 * For the backend that takes released requests to a second pass. HAProxy 3 does not watch the connection of a client whose request is
 * complete until it connects to a server, and then races to send it. So the first attempts fail. In the pause between attempts, HAProxy
 * notices a client that has left, and drops its request. It pauses only after an asynchronous failure, such as that of a handshake.
 */
export function releaseLines(directory: string): string[] {
  return [
    "timeout connect 25ms",
    "retries 100",
    "option redispatch 2",
    "use-server pause if TRUE",
    `server pause ${pauseAddress(directory)} ssl verify none weight 0`,
  ];
}

/** Longer than a fast failover, but short enough that the requests for a lost host do not use up the connections. */
const reconnectSeconds = 15;

/**
 * For the backend of a route that can fail over. A request that arrives between the loss of the host and the hold cannot connect. It tries
 * again each second, against a server that always fails while there is no replica, until the next replica takes it. It was never sent, so
 * it runs once. Only that server has a limit, so `be_conn_free` is negative exactly if the backend has a replica.
 */
export function reconnectLines(directory: string): string[] {
  return [
    `retries ${reconnectSeconds}`,
    "http-request deny deny_status 503 if { be_conn_free ge 0 }",
    `server pause ${pauseAddress(directory)} ssl verify none backup maxconn 1000000`,
  ];
}

export function pauseFrontendLines(directory: string): string[] {
  return [`bind ${pauseAddress(directory)} mode 600`, "tcp-request connection reject"];
}

function pauseAddress(directory: string): string {
  return `unix@${directory}/${proxyFiles.sockets}/Pause`;
}

/**
 * HAProxy may end the action of a client that leaves, so no count could be decremented. Instead, each waiting request counts itself once in
 * every second. Threads share nothing, so each has its part of the limits. A worker that is replaced passes its requests to the next.
 * Requests go on 10 ms apart, because a burst would overflow a short listen queue.
 */
export function holdScript(directory: string, connections: number): string {
  return `local holds = Map.new("${directory}/${holdsFile}", Map._str)
local second, counts, earlier, released, route_max = 0, {}, {}, {}, nil
local function is_true(sample) return sample == 1 or sample == true end
local function waiting(key) return math.max(counts[key] or 0, earlier[key] or 0) end
local function reject(route)
  local key = "${rejectionsKey("")}" .. route
  core.set_map("${directory}/${holdsFile}", key, tostring((tonumber(holds:lookup(key) or "") or 0) + 1))
end

core.register_action("hold", { "http-req" }, function(txn)
  local route, began, counted = txn:get_var("txn.route"), txn.f:date(0, "ms"), nil
  local caller = "," .. (is_true(txn.f:src_is_local()) and "127.0.0.1" or txn.f:src()) .. ","
  route_max = route_max or ${Math.ceil(connections / 8)} / core.get_info().Nbthread
  txn:set_var("txn.held", true)
  while true do
    local now = txn.f:date(0, "ms")
    local last, ms, callers = (holds:lookup(route) or ""):match("^(%d+)/(%d+)/(.*)$")
    if not last or is_true(txn.f:stopping()) or callers:find(caller, 1, true) then break end
    if now >= tonumber(last) and txn.f:be_conn_free(route) < 0 then break end
    if now - began >= tonumber(ms) then return reject(route) end
    if now // 1000 ~= second then second, counts, earlier = now // 1000, {}, now // 1000 == second + 1 and counts or {} end
    if not counted and (waiting(route) >= route_max or waiting("") >= 4 * route_max) then return reject(route) end
    if counted ~= second then counted, counts[route], counts[""] = second, (counts[route] or 0) + 1, (counts[""] or 0) + 1 end
    txn:set_var("txn.held_ms", now + 25 - tonumber(last) + tonumber(ms))
    core.msleep(25)
  end
  if counted then
    txn:set_var("txn.released", true)
    released[route] = math.min(math.max(released[route] or 0, txn.f:date(0, "ms")) + 10, txn.f:date(0, "ms") + 5000)
    core.msleep(math.max(1, released[route] - txn.f:date(0, "ms")))
  end
  txn:unset_var("txn.held")
end)
`;
}

/** In the map, and in the tallies. */
export function rejectionsKey(backend: string): string {
  return `rejected/${backend}`;
}

/** The held requests that were turned away, by their key. `shown` is the output of `show map`. */
export function rejectionsIn(shown: string): Map<string, number> {
  return new Map(
    Array.from(shown.matchAll(/^0x\S+ (rejected\/\S+) (\d+)$/gm), (row) => [row[1]!, Number(row[2])]),
  );
}

/** The wanted entries by backend, and the commands that lead there. `shown` is the output of `show map`. */
export function holdChanges(
  wanted: WantedServers,
  shown: string,
  directory: string,
  wallMs: number,
): { text: string; commands: string[] } {
  const map = `${directory}/${holdsFile}`;
  const present = new Map(
    Array.from(shown.matchAll(/^0x\S+ (\S+) (\d+\/\S+)$/gm), (row) => [row[1]!, row[2]!]),
  );
  const commands = [...present.keys()].flatMap((name) =>
    wanted.get(name)?.hold ? [] : `del map ${map} ${name}`,
  );
  let text = "";
  for (const [name, { hold }] of wanted) {
    if (!hold) continue;
    const until = present.get(name)?.split("/")[0] ?? Math.floor(wallMs + hold.ms);
    const value = `${until}/${hold.ms}/,${[...new Set(hold.callers)].slice(0, callersMax).join()},`;
    if (value !== present.get(name))
      commands.push(`${present.has(name) ? "set" : "add"} map ${map} ${name} ${value}`);
    text += `${name} ${value}\n`;
  }
  return { text, commands };
}
