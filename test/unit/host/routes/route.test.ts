/** What follows from one declaration. */
import fastify from "fastify";
import { test } from "tap";
import { routeGroups } from "../../../../src/agent/routes.ts";
import { AgentApiError } from "../../../../src/host/routes/argosy-errors.ts";
import { operators, viewers } from "../../../../src/host/routes/core/access.ts";
import { requestOf } from "../../../../src/host/routes/core/request.ts";
import { accessTable, routesWith } from "../../../../src/host/routes/route.ts";
import { pageOf } from "../../../../src/host/routes/schema/pages.ts";
import { integer, object, text } from "../../../../src/host/routes/schema/schema.ts";
import { serveRoutes } from "../../../../src/host/routes/serve-routes.ts";
import { openApiDocument, sectionsOf } from "../../../../src/store/api/openapi/document.ts";

const route = routesWith();
const disk = object({ name: text("data"), bytes: integer(1) });
const group = {
  tag: "Agent",
  routes: [
    route("GET /disks", {
      summary: "List disks",
      roles: viewers,
      ...pageOf("disks", disk, ({ name }) => name),
      handle: (_request, { disks }) => ({ disks }),
    }),
    route("PUT /disks/:name", {
      summary: "Resize a disk",
      roles: operators,
      body: object({ bytes: integer(1) }),
      response: disk,
      handle({ params, body }) {
        if (body.bytes === 0) throw new AgentApiError("too small", { code: "agent-api.invalid-request" });
        return { name: params.name, bytes: body.bytes };
      },
    }),
  ],
};

test("a declared route is served, validated and paginated", async (t) => {
  const app = fastify();
  t.teardown(() => app.close());
  await app.register(serveRoutes(group, { disks: [{ name: "b" }, { name: "a" }] }));
  const call = async (key, input) => {
    const { method, path, body } = requestOf(key, input);
    const headers = body === undefined ? {} : { "content-type": "application/json" };
    const response = await app.inject({ method, url: path, payload: body, headers });
    return [response.statusCode, response.json()];
  };
  const params = { name: "a/b?c d" };
  t.strictSame(await call("PUT /disks/:name", { params, body: { bytes: 2 } }), [
    200,
    { ...params, bytes: 2 },
  ]);
  for (const body of [undefined, null, {}, { bytes: "2" }])
    t.match(await call("PUT /disks/:name", { params, body }), [
      400,
      { error: { message: /"bytes" is missing or/ } },
    ]);
  t.match(await call("PUT /disks/:name", { params, body: { bytes: 0 } }), [
    400,
    { error: { message: "too small" } },
  ]);
  t.match(await call("GET /disks", { query: { limit: 1, cursor: undefined } }), [
    200,
    { disks: [{ name: "a" }], nextCursor: String },
  ]);
});

test("its access and its documentation follow the method", async (t) => {
  const accessOf = accessTable([group]);
  t.equal(accessOf("HEAD", "/disks").roles, viewers);
  t.equal(accessOf("PUT", "/disks/:name").roles, operators);
  t.equal(accessOf("DELETE", "/disks/:name"), undefined);
  const { paths } = JSON.parse(openApiDocument(sectionsOf([group]), { version: "1", routes: [] }));
  t.strictSame(paths["/disks/{name}"].put["x-roles"], ["admin", "operator"]);
});

test("no route is declared twice", async (t) => {
  const keys = routeGroups.flatMap(({ routes }) => routes.map(({ key }) => key));
  t.ok(keys.length > 80);
  t.strictSame(
    keys.filter((key, at) => keys.indexOf(key) !== at),
    [],
  );
});
