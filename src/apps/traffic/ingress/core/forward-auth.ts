/**
 * Asks a login service about each request, as Traefik's forwardAuth does. A Lua action sends the check through a Unix socket to the backend of
 * one of that service's routes, so it gets that route's balancing and draining. Only the action sets the variable that admits a request.
 */
import { loginServiceOf, type Route } from "../../../spec/model/route.ts";
import { ifHasLua } from "./lua.ts";
import { backendName, proxyFiles, quoted } from "./names.ts";
import type { ProxyRoute } from "./state.ts";

/** How a route takes part in logins. */
export interface LoginPlan {
  /** The backend that checks its requests. Absent if the login service has no route to that port. */
  readonly checkedBy?: string;
  /** It checks the requests of other routes. */
  readonly isChecker?: true;
  /** The headers that its replicas trust. Clients may not send them through any route of the service. */
  readonly identityHeaders?: readonly string[];
}

const defaultHeaders = [
  ...["user", "email", "name", "groups"].map((name) => `remote-${name}`),
  ...["user", "email", "preferred-username", "groups"].map((name) => `x-auth-request-${name}`),
  "x-forwarded-user",
];
/** A login service may replace these, but a client needs them to log in. */
const credentialHeaders = ["authorization", "cookie"];
const cookiesMax = 4;
export const cookieBytesMax: number = cookiesMax * 4096;

function copiedHeaders({ forwardAuth }: Route): readonly string[] {
  return forwardAuth?.headers?.map((name) => name.toLowerCase()) ?? defaultHeaders;
}

export function planLogins(routes: readonly ProxyRoute[]): Map<Route, LoginPlan> {
  const plans = new Map<Route, LoginPlan>();
  const add = (route: Route, plan: LoginPlan): void =>
    void plans.set(route, { ...plans.get(route), ...plan });
  const byService = Map.groupBy(routes, ({ service }) => service);
  for (const [service, own] of byService) {
    const checked = own.map(({ route }) => route).filter(({ forwardAuth }) => forwardAuth);
    if (checked.length === 0) continue;
    const names = new Set([...defaultHeaders, ...checked.flatMap(copiedHeaders)]);
    const identityHeaders = [...names].filter((name) => !credentialHeaders.includes(name));
    for (const { route } of own) add(route, { identityHeaders });
    for (const route of checked) {
      const login = byService.get(loginServiceOf(service, route.forwardAuth!));
      const checker = login?.find((each) => each.route.port === route.forwardAuth!.port)?.route;
      if (!checker) continue;
      add(route, { checkedBy: backendName(checker) });
      add(checker, { isChecker: true });
    }
  }
  return plans;
}

export function loginFrontendLines(directory: string): string[] {
  return [
    `bind unix@${directory}/${proxyFiles.sockets}/Login mode 600`,
    "http-request set-var(txn.route) req.hdr(x-argosy-backend)",
    "http-request del-header x-argosy-backend",
    "use_backend %[var(txn.route)]",
  ];
}

/** The first rule of a backend that checks requests. */
export const checkerRule = "http-request allow if { fe_name Login }";

/** CGI reads `_` in a name as `-`, and a proxy in the replica would remove the headers that Connection names. */
export function identityRules({ identityHeaders }: LoginPlan): string[] {
  if (!identityHeaders) return [];
  const pattern = `'^(${identityHeaders.join("|").replaceAll("-", ".")})$'`;
  return [
    `http-request del-header ${pattern} -m reg`,
    `http-request del-header connection if { req.hdr(connection) -m reg -i ${pattern} }`,
  ];
}

