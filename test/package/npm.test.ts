/** `npm install -g` of the packed tarball and of a git clone, with the machine's own Node and npm. */
import { cpSync, existsSync, mkdtempSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import tap, { test } from "tap";
import { root } from "../../build/platform.ts";
import { must } from "../lab/command.ts";
import { skipReason } from "../lab/hosts.ts";
import { BuiltAgent, base64, notBuilt } from "../support/built-agent.ts";
import { onlyInLongRuns } from "../support/repetitions.ts";
import { removeTestTools } from "../support/test-tools.ts";

tap.setTimeout(1_200_000);
const skip = notBuilt || ((await skipReason()) ?? false);
const scratch = mkdtempSync(join(tmpdir(), "argosy-npm-"));
process.once("exit", () => rmSync(scratch, { recursive: true, force: true }));

/** Removes the pinned Node and the settings of the enclosing `npm test` from the environment. */
const asUser = [
  "env",
  ...Object.keys(process.env)
    .filter((name) => /^npm_(?!config_(cache|registry|userconfig)$)/.test(name))
    .map((name) => `--unset=${name}`),
  `PATH=${process.env.PATH.split(":")
    .filter((path) => !path.includes("node_modules"))
    .join(":")}`,
  `NODE_OPTIONS=--require ${JSON.stringify(join(import.meta.dirname, "no-compression.cjs"))}`,
];
const inDirectory = (directory: string, ...words: string[]) =>
  must(["env", `--chdir=${directory}`, ...asUser, ...words]);

/** Installs into a scratch prefix, from npm's cache and without a network. Returns the path of the command. */
async function installGlobally(name: string, spec: string): Promise<string> {
  const prefix = join(scratch, name);
  rmSync(prefix, { recursive: true, force: true });
  const install = ["npm", "install", "-g", "--offline", "--allow-git=all", `--prefix=${prefix}`, spec];
  await inDirectory(scratch, "unshare", "--net", "--mount", ...install);
  return join(prefix, "bin/agent");
}

async function assertWorks(t, command: string): Promise<void> {
  t.match(realpathSync(command), /\/lib\/node_modules\/argosy\/dist\/agent$/);
  t.equal(readFileSync(command).toString("latin1", 0, 4), "\x7fELF", "the executable itself, not a wrapper");
  t.notOk(existsSync(join(realpathSync(command), "../../node_modules")), "no dependencies are installed");
  const agent = await BuiltAgent.create();
  t.teardown(() => agent.close());
  await agent.start({}, command);
  t.match(await agent.shell("agent put greeting hello"), { code: 0 });
  t.match(await agent.v3("kv/range", { key: base64("greeting") }), { kvs: [{ value: base64("hello") }] });
}

test("the packed tarball", { skip }, async (t) => {
  const name = (await inDirectory(root, "npm", "pack", "--silent", `--pack-destination=${scratch}`)).trim();
  t.match(name, /^argosy-\S+\.tgz$/, "npm pack prints only the file name");
  await assertWorks(t, await installGlobally("from-tarball", join(scratch, name)));
});

test("a git clone", { skip: skip || onlyInLongRuns }, async (t) => {
  // A new repository, so that uncommitted changes are tested too.
  const clone = join(scratch, "clone");
  for (const path of [
    "LICENSE",
    "build",
    "src",
    "package.json",
    "package-lock.json",
    "sea-config.json",
    "tsconfig.json",
    ".gitignore",
  ])
    cpSync(root + path, join(clone, path), { recursive: true });
  const commit = "git -c user.name=test -c user.email=test@localhost commit -qm test";
  await inDirectory(clone, "sh", "-c", `${removeTestTools} && git init -q && git add . && ${commit}`);

  t.match(
    await inDirectory(clone, "sh", "-c", "npm ci --dry-run --prefer-offline 2>&1"),
    "build/prepare.mjs",
  );
  t.notOk(existsSync(join(clone, "dist")), "the prepare script of npm ci builds nothing");

  const install = () => installGlobally("from-git", `git+file://${clone}`);
  const command = await install().catch(async (error) => {
    // This checkout's node_modules may not have come through this machine's cache.
    if (!error.message.includes("ENOTCACHED")) throw error;
    await inDirectory(clone, "npm", "ci", "--prefer-offline");
    return install();
  });
  rmSync(clone, { recursive: true });
  await assertWorks(t, command);
});
