/**
 * The short way of HTTP/1.1 beside node's own server: what it takes, node would have read alike, byte for byte, and the rest
 * is given away whole. So nobody can hide a request in another by way of the two.
 */
import { createServer } from "node:http";
import { Duplex } from "node:stream";
import { test } from "tap";
import { Http1Connection } from "../../src/http/http1/connection.ts";
import type { SeededRandom } from "../support/random.ts";
import { corpus, fuzz, mutated } from "./support.ts";

/** Takes what the server says, and gives it nothing but what is pushed. */
class Wire extends Duplex {
  override _read(): void {}
  override _write(_chunk: unknown, _encoding: unknown, done: () => void): void {
    done();
  }
}

async function byNode(bytes: Buffer): Promise<string[]> {
  const requests: string[] = [];
  const server = createServer((request, response) => {
    const number = requests.push(`${request.method} ${request.url}`) - 1;
    let body = "";
    request.setEncoding("latin1").on("data", (text: string) => {
      body += text;
    });
    request.on("end", () => {
      requests[number] += ` ${body}`;
      response.end();
    });
  });
  const wire = new Wire();
  server.emit("connection", wire);
  wire.push(bytes);
  for (let turn = 0; turn < 8; turn++) await new Promise((resolve) => setImmediate(resolve));
  wire.destroy();
  return requests;
}

function byUs(random: SeededRandom, bytes: Buffer): { requests: string[]; rest: Buffer } {
  const requests: string[] = [];
  let given: Buffer | null = null;
  const connection: Http1Connection = new Http1Connection(
    { path: "/v2/keys", headBytesMax: 512, bodyBytesMax: 64 },
    {
      takes: () => true,
      request: ({ method, target, body }) => {
        requests.push(`${method} ${target} ${body.toString("latin1")}`);
        connection.answered();
      },
      giveAway: (left) => {
        if (given !== null) throw new Error("given away twice");
        given = Buffer.from(left);
      },
    },
  );
  let at = 0;
  while (at < bytes.length && given === null) {
    const end = random.chance(0.5) ? bytes.length : Math.min(bytes.length, at + 1 + random.below(60));
    connection.receive(bytes.subarray(at, end));
    at = end;
  }
  return { requests, rest: Buffer.concat([given ?? Buffer.alloc(0), bytes.subarray(at)]) };
}

const fields = [
  ...["Accept: */*", "Content-Length: 3", "content-length: 0", "Content-Length: 3, 3", "Content-Length : 3"],
  ...[
    "Transfer-Encoding: chunked",
    "transfer-encoding: identity",
    "Connection: close",
    "Connection: keep-alive",
  ],
  ...["X-A: \tb ", " folded", "X:\x0b", "Host: other", "Expect: 100-continue"],
];

function requestText(random: SeededRandom): string {
  const line = `${random.pick(["GET", "PUT", "POST", "DELETE", "HEAD"])} /v2/keys/${random.pick(["a", "b?c=d", "%20"])} HTTP/1.1`;
  const some = Array.from({ length: random.below(3) }, () => random.pick(fields));
  const body = random.pick(["", "", "abc"]);
  const length = body === "" ? [] : [`Content-Length: ${body.length}`];
  const end = random.chance(0.95) ? "\r\n" : "\n";
  return [line, "Host: h", ...length, ...some, "", ""].join(end) + body;
}

test("whatever is taken, node would have read alike", async (t) => {
  let taken = 0;
  const check = async (random: SeededRandom, bytes: Buffer): Promise<void> => {
    // Escaped by us, and refused by node.
    if (/^[A-Z]+ [^\r\n]*[\x80-\xff]/m.test(bytes.toString("latin1"))) return;
    const { requests } = byUs(random, bytes);
    taken += requests.length;
    const all = await byNode(bytes);
    // node reads on, and forgets the body of a request when the next one is malformed.
    const same = requests.every((request, i) => request === all[i] || request.startsWith(`${all[i]} `));
    if (!same) throw new Error(`${JSON.stringify(bytes.toString("latin1"))}: ${requests} but node ${all}`);
  };
  const cases = await fuzz(600, async (random) => {
    const whole = Buffer.from(
      Array.from({ length: 1 + random.below(3) }, () => requestText(random)).join(""),
      "latin1",
    );
    await check(random, random.chance(0.5) ? whole : mutated(random, whole));
  });
  for (const { bytes } of corpus("http1")) await fuzz(1, (random) => check(random, bytes));
  t.ok(taken > cases / 10, `${taken} requests of ${cases} connections were taken`);
});
