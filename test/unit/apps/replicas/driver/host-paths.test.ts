import { test } from "tap";
import { isDispensable } from "../../../../../src/apps/replicas/driver/core/host-paths.ts";

test("a container runs without a missing host path only if that holds neither data nor configuration", async (t) => {
  for (const [source, create, expected] of [
    ["/etc/timezone", undefined, true],
    ["/var/run/docker.sock", true, true],
    ["/var/run/docker.sock", undefined, false],
    ["/dev/dri", true, true],
    ["/dev/shm/cache", true, false],
    ["/etc/app.conf", true, false],
    ["/srv/data", true, false],
  ])
    t.equal(isDispensable({ source, target: "/a", readOnly: true, create }), expected, source);
});
