/**
 * `node build/run.mjs TASK [ARGS]`: what every npm script starts with. Runs on whatever Node the machine has (npm needs
 * one anyway), installs the dependencies if they are missing or older than the lock file, and goes on with TASK.ts from build/
 * or test/runner/ under the pinned Node 24 from the dependencies. Plain JavaScript without dependencies, for that reason.
 */
import { execFileSync, spawn } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import process from "node:process";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../", import.meta.url));
const [task, ...args] = process.argv.slice(2);
/** The pinned Node is a Linux program, so this task uses the Node of the Mac. */
const usesOwnNode = process.platform === "darwin" && task === "install-client";
if (!usesOwnNode) await import("./linux-only.mjs");

/** npm writes node_modules/.package-lock.json last, so it is there only after a whole installation. */
function isInstalled() {
  const modified = (path) => statSync(root + path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return modified("node_modules/.package-lock.json") >= modified("package-lock.json");
}

/** Resolves to the exit code; a child that died of a signal counts as 128 + its number, as in a shell. */
function run(command, commandArgs, env = process.env) {
  return new Promise((resolve, reject) => {
    const child = spawn(command, commandArgs, { cwd: root, env, stdio: "inherit" });
    // Passed on, so that a signal for this process alone is enough; we leave after the child.
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => child.kill(signal));
    child.on("error", reject);
    child.on("exit", (code, signal) => resolve(code ?? (signal === "SIGINT" ? 130 : 143)));
  });
}

async function install() {
  console.log("Installing the dependencies (npm ci), once; this takes up to a minute ...");
  // None of them needs its install script: their native parts come prebuilt.
  const npmArgs = ["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"];
  // The options of an enclosing `npm install -g` or `npm pack --dry-run` arrive through the environment.
  npmArgs.push(
    "--global=false",
    "--location=project",
    "--dry-run=false",
    "--include=dev",
    "--include=optional",
  );
  const { npm_execpath: npm, npm_node_execpath: node } = process.env;
  const known = npm !== undefined && node !== undefined && existsSync(npm);
  const code = known ? await run(node, [npm, ...npmArgs]) : await run("npm", npmArgs);
  if (code !== 0) throw new Error(`npm ci failed with exit code ${code}`);
}

/** npm puts the pinned Node on the path, but the client runs on the user's. */
function assertNodeRunsClient() {
  const node = process.env.npm_node_execpath ?? process.execPath;
  const version = execFileSync(node, ["--version"], { encoding: "utf8" }).trim();
  if (version.localeCompare("v22.15", "en", { numeric: true }) < 0)
    throw new Error(`Node ${version} is too old for the client; install Node 22.15 or later`);
}

async function main() {
  const script = ["build", "test/runner"].map((folder) => `${root}${folder}/${task}.ts`).find(existsSync);
  if (script === undefined) throw new Error(`unknown task ${task}: see the scripts in package.json`);
  if (task === "install-client") assertNodeRunsClient();
  if (!isInstalled()) await install();
  if (usesOwnNode)
    return run(process.execPath, ["--no-warnings", "--import=./build/typescript-hook.mjs", script, ...args]);
  const node = `${root}node_modules/.bin/node`;
  if (!existsSync(node))
    throw new Error(`no pinned Node for ${process.arch}: only x64 and arm64 are supported`);
  const path = `${root}node_modules/.bin:${process.env.PATH ?? ""}`;
  // These two connect only to loopback, which Node would send to the proxy too.
  const direct = task === "demo" || task === "start" ? { NODE_USE_ENV_PROXY: "0" } : {};
  return run(node, [script, ...args], { ...process.env, PATH: path, ...direct });
}

main().then(
  (code) => process.exit(code),
  (error) => {
    console.error(`argosy: ${error.message}`);
    process.exit(1);
  },
);
