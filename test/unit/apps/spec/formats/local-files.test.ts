/** What a mount of a relative path becomes. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { chmodSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { test } from "tap";
import { fileLimits, isArchive } from "../../../../../src/apps/spec/model/application.ts";
import { compose, read } from "./files.ts";

const numbered = (count: number, content: () => string | Buffer) =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [`x/${n}`, content()]));

test("configuration is stored, and data becomes a volume", async (t) => {
  const large = randomBytes(fileLimits.storedBytes + 1);
  const nine = numbered(9, () => randomBytes(1_000_000));
  for (const [mounts, files, expected] of [
    ["./a.conf:/a", { "a.conf": "" }, /^stored/],
    ["./site:/srv", { "site/index": "" }, /^stored/],
    ["./data:/data:ro", { "data/a": "" }, /^stored/],
    ["./db:/docker-entrypoint-initdb.d", { "db/a.sql": "" }, /^stored/],
    ["./x:/etc/x:ro", { "x/.keep": "" }, /^stored/],
    ["./x/y:/a", {}, /^empty dir-x.y$/],
    ["./data:/a", { "data/.gitkeep": "" }, /^empty dir-data$/],
    ["./data:/a", { "data/a": "" }, /^import dir-data$/],
    ["./x:/var/lib/x", { "x/a": "" }, /^import/],
    ["./x:/etc/letsencrypt", { "x/a": "" }, /^import/],
    ["./x:/a", { "x/y/a.sqlite": "" }, /^import/],
    ["./x:/a:ro, ./x:/data", { "x/a": "" }, /^import/],
    ["./x:/a:ro", { "x/a": large }, /^import/],
    ["./x:/a:ro", numbered(fileLimits.entries, () => ""), /^import/],
    ["./x:/a", { x: large }, /exceed the limit of 1 MiB/],
    ["./x:/a", { x: Buffer.alloc(fileLimits.bytes + 1) }, /within the limit/],
    [
      Object.keys(nine)
        .map((name) => `./${name}:/${name}`)
        .join(),
      nine,
      /this deploy exceed 8 MiB/,
    ],
    ["./a.conf:/a", {}, /a.conf does not exist/],
    ["./a.db:/a", { "a.db": "" }, /single file with data/],
    ["./x:/a:noexec", { x: "" }, /cannot be mounted with noexec/],
    ["./x/y:/a, ./x.y:/b", {}, /name of another volume/],
  ]) {
    const {
      specs: [spec] = [],
      application,
      said,
    } = await read(t, { ...compose(`volumes: [${mounts}]`), ...files });
    const kind = spec?.files ? "stored" : application?.expectedData.length ? "import" : "empty";
    t.match(spec ? `${kind} ${spec.volumes[0]?.source}` : said, expected, mounts);
  }
});

test("a replica may change configuration, and a volume starts with shipped files", async (t) => {
  for (const [mount, files, kind] of [
    ["./a.conf:/a", { "a.conf": "a" }, "writable"],
    ["./a.conf:/a:ro", { "a.conf": "a" }, "read-only"],
    ["./a.conf:/a", { "a.conf": "" }, "read-only"],
    ["./data.json:/a", { "data.json": "{}" }, "read-only"],
    ["./x:/etc/x", { "x/a": "a" }, "writable"],
    ["./conf:/app/x", { "conf/a": "a" }, "writable"],
    ["./site:/srv", { "site/a": "a" }, "read-only"],
    ["./x:/config", { "x/a.yml": "a", "x/logs/.gitkeep": "" }, "seed"],
    ["./x:/config", { "x/a.yml": "a", "x/a.db": "" }, "import"],
    ["./x:/config", { "x/a.yml": "a", "x/users.json": "" }, "import"],
  ]) {
    const { specs } = await read(t, { ...compose(`volumes: [${mount}]`), ...files });
    t.equal(specs[0].files ? (specs[0].files[0].kind ?? "read-only") : "import", kind, mount);
  }
});

test("any file is a seed while it is as git has it", async (t) => {
  for (const [written, kinds] of [
    ["other", ["seed", "seed"]],
    ["data/logo.png", [undefined, undefined]],
    ["data/upload.png", [undefined, undefined]],
  ]) {
    const files = { ...compose(["volumes: [./data:/data]", "volumes_from: [a]"]), "data/logo.png": "a" };
    const { specs } = await read(t, files, (cwd) => {
      execFileSync("git", ["init", "--quiet"], { cwd });
      execFileSync("git", ["add", "."], { cwd });
      writeFileSync(join(cwd, written), "by the program");
    });
    t.same(
      specs.map(({ files }) => files?.[0].kind),
      kinds,
      written,
    );
    t.same(
      specs.map(({ volumes }) => volumes[0].source),
      ["dir-data", "dir-data"],
    );
  }
});

test("an archive keeps links and private modes, and gets the mount points below it", async (t) => {
  const files = {
    ...compose("volumes: [./link:/a, v:/a/sub]"),
    "x/key": "k",
    "x/run": "",
    "x/.git/HEAD": "",
    outside: "secret",
  };
  const { application } = await read(t, files, (directory) => {
    symlinkSync("x", join(directory, "link"));
    symlinkSync("../outside", join(directory, "x/out"));
    chmodSync(join(directory, "x/key"), 0o600);
    chmodSync(join(directory, "x/run"), 0o775);
  });
  const entries = JSON.parse(`${gunzipSync(Buffer.from(application.contents[0], "base64"))}`);
  t.ok(isArchive(entries));
  t.strictSame(
    entries
      .slice(1)
      .map(({ path, type, mode, data }) => `${path} ${type} ${mode.toString(8)} ${data}`.trim()),
    ["key file 600 aw==", "out link 755 ../outside", "run file 755", "sub directory 755"],
  );
});

test("a broken link does not become an empty volume", async (t) => {
  for (const [target, error] of [
    ["data", /cannot read .\/data \(ELOOP\)/],
    ["unmounted", /link to a missing path/],
  ])
    t.match(
      (
        await read(t, compose("volumes: [./data:/a]"), (directory) =>
          symlinkSync(target, join(directory, "data")),
        )
      ).said,
      error,
    );
});

test("a file written on Windows", async (t) => {
  const files = (source: string) => ({
    "compose.yaml": `services:\r\n  web:\r\n    image: a\r\n    volumes: ['${source}:/x:ro']\r\n`,
    "x/run.sh": "#!/bin/sh\r\n",
  });
  t.match(JSON.stringify(await read(t, files(".\\x"))), "x/run.sh has Windows line ends");
  t.match(JSON.stringify(await read(t, files("C:\\x"))), "is a Windows path");
});
