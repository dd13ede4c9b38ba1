/** Removes work that libraries do at every start and that the program never needs. No patch changes what the program does. */
import { readFile } from "node:fs/promises";
import type { Plugin } from "esbuild";

type Patch = readonly [original: string, replacement: string];

/** By path below node_modules. */
const patches: Readonly<Record<string, readonly Patch[]>> = {
  // The router compiles a function for each of its 1,700 nodes.
  "find-my-way/lib/node.js": [
    [
      "function compilePrefixMatch (prefix) {",
      "function compilePrefixMatch (prefix) { if (prefix.length > 1) return (path, i) => path.startsWith(prefix, i);",
    ],
  ],
  // Only the parser is used, and it reads no configuration file. The rest would load translations and text layout.
  "yargs/helpers/helpers.mjs": [["import shim from '../lib/platform-shims/esm.mjs';", "const shim = null;"]],
};

/** Fails the build if a library no longer has the text to replace. */
export function libraryPatches(): Plugin {
  return {
    name: "argosy-library-patches",
    setup(build) {
      for (const [file, changes] of Object.entries(patches)) {
        build.onLoad({ filter: new RegExp(`/node_modules/${file}$`) }, async ({ path }) => {
          let contents = await readFile(path, "utf8");
          for (const [original, replacement] of changes) {
            if (!contents.includes(original))
              throw new Error(`${file} no longer contains "${original}"; update build/library-patches.ts`);
            contents = contents.replace(original, replacement);
          }
          return { contents };
        });
      }
    },
  };
}
