/** A mistake in forward-auth= fails the deploy, instead of closing or opening the site. */

import { test } from "tap";
import { servicesWorld, spec } from "../../../../support/services-world.ts";

const tool = (service, port, path = "/") =>
  spec("tool", "good", { routes: [{ host: "tool.test", port: 8000, forwardAuth: { service, port, path } }] });

test("a deploy checks the login service", async (t) => {
  const world = await servicesWorld(t, {
    h1: { offer: { features: ["overlay", "systemd"] } },
  });
  const login = spec("login", "good", { routes: [{ host: "login.test", port: 4180 }] });
  const deploy = (...specs) => world.call("deploy", specs, false, {});
  await t.rejects(deploy(tool("logn", 4180), login), /logn, which does not exist/);
  await t.rejects(deploy(tool("login", 80), login), /no route to port 80; write forward-auth=login:4180/);
  await t.rejects(deploy(tool("login", 80), spec("login", "good")), /give login a Route/);
  await t.rejects(deploy(tool("tool", 8000)), /would admit everyone/);
  await t.resolves(deploy(tool("login", 4180), login));
  await world.pass();
  await t.resolves(deploy(tool("login", 4180, "/check")), "the login service may be from an earlier deploy");
});
