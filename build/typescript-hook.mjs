/** Lets the machine's own Node run the build scripts. Node 22.15 knows neither TypeScript nor `await using`. */
import { readFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { transformSync } from "esbuild";

registerHooks({
  load(url, context, next) {
    if (!url.endsWith(".ts")) return next(url, context);
    const { code } = transformSync(readFileSync(new URL(url), "utf8"), { loader: "ts", target: "node22" });
    return { format: "module", source: code, shortCircuit: true };
  },
});
