/**
 * Turns a chunk of esbuild's code splitting into a function for runtime/chunk-loader.ts, because Node 24 runs no ES module in a single
 * executable. Imports become constants, which are as fast as the chunk's own variables. They do not follow a later assignment, so no module
 * may export a variable that changes.
 */
import { type ImportDeclaration, type ModuleDeclaration, parse, type Statement } from "acorn";

type Edit = readonly [start: number, end: number, text: string];

/** esbuild writes `import()` of a chunk or of a built-in module in exactly this form. */
const dynamicImport = /\bimport\((?="(?:\.\/[\w.-]+\.js|node:[\w/]+)"\))/g;

export function chunkFunction(source: string, prologue: string): string {
  const statements = parse(source, { ecmaVersion: "latest", sourceType: "module" }).body;
  const imports = statements.filter((each) => each.type === "ImportDeclaration").map(requireOf);
  const unassigned = new Set(statements.flatMap(unassignedOf));
  const exports = statements.flatMap((each) => exportsOf(each, unassigned));
  let [body, copied] = ["", 0];
  for (const [start, end, text] of statements.flatMap((each) => editsOf(each, source))) {
    body += source.slice(copied, start) + text;
    copied = end;
  }
  body = (body + source.slice(copied)).replace(dynamicImport, "__argosyImport(");
  const code = `${imports.join("")}${body}\nreturn{${exports.join()}}`;
  return `(function(require,__argosyImport,__filename,__dirname){"use strict";const __argosyRequire=require;${prologue}return(function(){${code}})()})`;
}

function requireOf({ source, specifiers }: ImportDeclaration): string {
  const module = `__argosyRequire(${source.raw})`;
  const declarations = specifiers.map((each) =>
    each.type === "ImportSpecifier" && nameOf(each.imported) !== "default"
      ? `${each.local.name}=${module}.${nameOf(each.imported)}`
      : `${each.local.name}=${module}`,
  );
  return declarations.length > 0 ? `const ${declarations.join()};` : `${module};`;
}

function unassignedOf(statement: Statement | ModuleDeclaration): string[] {
  if (statement.type !== "VariableDeclaration") return [];
  return statement.declarations.flatMap(({ id, init }) => (!init && id.type === "Identifier" ? id.name : []));
}

function exportsOf(statement: Statement | ModuleDeclaration, unassigned: ReadonlySet<string>): string[] {
  if (statement.type !== "ExportNamedDeclaration") return [];
  return statement.specifiers.map(({ exported, local }) => {
    const name = nameOf(local);
    if (unassigned.has(name))
      throw new Error(
        `a chunk exports ${name}, which is assigned later; export a constant or a function instead`,
      );
    return `${nameOf(exported)}:${name}`;
  });
}

function nameOf(node: { readonly name?: string; readonly value?: unknown }): string {
  return node.name ?? String(node.value);
}

/**
 * Removes imports and exports. esbuild wraps each CommonJS module in a method, which V8 would compile at every start. As a function
 * expression in parentheses it is compiled with the chunk, and so is in the code cache. A shared key also saves a hidden class for each.
 */
function editsOf(statement: Statement | ModuleDeclaration, source: string): Edit[] {
  if (statement.type === "ImportDeclaration" || statement.type === "ExportNamedDeclaration")
    return [[statement.start, statement.end, ";"]];
  if (statement.type !== "VariableDeclaration") return [];
  return statement.declarations.flatMap(({ init }): Edit[] => {
    if (init?.type !== "CallExpression" || init.callee.type !== "Identifier") return [];
    const wrapped = init.callee.name === "__commonJS" ? init.arguments[0] : undefined;
    const method = wrapped?.type === "ObjectExpression" ? wrapped.properties[0] : undefined;
    if (method?.type !== "Property" || method.key.type !== "Literal") return [];
    const name = String(method.key.value).replaceAll(/\W/g, "$");
    return [
      [method.start, method.end, `m:(function ${name}${source.slice(method.value.start, method.end)})`],
    ];
  });
}
