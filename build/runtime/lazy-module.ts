/** Replaces src/host/lazy-module.ts in the executable, where each `*.lazy.ts` file is a chunk named after the file. */

/** That of chunk-loader.ts. */
declare const __argosyRequire: (chunk: string) => unknown;

export function requireLazy(_from: string, path: string): unknown {
  return __argosyRequire(path);
}
