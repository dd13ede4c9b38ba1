/**
 * npm's `prepare` script. Builds dist/agent for `npm pack` and for installations from git or from a directory, and does
 * nothing for `npm ci` or `npm install` in a checkout. Plain JavaScript, because it runs on the machine's Node.
 */
import { spawnSync } from "node:child_process";
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from "node:fs";
import process from "node:process";
import { fileURLToPath } from "node:url";

const root = realpathSync(fileURLToPath(new URL("../", import.meta.url)));
const { env } = process;
const isGlobal = env.npm_config_global === "true" || env.npm_config_location === "global";
/** Set for the nested `npm install` that npm runs in its temporary clone of a git dependency. */
const isTemporaryClone = env._PACOTE_NO_PREPARE_ !== undefined;

/**
 * The nested `npm install` inherits --global, so it replaces the installation directory with a link to the temporary
 * clone. The outer npm would then unpack the package into the clone and delete it, leaving a dangling link.
 */
function restoreInstallationDirectory() {
  const path = `${env.npm_config_global_prefix}/lib/node_modules/${env.npm_package_name}`;
  if (!existsSync(path) || !lstatSync(path).isSymbolicLink() || realpathSync(path) !== root) return;
  unlinkSync(path);
  mkdirSync(path);
}

if (isGlobal || isTemporaryClone || env.npm_command === "pack") {
  // Progress goes to standard error: scripts read the tarball's name from the standard output of `npm pack`.
  const build = spawnSync(process.execPath, [`${root}/build/run.mjs`, "up-to-date"], {
    stdio: ["ignore", 2, 2],
  });
  if (isGlobal && isTemporaryClone) restoreInstallationDirectory();
  process.exitCode = build.status ?? 1;
}
