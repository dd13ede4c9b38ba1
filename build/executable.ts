/**
 * Makes dist/agent: src/ as scripts -> a blob with V8's code cache and the native addons -> injected into a stripped
 * copy of the pinned Node runtime. `npm run build -- --arch arm64` makes dist/agent-arm64 (without a code cache, which
 * only the target's own V8 can write).
 */
import { execFile } from "node:child_process";
import { copyFile, mkdir, readFile, rename, rm, stat, writeFile } from "node:fs/promises";
import { relative } from "node:path";
import process from "node:process";
import { promisify } from "node:util";
import { bundle } from "./bundle.ts";
import { installEntryPoint } from "./entry-point.ts";
import { installForeignModules } from "./foreign-modules.ts";
import { bundledPackages, licensesName, licensesText } from "./licenses.ts";
import { type Arch, isNative, type Platform, platform, root } from "./platform.ts";
import { seaBlob } from "./sea-blob.ts";
import { type Report, sourceCommit, sourceDigest, writeStamp } from "./sources.ts";

const run = promisify(execFile);

/** The mark in Node's binary that postject flips; fixed by Node's documentation. */
const fuse = "NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2";

/** It makes a code cache reproducible. V8 accepts the cache under any seed. */
const seed = "--random-seed=1";

export interface ExecutableOptions {
  readonly arch: Arch;
  readonly entry: string;
  /** Path of the result, relative to the repository. */
  readonly output: string;
}

/** Builds and puts the result in place with a rename, so that a running agent keeps its own file. Returns its size. */
export async function buildExecutable(options: ExecutableOptions, report: Report): Promise<number> {
  const parts = platform(options.arch);
  const work = `${root}dist/build`;
  const name = options.output.split("/").at(-1);
  await mkdir(work, { recursive: true });
  if (!isNative(options.arch)) await installForeignModules(options.arch, report);
  const commit = await sourceCommit();
  if (commit === null)
    report("cannot get the commit from git; set ARGOSY_COMMIT to show it in agent version");
  const digest = await sourceDigest(commit);

  const config = JSON.parse(await readFile(`${root}sea-config.json`, "utf8"));
  // Relative paths, since they end up in the blob: the same input gives the same output in any directory.
  config.main = `dist/build/${name}.cjs`;
  config.output = `dist/build/${name}.blob`;
  if (!isNative(options.arch)) config.useCodeCache = false;

  const { version } = JSON.parse(await readFile(`${root}package.json`, "utf8"));
  const source = await bundle({
    entry: options.entry,
    outfile: `${root}${config.main}`,
    arch: options.arch,
    version,
    commit,
  });
  report(`bundled ${source.inputs.length} files, ${kilobytes(source.bytes)}`);
  const addons = Object.entries(parts.addons).map(([addon, path]) => [`${addon}.node`, path] as const);
  const assets = [...addons, ...Object.entries(source.assets)];
  const program = `${work}/${name}.program`;
  const packing = [
    `${root}build/pack-chunks.ts`,
    source.chunks,
    program,
    ...(config.useCodeCache ? [] : ["--no-cache"]),
  ];
  const hook = process.platform === "linux" ? [] : ["--import", import.meta.resolve("./typescript-hook.mjs")];
  await run(process.execPath, [seed, ...hook, ...packing], config.useCodeCache ? { env: {} } : {});
  assets.push(["program", program], ["program.json", `${program}.json`]);
  // Inside the executable too, because it is copied from host to host as a single file.
  await writeFile(`${root}dist/${licensesName}`, licensesText(bundledPackages(options.arch)));
  assets.push([licensesName, `${root}dist/${licensesName}`]);
  config.assets = Object.fromEntries(assets.map(([asset, path]) => [asset, relative(root, path)]));

  const blob = `${root}${config.output}`;
  if (isNative(options.arch)) {
    await writeFile(`${work}/${name}.sea.json`, JSON.stringify(config, null, 2));
    await run(process.execPath, [seed, "--experimental-sea-config", `${work}/${name}.sea.json`], {
      cwd: root,
    });
  } else await writeFile(blob, seaBlob(config));
  report(`prepared the blob, ${kilobytes((await stat(blob)).size)}`);

  // Its own for each build: two at once must not write into one file.
  const next = `${work}/${name}.${process.pid}.next`;
  if (process.platform === "linux") await copyStripped(parts, next, report);
  else await copyFile(parts.runtime, next);
  // As a program of its own: the library writes LIEF's harmless warnings straight to our standard error.
  await run(`${root}node_modules/.bin/postject`, [next, "NODE_SEA_BLOB", blob, "--sentinel-fuse", fuse]);
  await installEntryPoint(next, options.arch);
  const { size } = await stat(next);
  await rename(next, `${root}${options.output}`);
  await writeStamp(options.output, digest);
  report(`wrote ${options.output}, ${Math.round(size / 1e6)} MB`);
  return size;
}

/** A copy of the runtime without symbols (127 -> about 100 MB). The copy is kept, since the runtime rarely changes. */
async function copyStripped({ runtime, strip }: Platform, target: string, report: Report): Promise<void> {
  const { size, mtimeMs } = await stat(runtime);
  const kept = `${root}dist/build/runtime-${size}-${Math.trunc(mtimeMs)}`;
  await rm(target, { force: true });
  try {
    await copyFile(kept, target);
    return;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
  await copyFile(runtime, target);
  try {
    await run(strip, ["--strip-all", target]);
    report("stripped the symbols from the runtime");
  } catch {
    report(`cannot strip symbols, so the executable is 27 MB larger; install ${strip} from binutils`);
    await rm(target);
    await copyFile(runtime, target);
    return;
  }
  await copyFile(target, `${kept}.next`);
  await rename(`${kept}.next`, kept);
}

function kilobytes(bytes: number): string {
  return `${Math.round(bytes / 1000)} kB`;
}
