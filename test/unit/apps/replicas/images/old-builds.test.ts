import { test } from "tap";
import { oldBuilds } from "../../../../../src/apps/replicas/images/core/old-builds.ts";

const built = ["localhost/shop:latest", "localhost/argosy-build:1"];
const step = [`docker.io/library/${"a".repeat(64)}-tmp:latest`];
const image = (id, parent, formerNames = step, names = []) => ({ id, parent, formerNames, names });

test("old builds go with their own steps, and the cache and foreign images stay", async (t) => {
  const images = [
    image("old base", undefined, ["docker.io/library/node:22"]),
    image("on old base", "old base", built),
    image("base", undefined, ["docker.io/library/node:22"], ["docker.io/library/node:22"]),
    image("install", "base"),
    image("old copy", "install"),
    image("old", "old copy", built),
    image("latest", "install", built, ["localhost/shop:latest"]),
    image("deployed", "install", built),
    image("stage", "base"),
    image("foreign", "base", ["localhost/mine:latest"]),
    image("extended", "base", built),
    image("extension", "extended", ["localhost/other:1"], ["localhost/other:1"]),
  ];
  t.same(oldBuilds(images, new Set(["deployed"])), ["on old base", "old", "old copy"]);
});
