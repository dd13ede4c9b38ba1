/** A YAML mapping as etcd's reader (go-yaml 2) sees it: the first document only, merge keys applied in place, and the last of equal keys. */
import { type Document, isAlias, isMap, isScalar, isSeq, LineCounter, parseAllDocuments, visit } from "yaml";
import { textProblem } from "../../../base/text-file.ts";
import { type CliError, failure } from "../../errors.ts";

export interface YamlScalar {
  /** The value as text. */
  readonly text: string;
  /** As written, if it is not quoted. Its type then depends on the rules of YAML 1.1. */
  readonly plain: string | null;
}

export type YamlValue = null | YamlScalar | YamlValue[] | YamlMapping;
export type YamlMapping = Map<string, { readonly line: number; readonly value: YamlValue }>;

export interface YamlFile {
  readonly mapping: YamlMapping;
  /** Keys that were written more than once in one mapping. */
  readonly repeated: readonly string[];
  /** Line of the first later document with content. */
  readonly ignoredFrom: number | null;
}

/** Aliases can multiply a small file, or refer to themselves. */
const nodesMax = 100_000;
const depthMax = 100;
const reindentedLinesMax = 200;

/** Throws CliError `cli.failed`, whose message starts with the line. */
export function readYamlMapping(text: string): YamlFile {
  const { documents, lineAt } = parse(text);
  const [first, ...later] = documents;
  const ignored = later.find(hasContent);
  const ignoredFrom = ignored ? lineAt(ignored.contents?.range?.[0] ?? 0) : null;
  if (first === undefined || !hasContent(first)) {
    if (ignoredFrom === null) return { mapping: new Map(), repeated: [], ignoredFrom };
    throw atLine(
      ignoredFrom,
      "the first YAML document is empty, and later ones are not read; remove the extra ---",
    );
  }
  const reader = new Reader(first, lineAt);
  const mapping = reader.value(first.contents, 0);
  if (mapping instanceof Map) return { mapping, repeated: reader.repeated, ignoredFrom };
  throw atLine(lineAt(first.contents?.range?.[0] ?? 0), "expected a mapping of `flag: value` lines");
}

/** go-yaml lets a quoted text or a [list] continue without indentation. YAML does not, so such lines are indented and the text is parsed again. */
function parse(text: string): { documents: Document[]; lineAt: (offset: number) => number } {
  const lines = text.split("\n");
  let firstError: CliError | undefined;
  for (let attempt = 0; ; attempt++) {
    const lineCounter = new LineCounter();
    const options = { uniqueKeys: false, strict: false, intAsBigInt: true, prettyErrors: false, lineCounter };
    const documents = parseAllDocuments(lines.join("\n"), options);
    const lineAt = (offset: number): number => lineCounter.linePos(offset).line;
    const error = documents[0]?.errors[0];
    if (error === undefined) return { documents, lineAt };
    const line = lineAt(error.pos[0]);
    const isOpenQuote = /^Missing closing ["']quote/.test(error.message);
    firstError ??= atLine(
      isOpenQuote ? lineAt(quoteStart(documents[0]!, error.pos[0])) : line,
      error.message,
    );
    const isOpenFlow = /must be sufficiently indented/.test(error.message);
    const next = lines.findIndex((each, at) => at >= (isOpenQuote ? line : line - 1) && each.trim() !== "");
    if (!(isOpenQuote || isOpenFlow) || next < 0 || attempt === reindentedLinesMax) throw firstError;
    lines[next] = `        ${lines[next]}`;
  }
}

/** The parser reports an open quote at its end, which may be the end of the file. */
function quoteStart(document: Document, end: number): number {
  let start = end;
  visit(document, {
    Scalar(_, { range, type }) {
      if (range && range[0] < end && type?.startsWith("QUOTE")) start = range[0];
    },
  });
  return start;
}

function hasContent({ contents }: Document): boolean {
  return contents !== null && !(isScalar(contents) && contents.value === null);
}

function atLine(line: number, problem: string): CliError {
  return failure(`line ${line}: ${problem}`);
}

class Reader {
  readonly repeated: string[] = [];
  readonly #document: Document;
  readonly #lineAt: (offset: number) => number;
  #line = 1;
  #nodes = 0;

  constructor(document: Document, lineAt: (offset: number) => number) {
    this.#document = document;
    this.#lineAt = lineAt;
  }

  value(node: unknown, depth: number): YamlValue {
    if (++this.#nodes > nodesMax || depth > depthMax)
      throw atLine(this.#line, "too many alias expansions; replace the aliases with their values");
    if (isAlias(node)) {
      const target = node.resolve(this.#document);
      if (!target)
        throw atLine(this.#line, `the alias *${node.source} has no anchor; quote the value if it is text`);
      return this.value(target, depth + 1);
    }
    if (isSeq(node)) return node.items.map((item) => this.value(item, depth + 1));
    if (isMap(node)) return this.#mapping(node.items, depth);
    if (!isScalar(node) || node.value === null) return null;
    const isPlain = node.type === "PLAIN" && node.tag !== "tag:yaml.org,2002:str";
    const plain = isPlain ? (node.source ?? null) : null;
    const isText =
      typeof node.value === "string" || typeof node.value === "number" || typeof node.value === "bigint";
    return { text: isText || plain === null ? String(node.value) : plain, plain };
  }

  #mapping(pairs: readonly { key: unknown; value: unknown }[], depth: number): YamlMapping {
    const mapping: YamlMapping = new Map();
    const written = new Set<string>();
    for (const pair of pairs) {
      if (isScalar(pair.key)) this.#line = this.#lineAt(pair.key.range?.[0] ?? 0);
      const line = this.#line;
      const key = this.value(pair.key, depth + 1);
      if (key === null || !("text" in key)) throw atLine(line, "a key must be the name of a flag");
      const problem = textProblem(key.text);
      if (problem !== null) throw atLine(line, `the key ${problem}`);
      const value = this.value(pair.value, depth + 1);
      if (key.plain !== "<<") {
        if (written.has(key.text)) this.repeated.push(key.text);
        written.add(key.text);
        mapping.set(key.text, { line, value });
        continue;
      }
      // Of several merged mappings the first wins.
      for (const merged of [value].flat().reverse()) {
        if (!(merged instanceof Map)) throw atLine(line, "<< needs a mapping or a list of mappings");
        for (const [name, entry] of merged) mapping.set(name, entry);
      }
    }
    return mapping;
  }
}
