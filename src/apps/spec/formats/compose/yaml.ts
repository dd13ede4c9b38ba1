/** A YAML file as a tree with line numbers, aliases resolved and merge keys applied. Scalars stay text: `1.10` is not 1.1, nor `no` false. */
import {
  Composer,
  type CST,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  type ParsedNode,
  Parser,
} from "yaml";
import type { Variables } from "../interpolate.ts";
import { fileError, type Problems } from "../problems.ts";

/** A file, with the directory that its relative paths start at. */
export interface Source {
  readonly file: string;
  readonly directory: string;
  readonly variables: Variables;
}

export interface YamlNode {
  readonly source: Source;
  /** `!reset` and `!override` control a merge. */
  readonly tag?: string | undefined;
  /** A scalar without quotes or a tag. */
  readonly isPlain?: boolean;
  /** A merge has made this entry from an item of a list, so its key may have variables. */
  readonly isListItem?: boolean;
  /** Set where the node defines an anchor. `isUsed` is final once the file is parsed. */
  readonly anchor?: { isUsed: boolean } | undefined;
  /** Of a mapping's value, the line of its key. */
  readonly line: number;
  readonly value: string | null | readonly YamlNode[] | Map<string, YamlNode>;
}

/** An alias counts as all the nodes that it stands for, which stops a small file from expanding without limit. */
const nodesMax = 100_000;
const depthMax = 64;
const tooDeep = `the file is nested more than ${depthMax} levels deep`;

export function parseYaml(source: Source, text: string, problems: Problems): YamlNode {
  const { file } = source;
  const fail = (line: number | null, problem: string): never => {
    throw fileError({ file, line }, problem);
  };
  const disguised = text.split("\n").findIndex((line) => /^[ -]*(?:[\w.-]+: *)?\u00a0/.test(line));
  if (disguised >= 0) fail(disguised + 1, "the line contains a no-break space (U+00A0); retype it");

  const lineCounter = new LineCounter();
  const lineAt = (offset: number): number => lineCounter.linePos(offset).line;
  // The library's check for duplicate keys takes quadratic time.
  const documents = [...new Composer({ uniqueKeys: false }).compose(tokensOf(file, text, lineCounter), true)];
  for (const { errors, warnings } of documents)
    for (const { pos, message, code } of [...errors, ...warnings])
      if (!/^!(reset|override)$/.test(text.slice(...pos)))
        fail(
          lineAt(pos[0]),
          `invalid YAML: ${message}${code === "BLOCK_AS_IMPLICIT_KEY" ? '; put text that contains ": " in quotes' : ""}`,
        );
  const [first, second] = documents.filter(({ contents }) => contents && !isNull(contents));
  if (second) fail(lineAt(second.range[0]), "a Compose file must be one YAML document; remove the ---");

  const anchors = new Map<
    string,
    Pick<YamlNode, "value" | "isPlain"> & { readonly size: number; isUsed: boolean }
  >();
  let count = 0;

  const convert = (node: ParsedNode | null, line: number, depth: number): YamlNode => {
    if (depth > depthMax) fail(line, tooDeep);
    const before = count++;
    const value = contentOf(node, line, depth + 1);
    if (count > nodesMax)
      fail(line, `the file has more than ${nodesMax} values once its aliases are expanded`);
    const isPlain = isAlias(node)
      ? anchors.get(node.source)?.isPlain === true
      : isScalar(node) && node.type === "PLAIN" && !node.tag;
    if (node?.anchor) anchors.set(node.anchor, { value, isPlain, size: count - before, isUsed: false });
    const anchor = node?.anchor ? anchors.get(node.anchor) : undefined;
    return { source, line, value, tag: node?.tag, isPlain, anchor };
  };

  const contentOf = (node: ParsedNode | null, line: number, depth: number): YamlNode["value"] => {
    if (node === null || isNull(node)) return null;
    if (isAlias(node)) {
      const anchor =
        anchors.get(node.source) ??
        fail(
          line,
          `the alias *${node.source} has no anchor before it; put text that starts with * in quotes`,
        );
      count += anchor.size;
      anchor.isUsed = true;
      return anchor.value;
    }
    if (isSeq(node))
      return node.items.map((item) => convert(item, lineAt(item.range?.[0] ?? node.range[0]), depth));
    if (!isMap(node)) return node.source;
    const own = new Map<string, YamlNode>();
    const merged = new Map<string, YamlNode>();
    for (const pair of node.items) {
      const keyLine = lineAt(pair.key?.range[0] ?? node.range[0]);
      const key = convert(pair.key, keyLine, depth).value;
      if (typeof key !== "string") return fail(keyLine, "a key must be text; put it in quotes");
      const entry = convert(pair.value, keyLine, depth);
      if (own.has(key)) fail(keyLine, `the key ${key} appears twice`);
      if (key !== "<<") own.set(key, entry);
      else
        for (const { value } of Array.isArray(entry.value) ? entry.value : [entry]) {
          if (!(value instanceof Map)) return fail(keyLine, "<< must refer to a mapping");
          for (const [name, inherited] of value) if (!merged.has(name)) merged.set(name, inherited);
        }
    }
    return new Map([...merged, ...own]);
  };

  const tree = convert(first?.contents ?? null, lineAt(first?.contents?.range[0] ?? 0), 0);
  checkExpansion(tree, problems);
  return tree;
}

/** Counts a tree towards the deploy's limits, with its aliases expanded. */
export function checkExpansion({ source, line, value }: YamlNode, problems: Problems, depth = 0): void {
  const position = { file: source.file, line };
  if (depth > depthMax) throw fileError(position, tooDeep);
  problems.spend(position, "values");
  if (typeof value === "string") problems.spend(position, "characters", value.length);
  else
    for (const [key, child] of value?.entries() ?? []) {
      if (typeof key === "string") problems.spend(position, "characters", key.length);
      checkExpansion(child, problems, depth + 1);
    }
}

/** Stops at deep nesting before the library recurses into it, and after the first syntax error. */
function* tokensOf(file: string, text: string, lines: LineCounter): Generator<CST.Token> {
  const parser = new Parser(lines.addNewLine);
  lines.addNewLine(0);
  for (const lexeme of new Lexer().lex(text)) {
    const tokens = [...parser.next(lexeme)];
    yield* tokens;
    if (tokens.some(({ type }) => type === "error")) break;
    // The stack also has the document and the current scalar.
    if (parser.stack.length > depthMax + 2)
      throw fileError({ file, line: lines.linePos(parser.offset).line }, tooDeep);
  }
  yield* parser.end();
}

function isNull(node: ParsedNode): boolean {
  return isScalar(node) && node.value === null;
}
