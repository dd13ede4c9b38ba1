/**
 * The header fields of a request, read strictly: what two readers could take for two different things is not read at all (RFC
 * 9112, 11.2). A field that decides where a request ends, or who answers it, stands there once and in its plainest form.
 */

export interface RequestHead {
  readonly host: string;
  /** By its name in lower case. The length of the body is not among them: known-head.ts. */
  readonly get: (name: string) => string | undefined;
}

/** With one of these, the request is for somebody who knows all of HTTP. */
const foreignFields: readonly string[] = [
  "expect",
  "origin",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
];
/** Those that are read here, or by whoever answers; two of them could contradict each other. */
const singleFields: readonly string[] = [
  "authorization",
  "connection",
  "content-length",
  "content-type",
  "host",
];
const field = /^([!#$%&'*+.^_`|~0-9A-Za-z-]+):[\t ]*([\t -~]*?)[\t ]*$/;
const length = /^\d{1,9}$/;

/** `block` is every line with its end. Null: not for us. */
export function readHead(block: string): RequestHead | null {
  const fields = new Map<string, string>();
  const lines = block.split("\r\n");
  // Behind the last end of a line is nothing.
  if (lines.pop() !== "") return null;
  for (const line of lines) {
    const match = field.exec(line);
    if (match === null) return null;
    const name = match[1]!.toLowerCase();
    if (foreignFields.includes(name) || (fields.has(name) && singleFields.includes(name))) return null;
    fields.set(name, match[2]!);
  }
  const host = fields.get("host");
  const bytes = fields.get("content-length") ?? "0";
  const keepsAlive = (fields.get("connection") ?? "keep-alive").toLowerCase() === "keep-alive";
  if (host === undefined || !length.test(bytes) || !keepsAlive) return null;
  fields.delete("content-length");
  return { host, get: (name) => fields.get(name) };
}