export function forwardAuthRules(route: Route, { checkedBy }: LoginPlan): string[] {
  if (!route.forwardAuth) return [];
  return [
    ifHasLua,
    `http-request lua.forward_auth ${checkedBy} ${quoted(route.forwardAuth.path)} ${copiedHeaders(route).join()}`,
    ".else",
    '.alert "forward-auth needs HAProxy 2.6.12 or later with Lua"',
    ".endif",
    // The client has left during the check, which is no error of the service.
    "http-request deny deny_status 400 if { var(txn.checking) -m found }",
    "http-request deny deny_status 503 unless { var(txn.approved) -m found }",
    ...Array.from(
      { length: cookiesMax },
      (_, index) =>
        `http-after-response add-header set-cookie %[var(txn.cookie${index + 1})] if { var(txn.cookie${index + 1}) -m found }`,
    ),
  ];
}

/**
 * The check is HTTP/1.0, so that its response is not chunked. The headers that describe the request are the proxy's own, because a trusted
 * proxy may pass on what its client has sent. A rejection must fit in HAProxy's buffer.
 */
export function forwardAuthScript(directory: string): string {
  return String.raw`local timeout_seconds, bytes_max, lines_max = 10, 16384, 256
local function set_of(text)
  local set = {}
  for name in text:gmatch("[^,]+") do set[name] = true end
  return set
end
local not_relayed = set_of("connection,keep-alive,content-length,transfer-encoding,upgrade")
local not_sent = set_of("accept-encoding,expect,range,te,x-argosy-backend,x-auth-request-redirect")
local describing = set_of("x-forwarded-method,x-forwarded-uri,x-forwarded-host")

local function check_of(txn, backend, path)
  local lines = {
    "GET " .. path .. " HTTP/1.0",
    "x-argosy-backend: " .. backend,
    "x-forwarded-method: " .. txn.f:method(),
    "x-forwarded-uri: " .. txn.f:pathq(),
    "x-forwarded-host: " .. txn.f:req_fhdr("host"),
  }
  for line in txn.f:req_hdrs():gmatch("[^\r\n]+") do
    local name = line:match("^[^:]*"):gsub("_", "-")
    if not (not_relayed[name] or not_sent[name] or describing[name] or name:find("^if%-") or name:find("^x%-original%-")) then
      table.insert(lines, line)
    end
  end
  return table.concat(lines, "\r\n") .. "\r\n\r\n"
end

local function exchange(socket, check)
  socket:settimeout(timeout_seconds)
  if not socket:connect("unix@${directory}/${proxyFiles.sockets}/Login") or not socket:send(check) then return end
  local status, headers, room
  for _ = 1, lines_max do
    local line = socket:receive("*l")
    if not line then return end
    if not status then
      status, headers, room = tonumber(line:match("^HTTP/%S+ ([1-5]%d%d)") or ""), {}, bytes_max
      if not status then return end
    elseif line ~= "" then
      local name, value = line:match("^([^:]+): ?(.*)$")
      if not name then return end
      name, room = name:lower(), room - #line
      if not not_relayed[name] then
        headers[name] = headers[name] or {}
        table.insert(headers[name], value)
      end
    elseif status < 200 then
      status = nil
    else
      local body = status >= 300 and socket:receive(bytes_max + 1) or ""
      return { status = status, headers = headers, body = #body <= room and body or "" }
    end
  end
end

core.register_action("forward_auth", { "http-req" }, function(txn, backend, path, copied)
  local socket = core.tcp()
  txn:set_var("txn.checking", 1)
  local response = exchange(socket, check_of(txn, backend, path))
  txn:unset_var("txn.checking")
  socket:close()
  if not response then return end
  if response.status >= 300 then return txn:done(response) end
  for name in pairs(set_of(copied)) do
    if name ~= "cookie" or response.headers[name] then txn.http:req_del_header(name) end
    for _, value in ipairs(response.headers[name] or {}) do txn.http:req_add_header(name, value) end
    if txn.f:req_fhdr_cnt(name) < #(response.headers[name] or {}) then return txn:done({ status = 431 }) end
  end
  for index, cookie in ipairs(response.headers["set-cookie"] or {}) do
    if index <= ${cookiesMax} then txn:set_var("txn.cookie" .. index, cookie) end
  end
  txn:set_var("txn.approved", 1)
end, 3)
`;
}
