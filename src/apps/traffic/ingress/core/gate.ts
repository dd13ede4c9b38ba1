/**
 * Holds the response to a write until the agent confirms that the project's standby has it (data/volumes/standby/FAILOVER.md). A Lua action
 * sends one line to the agent's socket, and reads one. No part of a line comes from the request.
 *
 *     write PROJECT PASSED_AT WAIT_MS       ─► yes | no
 *     upgrade PROJECT PASSED_AT WAIT_MS     ─► yes | no     the response has status 101
 *     open PROJECT                          ─► yes          the worker has an upgraded connection
 *
 * Only the action sets the variable that releases a response, so any failure of it ends in status 504.
 */
import { labelPattern } from "../../../../cluster/trust/core/project-patterns.ts";
import { routeId } from "../../../spec/model/route.ts";
import { ifHasLua } from "./lua.ts";
import { proxyFiles } from "./names.ts";
import type { ProxyRoute, ProxyStatus } from "./state.ts";

export const gateWaitMs = 30_000;
/** How often the agent is told of a way past the gate. */
export const bypassReportMs = 2000;
export const gateLineBytesMax = 128;

/** HAProxy has this variable if it cannot run the action. */
export const lacksGateVariable = "proc.lacks_gate";

/** For the global section. */
export const gateGlobalLines: readonly string[] = [
  ifHasLua,
  ".else",
  `set-var ${lacksGateVariable} int(1)`,
  ".endif",
];

/** For a route's backend, which a request reaches only in its last pass through the proxy. */
export function gateMarkRule(project: string): string {
  return `http-request set-var(txn.gate) str(${project}) if !{ method GET HEAD OPTIONS } || { req.hdr(upgrade) -m found }`;
}

/**
 * In HAProxy 2.6, a `tcp-response` rule that waits lets the replica's FIN close the client's side, unless the response is sent at once. A
 * held response would be lost, and the client would repeat its request. So no such rule may wait for one: a direct request (repeats.ts)
 * takes the second pass instead. For the frontends, after `directRules`.
 */
export function gateIndirectRules(gatedMap: string): string[] {
  return [
    ".if version_before(3.0)",
    `http-request unset-var(txn.once) if { var(txn.route),map(${gatedMap}) -m found }`,
    ".endif",
  ];
}

/** For the same reason, a response that is held skips the rule of `compressionLines`, and so must not be compressed. */
export const gateUncompressedRules: readonly string[] = [
  ".if version_before(3.0)",
  "http-request del-header accept-encoding if { var(txn.gate) -m found }",
  "tcp-response content accept if { var(txn.gate) -m found }",
  ".endif",
];

/** A condition for `http-after-response` rules. */
export const isGateRejection = "{ var(txn.unconfirmed) -m found }";

const rejectionText = "The request may have been processed, but could not be saved on a second host.";

/**
 * For the frontends, after the rules for latency and hangs, so that the wait counts for neither. `%Tr` is the time since the request was
 * sent to the replica, which leaves out a hold and failed attempts to connect.
 */
export const gateRules: readonly string[] = [
  ifHasLua,
  "http-response set-var-fmt(txn.unconfirmed) %Tr if { var(txn.gate) -m found } !{ method GET HEAD OPTIONS } || { var(txn.gate) -m found } { status 101 }",
  `http-response lua.gate if ${isGateRejection}`,
  String.raw`http-response deny deny_status 504 content-type text/plain string "${rejectionText}\n" hdr cache-control no-store if ${isGateRejection}`,
  ".endif",
];

/**
 * PASSED_AT is derived anew from the monotonic clock for each line, so only a step of the wall clock while a line is under way affects it.
 *
 * HAProxy runs no action when a stream ends. Each upgraded stream therefore refers to a token of its project, which the garbage collector
 * removes from a weak table after the last of them. Old workers keep running the task that reports those tokens.
 */
export function gateScript(directory: string): string {
  return String.raw`local upgraded = setmetatable({}, { __mode = "v" })

local function now_ms()
  local now = core.now()
  return now.sec * 1000 + now.usec // 1000
end

local function ask(line, timeout_ms)
  local socket = core.tcp()
  socket:settimeout(timeout_ms / 1000)
  local reply = socket:connect("unix@${directory}/${proxyFiles.gateSocket}") and socket:send(line .. "\n") and socket:receive("*l")
  socket:close()
  return reply
end

core.register_action("gate", { "http-res" }, function(txn)
  local project, kind, began = txn:get_var("txn.gate"), "write", now_ms()
  local response_ms = tonumber(txn:get_var("txn.unconfirmed"))
  if response_ms < 0 then return end
  if txn.f:status() == 101 then
    local token = upgraded[project] or {}
    txn:set_priv(token)
    upgraded[project] = token
    kind = "upgrade"
  end
  while true do
    local waited_ms = now_ms() - began
    local left_ms = ${gateWaitMs} - waited_ms
    if left_ms <= 0 then return end
    local passed_at = txn.f:date(0, "ms") - waited_ms - response_ms
    local reply = ask(string.format("%s %s %d %d", kind, project, passed_at, left_ms), left_ms + 500)
    if reply == "yes" then return txn:unset_var("txn.unconfirmed") end
    if reply == "no" then return end
    core.msleep(100)
  end
end)

core.register_task(function()
  while true do
    core.msleep(${bypassReportMs})
    if next(upgraded) then collectgarbage() end
    local projects = {}
    for project in pairs(upgraded) do table.insert(projects, project) end
    for _, project in ipairs(projects) do pcall(ask, "open " .. project, 1000) end
  end
end)
`;
}

export const lacksGateProblem =
  "HAProxy cannot make responses wait for a standby, so a failover can lose answered writes; install HAProxy 2.6.12 or later with Lua";

/** The projects with a gated route whose responses this proxy does not hold: it has no Lua, or has failed to load the route. */
export function bypassedProjects(routes: readonly ProxyRoute[], status: ProxyStatus): string[] {
  const unloaded = new Set(status.problem ? status.pendingRoutes : []);
  if (!status.lacksGate && unloaded.size === 0) return [];
  const open = routes.filter(({ route }) => status.lacksGate || unloaded.has(routeId(route)));
  return [...new Set(open.flatMap(({ route }) => route.gate ?? []))];
}

export interface HeldResponse {
  readonly project: string;
  readonly isUpgrade: boolean;
  /** The wall time at which the request was sent to the replica. */
  readonly passedAt: number;
  readonly waitMs: number;
}

export type GateOutcome = "confirmed" | "failover" | "timeout" | "overload";

export type GateLine =
  | ({ readonly type: "response" } & HeldResponse)
  | { readonly type: "open"; readonly project: string };

const responseLine = new RegExp(String.raw`^(write|upgrade) (${labelPattern}) (\d{1,15}) (\d{1,5})\n$`);
const openLine = new RegExp(String.raw`^open (${labelPattern})\n$`);

export function parseGateLine(line: string): GateLine | null {
  const open = openLine.exec(line);
  if (open) return { type: "open", project: open[1]! };
  const [, kind, project, passedAt, waitMs] = responseLine.exec(line) ?? [];
  if (!project) return null;
  return {
    type: "response",
    project,
    isUpgrade: kind === "upgrade",
    passedAt: Number(passedAt),
    waitMs: Math.min(Number(waitMs), gateWaitMs),
  };
}
