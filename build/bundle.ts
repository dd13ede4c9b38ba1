/**
 * src/ and its dependencies as CommonJS scripts for the single executable (Node 24 runs no ES module there), with the
 * loaders of native addons replaced by ours (build/runtime): theirs look for files that do not exist beside an executable.
 */
import { globSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import * as esbuild from "esbuild";
import { chunkFunction } from "./chunks.ts";
import { bundleDashboard } from "./dashboard.ts";
import { libraryPatches } from "./library-patches.ts";
import { type Arch, platform, root } from "./platform.ts";
import { sha256 } from "./runtime/content-file.ts";

export interface BundleOptions {
  readonly entry: string;
  readonly outfile: string;
  readonly arch: Arch;
  readonly version: string;
  readonly commit: string | null;
}

/** What went in, for the build's own summary and to know later whether a rebuild is due. */
export interface Bundle {
  readonly bytes: number;
  /** Paths of all source files, relative to the repository. */
  readonly inputs: readonly string[];
  /** A JSON file with the text of each chunk of the program, for pack-chunks.ts. */
  readonly chunks: string;
  /** Scripts that are bundled separately, by asset name: thread programs and the dashboard. */
  readonly assets: Readonly<Record<string, string>>;
}

/** esbuild escapes strings by itself. V8 keeps the whole text, and with one letter of Greek all of it takes twice the memory: 3 MB of each agent. */
const onlyAscii =
  "a regular expression or a raw template contains a non-ASCII character; write it as a \\uXXXX escape";

/** Node defines these globals by getters, which V8 calls at each use. Not `performance`: its getter loads a module, at the cost of every command. */
const globals = "const {Buffer,process}=globalThis;";

const addonLoader = "./build/runtime/native-addon.ts";
const addonChunk = "./native-addon.js";

const fileUrl = 'const __argosyFileUrl=require("node:url").pathToFileURL(process.execPath).href;';

/** Writes the main script and its assets; throws when a file does not parse, an import is not found, or the text is not all ASCII. */
export async function bundle(options: BundleOptions): Promise<Bundle> {
  const [program, start, assets] = await Promise.all([
    bundleProgram(options),
    standaloneScript("build/runtime/start.ts", options.arch),
    bundleAssets(options),
  ]);
  const chunks = `${options.outfile}.chunks.json`;
  writeFileSync(chunks, JSON.stringify(program.chunks));
  writeFileSync(options.outfile, start);
  return { bytes: statSync(chunks).size, inputs: program.inputs, chunks, assets };
}

/** Splits the program at each `import()`, so that a command loads only its own code. */
async function bundleProgram(options: BundleOptions): Promise<{ chunks: object; inputs: string[] }> {
  const result = await esbuild.build({
    absWorkingDir: root,
    entryPoints: { main: options.entry, "native-addon": addonLoader },
    // As a chunk that is required by name. esbuild would defer the initialization of a module that it bundles for require().
    external: [addonChunk],
    outdir: "chunks",
    splitting: true,
    write: false,
    bundle: true,
    platform: "node",
    format: "esm",
    target: "node24",
    // Whitespace and syntax only: names stay, so that a stack trace from the field can be read.
    minifyWhitespace: true,
    minifySyntax: true,
    keepNames: false,
    legalComments: "none",
    metafile: true,
    logLevel: "error",
    supported: { "import-meta": false },
    define: {
      "import.meta.url": "__argosyFileUrl",
      __ARGOSY_BUILD__: JSON.stringify(`argosy-build ${options.version} ${options.commit ?? ""}`),
    },
    plugins: [argosyPlugin(), libraryPatches(), addonPlugin(options.arch, addonChunk)],
  });
  const chunks = result.outputFiles.map(({ path, text }): [name: string, text: string] => {
    return [
      `./${basename(path)}`,
      chunkFunction(text, globals + (text.includes("__argosyFileUrl") ? fileUrl : "")),
    ];
  });
  for (const entry of globSync("src/**/*.lazy.ts", { cwd: root }).sort()) {
    const name = `./${basename(entry)}`;
    if (chunks.some(([other]) => other === name))
      throw new Error(`${entry} has the same name as another lazy module; rename one of them`);
    const text = await standaloneScript(entry, options.arch);
    chunks.push([
      name,
      `(function(require){"use strict";const module={exports:{}};${text}return module.exports})`,
    ]);
  }
  for (const [, text] of chunks) {
    const stranger = /[^\0-\x7f]/.exec(text)?.index;
    if (stranger) throw new Error(`${onlyAscii}: ${text.slice(Math.max(0, stranger - 40), stranger + 1)}`);
  }
  const inputs = Object.keys(result.metafile.inputs);
  const eager = inputs.find((input) => input.endsWith(".lazy.ts"));
  if (eager)
    throw new Error(`${eager} is in the main script; load it with requireLazy, and import only its types`);
  return { chunks: Object.fromEntries(chunks), inputs };
}

async function bundleAssets({ outfile, arch }: BundleOptions): Promise<Bundle["assets"]> {
  const { assets } = await bundleDashboard(outfile);
  for (const entry of globSync("src/**/worker.ts", { cwd: root }).sort()) {
    const name = `${basename(dirname(entry))}.worker.ts`;
    if (name in assets)
      throw new Error(`${entry} has the same asset name as another script; rename one of them`);
    assets[name] = `${outfile}.${name}.cjs`;
    writeFileSync(assets[name], await standaloneScript(entry, arch));
  }
  return assets;
}

function argosyPlugin(): esbuild.Plugin {
  return {
    name: "argosy",
    setup(build) {
      // classic-level asks node-gyp-build for its addon; nothing else in the bundle may.
      build.onResolve({ filter: /^node-gyp-build$/ }, ({ importer }) => {
        if (!importer.endsWith("/classic-level/binding.js")) {
          return {
            errors: [{ text: `${importer} imports a native addon that is not listed in build/platform.ts` }],
          };
        }
        return { path: "classic-level", namespace: "argosy-addon" };
      });
      build.onResolve({ filter: /\/lazy-module\.ts$/ }, () => ({
        path: `${root}build/runtime/lazy-module.ts`,
      }));
      // src/store/api/openapi/ loads schemas on first use; fastify would load its compilers at every start, for 50 ms and 5 MB.
      build.onResolve({ filter: /^@fastify\/(ajv|fast-json-stringify)-compiler$/ }, ({ path }) => ({
        path,
        namespace: "argosy-no-schemas",
      }));
      build.onLoad({ filter: /.*/, namespace: "argosy-no-schemas" }, ({ path }) => ({
        contents: `module.exports=()=>()=>{throw new Error("${path} is excluded from the executable; see build/bundle.ts")}`,
      }));
    },
  };
}

/** The addons, which travel inside the executable; for the program and for those of its threads that make system calls. */
function addonPlugin(arch: Arch, loader: string): esbuild.Plugin {
  return {
    name: "argosy-addons",
    setup(build) {
      // koffi's ES entry asks for import.meta at load; its CommonJS entry asks for nothing that an executable lacks.
      build.onResolve({ filter: /^koffi$/ }, () => ({ path: `${root}node_modules/koffi/index.cjs` }));
      build.onResolve({ filter: /^@koromix\// }, ({ path }) => {
        return path === `@koromix/koffi-linux-${arch}`
          ? { path: "koffi", namespace: "argosy-addon" }
          : { path, namespace: "argosy-absent" };
      });
      build.onResolve({ filter: /^@node-rs\/crc32$/ }, () => ({ path: "crc32", namespace: "argosy-addon" }));
      build.onLoad({ filter: /.*/, namespace: "argosy-absent" }, () => ({ contents: "" }));
      build.onLoad({ filter: /.*/, namespace: "argosy-addon" }, ({ path }) => ({
        contents: addonModule(path, arch, loader),
        resolveDir: root,
        loader: "js",
      }));
    },
  };
}

/** A thread's program or a lazy module with all that it imports, as one CommonJS text. */
async function standaloneScript(entry: string, arch: Arch): Promise<string> {
  const result = await esbuild.build({
    absWorkingDir: root,
    entryPoints: [entry],
    bundle: true,
    write: false,
    platform: "node",
    format: "cjs",
    target: "node24",
    minifyWhitespace: true,
    minifySyntax: true,
    legalComments: "none",
    logLevel: "error",
    supported: { "dynamic-import": false },
    // koffi wants to know where it lies, which a program that is text cannot say.
    define: { __filename: "process.execPath" },
    plugins: [addonPlugin(arch, addonLoader)],
  });
  return result.outputFiles[0]?.text ?? "";
}

function addonModule(name: string, arch: Arch, loader: string): string {
  const { addons } = platform(arch);
  const file = addons[name];
  if (file === undefined) throw new Error(`build/platform.ts lists no file for the addon ${name}`);
  const [runtime, index] = [`require("${loader}")`, Object.keys(addons).indexOf(name)];
  if (name === "crc32")
    return `import{deferredCrc32c}from"./build/runtime/deferred-crc32c.ts";
      export const crc32c=deferredCrc32c(()=>${runtime}.loadOptionalAddon("${name}",${index}));`;
  const load = `${runtime}.loadNativeAddon("${name}",${index},"${sha256(readFileSync(file))}")`;
  return name === "classic-level" ? `module.exports=()=>${load};` : `module.exports=${load};`;
}
