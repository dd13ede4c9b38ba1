/** Bundles src/ui for the browser. The files become compressed assets, which src/store/api/dashboard.ts serves. */
import { readFileSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { gzipSync } from "node:zlib";
import * as esbuild from "esbuild";
import { root } from "./platform.ts";

/**
 * xterm.js writes <style> elements and style attributes, which the content security policy blocks. This gives it the equivalents that the
 * policy allows (src/ui/terminal/adopted-style.ts), and fails the build if a new version of it no longer matches.
 */
const xtermWithoutInlineStyles: esbuild.Plugin = {
  name: "xterm-without-inline-styles",
  setup(build) {
    build.onLoad({ filter: /@xterm\/xterm\/lib\/xterm\.mjs$/ }, ({ path }) => {
      const contents = readFileSync(path, "utf8")
        .replaceAll('createElement("style")', 'createElement("adopted-style")')
        .replace(/(\w+)\.setAttribute\("style",(`[^`]*`)\)/, "$1.style.cssText=$2");
      if (!contents.includes("adopted-style") || /(createElement|setAttribute)\(.style\b/.test(contents))
        throw new Error(`${path} sets styles in a new way; update build/dashboard.ts`);
      return { contents };
    });
  },
};

/** Writes the files with names that start with `prefix`, and returns their paths by asset name, and their sources. */
export async function bundleDashboard(
  prefix: string,
): Promise<{ assets: Record<string, string>; inputs: string[] }> {
  const sources = { app: "main.tsx", terminal: "terminal/main.ts", index: "index.html", icon: "icon.svg" };
  const { outputFiles, metafile } = await esbuild.build({
    absWorkingDir: root,
    entryPoints: [...Object.entries(sources), ["app", "style.css"] as const].map(([out, file]) => ({
      in: `src/ui/${file}`,
      out,
    })),
    loader: { ".html": "copy", ".svg": "copy" },
    plugins: [xtermWithoutInlineStyles],
    outdir: "dist/build/ui",
    write: false,
    metafile: true,
    bundle: true,
    minify: true,
    format: "esm",
    target: "es2023",
    logLevel: "error",
  });
  const assets: Record<string, string> = {};
  for (const { path, contents } of outputFiles) {
    const file = `${prefix}.ui.${basename(path)}.gz`;
    writeFileSync(file, gzipSync(contents, { level: 9 }));
    assets[`ui/${basename(path)}`] = file;
  }
  return { assets, inputs: Object.keys(metafile.inputs) };
}
