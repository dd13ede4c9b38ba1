/** Which of a host's own images a replica runs. podman is a fake whose images are directories. */
import { utimesSync } from "node:fs";
import { test } from "tap";
import { LocalBuilds } from "../../../../../src/apps/replicas/driver/host/builds.ts";
import { localImage } from "../../../../../src/apps/replicas/driver/host/images.ts";

test("a name means the version's build, and never another registry's image", async (t) => {
  const [first, copy, rebuilt] = [..."abc"].map((letter) => letter.repeat(64));
  const files = (app: string) => ({ bin: { app, link: t.fixture("symlink", "app") } });
  const root = t.testdir({ [first]: files("1"), [copy]: files("1"), [rebuilt]: files("2") });
  utimesSync(`${root}/${copy}/bin/app`, 1, 1);
  const tags = { "localhost/app": first, "registry.test/stranger/redis": first };
  const run = async (_program: string, [, verb, , name]: string[]) => {
    const Id =
      name.length === 64 ? name : Object.entries(tags).find(([tag]) => `/${tag}`.endsWith(`/${name}`))?.[1];
    return {
      status: Id ? 0 : 1,
      output: verb === "mount" ? `${root}/${Id}` : JSON.stringify([{ Id, Size: 1 }]),
    };
  };
  const find = (image: string, build?: object) =>
    localImage({ image, build, mayPull: false }, { commands: { run } }, () => {});
  t.equal(await find("app"), "localhost/app");
  t.match(await find("redis"), { problem: /not found/ });
  t.match(await find("stranger/redis"), { problem: /not found/ });

  const { digest } = await new LocalBuilds({ run }).find("app");
  tags["localhost/app"] = copy;
  t.equal(await find("app", { digest, id: null }), copy, "another import of the same files");
  tags["localhost/app"] = rebuilt;
  t.equal(await find("app", { digest, id: first }), first, "the tag has moved");
  t.match(await find("app", { digest, id: null }), { problem: /differs from this version's build/ });
});
