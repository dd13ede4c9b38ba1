import { test } from "tap";
import { parseLimitedJson } from "../../../src/base/json.ts";
import { clientHttp } from "../../../src/store/api/client-http.ts";

const nested = (depth) => "[".repeat(depth) + "]".repeat(depth);

test("nesting and elements are limited, and strings do not count", async (t) => {
  for (const text of [nested(128), JSON.stringify(["\\", `"${nested(200)}`, ",".repeat(1e6)])])
    t.equal(JSON.stringify(parseLimitedJson(text)), text);
  for (const text of [nested(129), `["\\\\",${nested(128)}]`, '{"a":'.repeat(129)])
    t.throws(() => parseLimitedJson(text), /nested more than 128/);
  t.throws(() => parseLimitedJson(`[${"{},".repeat(300_000)}0]`), /more than 600000/);
  t.throws(() => parseLimitedJson('"open'), SyntaxError);
});

test("the client port applies the limits to request bodies", async (t) => {
  const app = clientHttp().post("/", async ({ body }) => body);
  const post = (payload) =>
    app.inject({ method: "POST", url: "/", headers: { "content-type": "application/json" }, payload });
  t.match(await post("[1]"), { statusCode: 200, body: "[1]" });
  t.match(await post(nested(1000)), { statusCode: 400, body: /nested more than/ });
  t.match(await post('{"__proto__":{}}'), { statusCode: 400 });
});
