/** Which redirects the probe of a route follows. */
import { test } from "tap";
import { probeRequest, redirected } from "../../../../../src/apps/traffic/ingress/core/probes.ts";

test("only those to another page of the same route", async (t) => {
  const target = { address: "10.0.0.1", port: 80 };
  const root = probeRequest({ host: "shop.test", path: "/", port: 80 }, target);
  const stripped = probeRequest({ host: "shop.test", path: "/app", port: 80, stripPrefix: true }, target);
  for (const [probe, status, location, path] of [
    [root, 302, "/login?next=/", "/login?next=/"],
    [root, 308, "https://shop.test/en/", "/en/"],
    [root, 302, "login", "/login"],
    [root, 301, "https://shop.test/", undefined],
    [root, 302, "https://login.test/a", undefined],
    [root, 302, "http://[", undefined],
    [root, 304, undefined, undefined],
    [root, 201, "/new", undefined],
    [stripped, 302, "/app/login", "/login"],
    [stripped, 302, "/other", undefined],
  ])
    t.equal(redirected(probe, status, location)?.path, path, `${status} ${location}`);
});
