/** A route that only unsupported clients use tells them to upgrade. */
import fastify from "fastify";
import { test } from "tap";
import { unknownRoutes } from "../../../../src/host/routes/serve-routes.ts";

test("a removed route responds with 410, and any other unknown one with 404", async (t) => {
  const app = fastify();
  t.teardown(() => app.close());
  await app.register(unknownRoutes);
  for (const verb of ["stop", "start"]) {
    const response = await app.inject({
      method: "POST",
      url: `/argosy/v1/projects/shop/${verb}`,
      payload: {},
    });
    t.equal(response.statusCode, 410);
    t.match(response.json().error, { code: "agent-api.client-too-old", message: /upgrade the client/ });
  }
  t.equal((await app.inject({ method: "POST", url: "/argosy/v1/projects/shop/pause" })).statusCode, 404);
});
