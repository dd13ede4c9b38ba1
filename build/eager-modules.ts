/**
 * Puts the top-level code of the modules that every `agent run` loads into V8's code cache.
 *
 * esbuild wraps each module in a method, which V8 compiles on its first call, so at every start. The cache holds only what V8
 * compiles together with the script, and that includes a function expression in parentheses.
 */
import { parse } from "acorn";
import type { Metafile } from "esbuild";

/** The modules that `entries` load, without those behind an `import()`. */
export function staticImports(metafile: Metafile, entries: readonly string[]): Set<string> {
  const modules = new Set(entries);
  for (const module of modules) {
    for (const { path, kind } of metafile.inputs[module]?.imports ?? []) {
      if (kind !== "dynamic-import") modules.add(path);
    }
  }
  return modules;
}

/** Rewrites `wrap({"PATH"(ARGUMENTS){BODY}})` to `wrap({"PATH":(function(ARGUMENTS){BODY})})` for each of `modules`. */
export function compileEagerly(script: string, modules: ReadonlySet<string>): string {
  const parts: string[] = [];
  let copied = 0;
  for (const statement of parse(script, { ecmaVersion: "latest" }).body) {
    if (statement.type !== "VariableDeclaration") continue;
    for (const { init } of statement.declarations) {
      const wrapped = init?.type === "CallExpression" ? init.arguments[0] : undefined;
      const method = wrapped?.type === "ObjectExpression" ? wrapped.properties[0] : undefined;
      if (method?.type !== "Property" || method.key.type !== "Literal") continue;
      if (!method.method || !modules.has(String(method.key.value))) continue;
      const { start, end } = method.value;
      parts.push(script.slice(copied, start), ":(function", script.slice(start, end), ")");
      copied = end;
    }
  }
  return parts.join("") + script.slice(copied);
}
