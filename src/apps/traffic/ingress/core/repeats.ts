/**
 * Keeps clients from repeating a request that is not idempotent. If a replica closes without a response, HAProxy invites the client to
 * repeat any request but the first of an HTTP/1.1 connection (haproxy/haproxy#3414), and curl and browsers do.
 *
 * - A request that has arrived with its whole body goes to the replica directly, and a Lua action responds if the replica does not.
 * - Any other passes through the proxy again, as the first request of a new connection.
 */
import { ifHasLua } from "./lua.ts";

/** For the frontends. `txn.once` is the time at which a direct request arrived. */
export const directRules: readonly string[] = [
  "acl repeatable method GET HEAD OPTIONS PUT DELETE TRACE",
  "acl repeatable http_first_req",
  ifHasLua,
  // After an interim response, the action no longer runs.
  "http-request set-var(req.size) req.hdr_val(content-length) if !repeatable !{ req.hdr(expect) -m found }",
  "acl small var(req.size) -m int le 16384",
  "http-request wait-for-body time 1m if small",
  "http-request set-var(txn.once) date(0,ms) if small { req.body_len,sub(req.size) eq 0 }",
  ".endif",
];

/** A condition, after `directRules`. */
export const needsSecondPass = "!repeatable !{ var(txn.once) -m found }";

/** For a route's backend. The rule waits for a response, or until none can come. HAProxy 2.6 ignores it in a defaults section. */
export const noResponseRules: readonly string[] = [
  ifHasLua,
  "tcp-response inspect-delay 25h",
  "tcp-response content lua.no_response if { var(txn.once) -m found } !{ status -m found }",
  ".endif",
];

/** A client that has left needs no response. `txn:done` ends the action by raising an error, but only `act.INVALID` counts against the replica. */
export const noResponseScript = `core.register_action("no_response", { "tcp-res" }, function(txn)
  if not txn.req:may_recv() then return end
  local is_late = txn.f:date(0, "ms") - txn:get_var("txn.once") >= txn.f:cur_server_timeout()
  pcall(txn.done, txn, {
    status = is_late and 504 or 502,
    headers = { ["content-type"] = { "text/plain" }, ["cache-control"] = { "no-cache" } },
    body = is_late and "The server did not respond in time.\\n" or "The server returned no response.\\n",
  })
  return act.INVALID
end)
`;

/**
 * For the second pass. If a connection breaks while it carries a body, HAProxy 2.6 gives no response at all, and so invites a repeat. A small body is therefore
 * sent with its headers. For larger ones, gpc0 counts the requests with the same headers and gpc1 their responses, and the repeat of
 * one that ended without a response gets the status that it should have had.
 */
export const brokenUploadRules: readonly string[] = [
  ".if version_before(3.0)",
  "acl upload req.hdr_val(content-length) gt 16384",
  "http-request wait-for-body time 1m if !upload { req.hdr_val(content-length) gt 0 }",
  "http-request set-var-fmt(req.upload) %[src]%[url,sha1,hex]%[req.hdrs,sha1,hex] if upload",
  "http-request track-sc2 var(req.upload),sha2(256) table Uploads if upload",
  // In this order, other threads can only make the difference smaller.
  "http-request set-var(req.sent) sc2_get_gpc0 if upload",
  "http-request set-var(req.open) sc2_conn_cur if upload",
  "http-request deny deny_status 502 if upload { sc2_get_gpc1,add(req.open),sub(req.sent) le 0 } { sc2_inc_gpc1 gt 0 }",
  "http-request sc-inc-gpc0(2)",
  "http-response sc-inc-gpc1(2)",
  ".endif",
];
