/** Bundles src/ui for the browser. The files become compressed assets, which src/api/dashboard.ts serves. */
import { writeFileSync } from "node:fs";
import { basename } from "node:path";
import { gzipSync } from "node:zlib";
import * as esbuild from "esbuild";
import { root } from "./platform.ts";

/** Writes the files with names that start with `prefix`, and returns their paths by asset name. */
export async function bundleDashboard(prefix: string): Promise<Record<string, string>> {
  const sources = { app: "main.tsx", index: "index.html", icon: "icon.svg" };
  const { outputFiles } = await esbuild.build({
    absWorkingDir: root,
    entryPoints: [...Object.entries(sources), ["app", "style.css"] as const].map(([out, file]) => ({
      in: `src/ui/${file}`,
      out,
    })),
    loader: { ".html": "copy", ".svg": "copy" },
    outdir: "dist/build/ui",
    write: false,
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
  return assets;
}
