import fastify from "fastify";
import { test } from "tap";
import { replyWithError } from "../../../../src/host/routes/argosy-errors.ts";

test("a body that cannot be read gets the documented error", async (t) => {
  const app = fastify({ bodyLimit: 10 });
  app.setErrorHandler((error, _request, reply) => replyWithError(reply, error));
  app.post("/", () => ({}));
  for (const [type, payload, status] of [
    ["application/json", "{", 400],
    ["application/json", " ".repeat(11), 413],
    ["application/x-www-form-urlencoded", "{}", 415],
  ] as const) {
    const response = await app.inject({
      method: "POST",
      url: "/",
      headers: { "content-type": type },
      payload,
    });
    t.same([response.statusCode, response.json().error.code], [status, "agent-api.invalid-request"]);
  }
});
