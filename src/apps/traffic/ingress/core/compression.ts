/** Compresses a route's responses without changing what the application or its clients see. */
import { ifHasLua } from "./lua.ts";

/** Prefixes of Content-Type. HAProxy itself leaves alone what has Content-Encoding or `Cache-Control: no-transform`. */
const compressedTypes = Object.entries({
  text: "html plain css javascript xml csv markdown calendar",
  application:
    "json javascript x-javascript xml wasm xhtml+ rss+ atom+ ld+ manifest+ problem+ graphql-response+",
  image: "svg+ x-icon vnd.microsoft.icon",
  font: "ttf otf",
}).flatMap(([type, subtypes]) => subtypes.split(" ").map((subtype) => `${type}/${subtype}`));

const mark = "-argosy-gzip";

/**
 * HAProxy makes the ETag of a compressed response weak, so that If-Match could never match. A strong one therefore gets a
 * mark, by which it is restored in requests.
 *
 * Before 2.9, HAProxy may hold back the last bytes of each part of a stream. It chooses what to compress before any HTTP rule runs.
 */
export const compressionLines: readonly string[] = [
  "filter compression",
  "compression algo gzip",
  `compression type ${compressedTypes.join(" ")}`,
  `http-request set-var(txn.marked) bool(1) if { req.fhdr(if-none-match) -m sub -- ${mark} }`,
  ...["if-match", "if-none-match"].map(
    (name) =>
      `http-request set-header ${name} '%[req.fhdr(${name}),regsub("(W/)?(\\"[^\\"]*)${mark}","\\2",g)]' if { req.fhdr(${name}) -m sub -- ${mark} }`,
  ),
  `http-response replace-header etag '^(".*)"$' 'W/\\1${mark}"' if { res.comp } || { status 304 } { var(txn.marked) -m found }`,
  `${ifHasLua} && version_before(2.9)`,
  "tcp-response content lua.stream if { status 200 } !{ res.hdr(content-length) -m found } { res.body_len lt 4096 }",
  ".endif",
];

export const streamScript = `core.register_action("stream", { "tcp-res" }, function(txn)
  txn.http:res_add_header("cache-control", "no-transform")
end)
`;
