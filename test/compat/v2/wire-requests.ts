/** Requests that no HTTP library writes so, but curl, old clients and people with a terminal do. Each connection is one exchange. */

const get = "GET /v2/keys/wire HTTP/1.1\r\nHost: h\r\n\r\n";
const end = "GET /v2/keys/wire HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n";

function put(value: string, { path = "/v2/keys/wire", fields = "" } = {}): string {
  const form = `value=${value}`;
  const type = "Content-Type: application/x-www-form-urlencoded";
  const length = fields.includes("Transfer-Encoding") ? "" : `Content-Length: ${form.length}\r\n`;
  const body = length === "" ? `${form.length.toString(16)}\r\n${form}\r\n0\r\n\r\n` : form;
  return `PUT ${path} HTTP/1.1\r\nHost: h\r\n${type}\r\n${fields}${length}\r\n${body}`;
}

const long = "v".repeat(100_000);
/** etcd sends long answers in chunks, and we with a length. */
const brief = "/v2/keys/wire?noValueOnSuccess=true";
const chunked = { fields: "Transfer-Encoding: chunked\r\n" };

export const wireRequests: Readonly<Record<string, string>> = {
  "several at once": put("1") + get + put("2") + get + end,
  "several at once, the first in chunks": put("3", chunked) + get + put("4") + get + end,
  "an expectation": put("5", { fields: "Expect: 100-continue\r\n" }) + end,
  "letters that are not escaped": put("6", { path: "/v2/keys/wire-\u00fc?x=\u00fc" }) + end,
  "such letters, and chunks": put("7", { path: "/v2/keys/wire-\u00fc", ...chunked }) + end,
  "a whole URL": put("8", { path: "http://h/v2/keys/wire" }) + end,
  "a long value to compare with, in the query as Go's client sends it":
    put(long, { path: brief }) + put("9", { path: `${brief}&prevValue=${long}` }) + end,
  "HTTP/1.0": "GET /v2/keys/wire HTTP/1.0\r\n\r\n",
  "HTTP/1.0, kept alive": `GET /v2/keys/wire HTTP/1.0\r\nConnection: keep-alive\r\n\r\n${end}`,
};
