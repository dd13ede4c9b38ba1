/** Runs the chunks of the program (../chunks.ts), each when it is first imported. */
import { dirname } from "node:path";
import type { Script } from "node:vm";

export const mainChunk = "./main.js";

/** Returns the function that loads a chunk. */
export function runProgram(scriptOf: (chunk: string) => Script): (name: string) => unknown {
  const loaded = new Map<string, unknown>();
  const require = (name: string): unknown => {
    if (!name.startsWith("./")) return builtIn(name);
    if (!loaded.has(name))
      loaded.set(name, scriptOf(name).runInThisContext()(require, importLater, process.execPath, directory));
    return loaded.get(name);
  };
  const importLater = (name: string): Promise<unknown> => Promise.resolve(name).then(require);
  const directory = dirname(process.execPath);
  require(mainChunk);
  return require;
}

/** Libraries try optional packages with `require`, and expect it to throw. */
function builtIn(name: string): object {
  const module = process.getBuiltinModule(name);
  if (module) return module;
  throw Object.assign(new Error(`the executable has no module ${name}`), { code: "MODULE_NOT_FOUND" });
}
