/** Replaces src/host/lazy-module.ts in the executable, where each `*.lazy.ts` file is an asset named after the file. */
import { createRequire } from "node:module";
import { basename } from "node:path";
import { getAsset } from "node:sea";
import { compileFunction } from "node:vm";

const loaded = new Map<string, unknown>();

export function requireLazy(from: string, path: string): unknown {
  const filename = basename(path);
  if (!loaded.has(filename)) {
    const module = { exports: {} };
    const evaluate = compileFunction(getAsset(filename, "utf8"), ["module", "require"], { filename });
    evaluate(module, createRequire(from));
    loaded.set(filename, module.exports);
  }
  return loaded.get(filename);
}
