/** The build of a Mac, as far as Linux can run it. The GitHub workflow runs it on macOS. */
import { execFileSync } from "node:child_process";
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import tap, { test } from "tap";
import { root } from "../../build/platform.ts";
import { seaBlob } from "../../build/sea-blob.ts";
import { must } from "../lab/command.ts";
import { BuiltAgent } from "../support/built-agent.ts";

tap.setTimeout(1_200_000);
const scratch = mkdtempSync(join(tmpdir(), "argosy-cross-"));
process.once("exit", () => rmSync(scratch, { recursive: true, force: true }));

test("the blob equals that of the pinned Node", async (t) => {
  const config = {
    ...JSON.parse(readFileSync(`${root}sea-config.json`, "utf8")),
    main: "build/linux-only.mjs",
    output: join(scratch, "blob"),
    useCodeCache: false,
    // Node writes several assets in no fixed order.
    assets: { name: "LICENSE" },
  };
  writeFileSync(join(scratch, "sea.json"), JSON.stringify(config));
  execFileSync(process.execPath, ["--experimental-sea-config", join(scratch, "sea.json")], {
    cwd: root,
    stdio: "pipe",
  });
  t.ok(seaBlob(config).equals(readFileSync(config.output)));
});

test("the sources suit a file system that ignores case, and the lock file has esbuild for macOS", async (t) => {
  const paths = globSync("{build,docs,examples,src,test}/**", { cwd: root });
  t.equal(new Set(paths.map((path) => path.toLowerCase())).size, paths.length);
  const { packages } = JSON.parse(readFileSync(`${root}package-lock.json`, "utf8"));
  for (const arch of ["x64", "arm64"]) t.ok(packages[`node_modules/@esbuild/darwin-${arch}`].integrity);
});

test("install-client builds a working executable with only Node, npm and POSIX utilities", async (t) => {
  const [clone, bin, prefix, asMac, executable] = ["my clone", "bin", "prefix", "darwin.cjs", "agent"].map(
    (name) => join(scratch, name),
  );
  for (const path of ["LICENSE", "build", "src", ...globSync("*.json", { cwd: root })])
    cpSync(root + path, join(clone, path), { recursive: true });
  symlinkSync(`${root}node_modules`, join(clone, "node_modules"));
  // A lock file that is newer than node_modules would start npm ci.
  await must(["touch", "-d", "2000-01-01", join(clone, "package-lock.json")]);
  mkdirSync(bin);
  symlinkSync(process.env.ARGOSY_CLIENT_NODE ?? process.execPath, join(bin, "node"));
  await must([
    "sh",
    "-c",
    'for name in npm sh cp mv rm mktemp; do ln -s "$(command -v $name)" "$0"; done',
    bin,
  ]);
  writeFileSync(asMac, 'Object.defineProperty(process, "platform", { value: "darwin" });');
  const esbuild = `ESBUILD_BINARY_PATH=${root}node_modules/@esbuild/linux-${process.arch}/bin/esbuild`;
  const env = [
    "env",
    "--unset=npm_node_execpath",
    `--chdir=${clone}`,
    `PATH=${bin}`,
    `NODE_OPTIONS=--require ${asMac}`,
    esbuild,
  ];
  await must([
    ...env,
    "node",
    "build/run.mjs",
    "install-client",
    `--arch=${process.arch}`,
    `--prefix=${prefix}`,
  ]);
  rmSync(clone, { recursive: true });

  const [compressed] = globSync(`${prefix}/lib/node_modules/argosy-client/agent-*-linux-${process.arch}.gz`);
  writeFileSync(executable, gunzipSync(readFileSync(compressed)), { mode: 0o755 });
  const agent = await BuiltAgent.create();
  t.teardown(() => agent.close());
  await agent.start({}, executable);
  t.match(await agent.shell(`agent put greeting hello && PATH=${bin} ${prefix}/bin/argosy get greeting`), {
    stdout: /hello/,
  });
});
