import fastify from "fastify";
import { test } from "tap";
import { serveRoutes } from "../../../../src/host/routes/serve-routes.ts";
import { machineRoutes } from "../../../../src/units/api/routes.ts";
import type { HostsService } from "../../../../src/units/core/service.ts";

const open = async (hosts: Partial<HostsService>) => {
  const app = fastify();
  await app.register(serveRoutes(machineRoutes, { hosts: hosts as HostsService }));
  return async (method: "POST" | "DELETE", path: string): Promise<[number, unknown]> => {
    const answer = await app.inject({ method, url: `/argosy/v1/${path}` });
    return [answer.statusCode, answer.json()];
  };
};

test("who waits for a host to leave hears when it has", async (t) => {
  const leaving = Promise.withResolvers<void>();
  const ask = await open({ leave: () => leaving.promise });
  const [first, second] = [ask("POST", "leave"), ask("POST", "leave")];
  leaving.resolve();
  t.strictSame(await Promise.all([first, second]), [
    [200, { left: true }],
    [200, { left: true }],
  ]);
});

test("only a machine that is gone can be forgotten", async (t) => {
  const ask = await open({ forgetMachine: async (id) => (id === "m1" ? 3 : null) });
  t.strictSame(await ask("DELETE", "machines/m1"), [200, { units: 3 }]);
  const [status, body] = await ask("DELETE", "machines/m2");
  t.equal(status, 409);
  t.match(body, { error: { message: /machine m2 is not gone/ } });
});
