/** Limits the size of a request's body. */

import type { Route } from "../../../spec/model/route.ts";
import { ifHasLua } from "./lua.ts";

/** A request that takes less of its buffer than this has arrived completely when `wait-for-body` ends. */
const bufferedBytesMax = 20_480;

/** For the frontend, before it removes headers: how much of the buffer the request takes without its body. */
export const headSizeRules: readonly string[] = [
  "req.hdrs,length",
  "url,length,add(txn.head)",
  "method,length,add(txn.head)",
].map((size) => `http-request set-var(txn.head) ${size}`);

/** `http_payload` cannot fail a request. It discards the excess, and `http_end` aborts before the replica sees the end of the body. */
export const bodyFilter = `local Limit = { id = "body limit", flags = filter.FLT_CFG_FL_HTX }
Limit.__index = Limit
function Limit:new() return setmetatable({}, Limit) end
function Limit:http_headers(txn, message)
  if message:is_resp() then return end
  self.left = txn:get_var("txn.body_limit")
  if self.left then filter.register_data_filter(self, message.channel) end
end
function Limit:http_payload(txn, message)
  self.left = self.left - #(message:body() or "")
  if self.left < 0 then message:remove() end
end
function Limit:http_end(txn, message)
  if self.left and self.left < 0 then
    txn:set_var("txn.too_large", true)
    return filter.ERROR
  end
end
core.register_filter("body_limit", Limit, function(limit) return limit end)
`;

/** HAProxy's rules cannot count a body while it is forwarded, so without the filter, a body without a length must fit in the buffer. */
export function bodyRules({ maxBodyBytes: bytes, streamBody }: Route): string[] {
  if (!bytes) return [];
  const isIncomplete = `!sized { req.body_len,add(txn.head) ge ${bufferedBytesMax} }`;
  const needsLength = String.raw`http-request return status 411 content-type text/plain string "This route needs a Content-Length header for large requests.\n" if ${isIncomplete}`;
  return [
    "acl sized req.hdr(content-length) -m found",
    "http-request wait-for-body time 60s unless sized",
    `http-request deny deny_status 413 if { req.hdr_val(content-length) gt ${bytes} } || !sized { req.body_size gt ${bytes} }`,
    ...(streamBody
      ? [
          ifHasLua,
          "filter lua.body_limit",
          `http-request set-var(txn.body_limit) int(${bytes}) if ${isIncomplete}`,
          'http-error status 400 content-type text/plain string "The request is invalid or too large."',
          "http-after-response set-status 413 if { var(txn.too_large) -m found }",
          ".else",
          needsLength,
          ".endif",
        ]
      : [needsLength]),
  ];
}
