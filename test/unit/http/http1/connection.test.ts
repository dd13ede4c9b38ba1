/** The short way of HTTP/1.1: what it takes, and what it leaves to node's server. */
import { test } from "tap";
import { Http1Connection, type Http1Request } from "../../../../src/http/http1/connection.ts";

const options = { path: "/v2/keys", headBytesMax: 1024, bodyBytesMax: 100 };

/** What becomes of the pieces: requests, then `away` with the bytes that were given away. */
function read(...pieces: readonly string[]): string[] {
  const events: (string | Buffer)[] = [];
  const connection: Http1Connection = new Http1Connection(options, {
    takes: (target) => !target.includes("other"),
    request: ({ method, target, body }: Http1Request) => {
      events.push([method, target, body.toString()].join(" ").trim());
      connection.answered();
    },
    giveAway: (bytes) => events.push(bytes),
  });
  for (const piece of pieces) connection.receive(Buffer.from(piece, "latin1"));
  return events.map((event) => (typeof event === "string" ? event : `away ${event.toString("latin1")}`));
}

const get = "GET /v2/keys/a HTTP/1.1\r\nHost: h\r\n\r\n";
const put = "PUT /v2/keys/a?ttl=5 HTTP/1.1\r\nHost: h\r\ncontent-length: 7\r\n\r\nvalue=1";

test("requests in their usual form", async (t) => {
  t.same(read(get), ["GET /v2/keys/a"]);
  t.same(read(put), ["PUT /v2/keys/a?ttl=5 value=1"]);
  t.same(read("HEAD /v2/keys HTTP/1.1\r\nhost:h\r\nconnection: Keep-Alive\r\n\r\n"), ["HEAD /v2/keys"]);
  t.same(read(get + put + get), ["GET /v2/keys/a", "PUT /v2/keys/a?ttl=5 value=1", "GET /v2/keys/a"]);
});

test("however they arrive", async (t) => {
  for (let at = 1; at < put.length; at++)
    t.same(read(put.slice(0, at), put.slice(at) + get), ["PUT /v2/keys/a?ttl=5 value=1", "GET /v2/keys/a"]);
  t.same(read(...put), ["PUT /v2/keys/a?ttl=5 value=1"]);
});

test("what is given away, with all that follows", async (t) => {
  const head = (fields: string): string => `GET /v2/keys/a HTTP/1.1\r\n${fields}\r\n\r\n`;
  const foreign: Readonly<Record<string, string>> = {
    "another path": "GET /version HTTP/1.1\r\nHost: h\r\n\r\n",
    "a path that only begins alike": "GET /v2/keysmith HTTP/1.1\r\nHost: h\r\n\r\n",
    "another method": "PATCH /v2/keys/a HTTP/1.1\r\nHost: h\r\n\r\n",
    "another version": "GET /v2/keys/a HTTP/1.0\r\nHost: h\r\n\r\n",
    "two blanks": "GET  /v2/keys/a HTTP/1.1\r\nHost: h\r\n\r\n",
    "a whole URL": "GET http://h/v2/keys/a HTTP/1.1\r\nHost: h\r\n\r\n",
    "a fragment": "GET /v2/keys/a#b HTTP/1.1\r\nHost: h\r\n\r\n",
    "no host": head("Accept: */*"),
    "two hosts": head("Host: h\r\nHost: h"),
    "two lengths": head("Host: h\r\nContent-Length: 0\r\nContent-Length: 0"),
    "a list of lengths": head("Host: h\r\nContent-Length: 0, 0"),
    "a signed length": head("Host: h\r\nContent-Length: +0"),
    "a length in hex": head("Host: h\r\nContent-Length: 0x0"),
    "an empty length": head("Host: h\r\nContent-Length:"),
    "a length and chunks": head("Host: h\r\nContent-Length: 0\r\nTransfer-Encoding: chunked"),
    chunks: head("Host: h\r\nTransfer-Encoding: chunked"),
    "a blank before the colon": head("Host: h\r\nContent-Length : 3"),
    "a folded line": head("Host: h\r\nAccept: a\r\n b"),
    "a folded first line": head(" Host: h"),
    "a bare line feed": head("Host: h\nContent-Length: 3"),
    "a bare carriage return": head("Host: h\rContent-Length: 3"),
    "a zero byte": head("Host: h\0"),
    "a byte beyond ASCII": head("Host: h\xe9"),
    "an empty name": head("Host: h\r\n: x"),
    "an upgrade": head("Host: h\r\nConnection: upgrade\r\nUpgrade: h2c"),
    "an end": head("Host: h\r\nConnection: close"),
    "a page's origin": head("Host: h\r\nOrigin: http://x"),
    "an expectation": head("Host: h\r\nExpect: 100-continue"),
    "two passwords": head("Host: h\r\nAuthorization: a\r\nAuthorization: b"),
    "a long body": "PUT /v2/keys/a HTTP/1.1\r\nHost: h\r\nContent-Length: 101\r\n\r\n",
    "a long head": head(`Host: h\r\nAccept: ${"a".repeat(1100)}`),
    "what the sink does not take": "GET /v2/keys/other HTTP/1.1\r\nHost: h\r\n\r\n",
  };
  for (const [name, bytes] of Object.entries(foreign)) {
    t.same(read(get + bytes + get), ["GET /v2/keys/a", `away ${bytes}${get}`], name);
  }
  t.same(read("GET /ver"), ["away GET /ver"], "as soon as it is known");
  t.same(read("GE"), []);
});

test("letters that were not escaped are, whoever answers", async (t) => {
  t.same(read(get.replace("/a", "/a\xc3\xbc?b=\xff")), ["GET /v2/keys/a%c3%bc?b=%ff"]);
  t.same(read(get + put.replace("/a", "/\xc3\xbc") + get), [
    "GET /v2/keys/a",
    "PUT /v2/keys/%c3%bc?ttl=5 value=1",
    "GET /v2/keys/a",
  ]);
  const closing = (path: string): string =>
    `GET ${path} HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n\xc3\xbc`;
  t.same(read(closing("/v2/keys/\xc3\xbc")), [`away ${closing("/v2/keys/%c3%bc")}`]);
});

test("a head with bare line feeds is not waited for", async (t) => {
  const bare = get.replaceAll("\r", "");
  t.same(read(bare), [`away ${bare}`]);
});

test("one request at a time", async (t) => {
  const requests: string[] = [];
  const connection = new Http1Connection(options, {
    takes: () => true,
    request: ({ target }) => void requests.push(target),
    giveAway: () => t.fail("nothing is given away"),
  });
  connection.receive(Buffer.from(get + get));
  connection.receive(Buffer.from(get));
  t.same([requests.length, connection.isAnswering, connection.held], [1, true, 2 * get.length]);
  connection.answered();
  t.same([requests.length, connection.held], [2, get.length]);
});

test("the fields of the request before, with another length", async (t) => {
  const next = (length: string, body = ""): string => put.replace("7", length).replace("value=1", body);
  t.equal(read(put, next("10", "value=1234"))[1], "PUT /v2/keys/a?ttl=5 value=1234");
  for (const length of ["", "+7", "7,7", "7 7", "0000000007", "101"])
    t.equal(read(put, next(length))[1], `away ${next(length)}`, `"${length}"`);
  const long = put.replace("/a", `/${"a".repeat(1000)}`);
  t.equal(read(put, long)[1], `away ${long}`, "too long a head");
});
