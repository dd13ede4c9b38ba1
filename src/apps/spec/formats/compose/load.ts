/** Combines Compose files into one tree: `-f` overrides, `include` and `extends`. Each node keeps its file, directory and variables. */
import { dirname, resolve } from "node:path";
import { composeNameOf } from "../../model/names.ts";
import type { Variables } from "../interpolate.ts";
import { fileError, type Problems, reject } from "../problems.ts";
import { readTextFile } from "../text-files.ts";
import { checkExtensions } from "./extensions.ts";
import { type ComposeInputs, defaultEnvFiles, readEnvFiles } from "./inputs.ts";
import { merged } from "./merge.ts";
import { type ReplacedEnvFile, rejectReplaced, replacedEnvFiles } from "./replaced-env.ts";
import { ComposeValue } from "./value.ts";
import { checkExpansion, parseYaml, type Source, type YamlNode } from "./yaml.ts";

export interface ComposeModel {
  readonly tree: YamlNode;
  readonly variables: Variables;
  /** From COMPOSE_PROJECT_NAME or `name`. */
  readonly name: string | undefined;
  readonly inputs: ComposeInputs;
  readonly replaced: readonly ReplacedEnvFile[];
}

const filesMax = 200;
const totalLengthMax = 2 ** 20;
/** With those of inactive profiles. */
const servicesMax = 1000;

/** `project` is from -p. */
export function loadCompose(
  inputs: ComposeInputs,
  project: string | undefined,
  problems: Problems,
): ComposeModel {
  const { files, directory } = inputs;
  let composeName = project;
  const variables: Variables = (name) =>
    (name === "COMPOSE_PROJECT_NAME" && composeName) || inputs.variables(name);
  const replaced = replacedEnvFiles(inputs);
  const loader = new Loader(replaced, problems);
  const trees = files.map((file) => loader.parse({ file, directory, variables }));
  let name = variables("COMPOSE_PROJECT_NAME") || undefined;
  for (const tree of trees.toReversed())
    new ComposeValue(tree, problems)
      .entries()
      .get("name")
      ?.attempt((value) => {
        name ||= value.text() || undefined;
      });
  composeName ??= composeNameOf(name ?? inputs.directoryName);
  return { tree: loader.combine(trees), variables, name, inputs, replaced };
}

class Loader {
  readonly #replaced: readonly ReplacedEnvFile[];
  readonly #problems: Problems;
  readonly #included = new Set<string>();
  readonly #parsed = new Map<string, YamlNode>();
  #count = 0;
  #length = 0;

  constructor(replaced: readonly ReplacedEnvFile[], problems: Problems) {
    this.#replaced = replaced;
    this.#problems = problems;
  }

  parse(source: Source): YamlNode {
    const position = { file: source.file, line: null };
    const known = this.#parsed.get(source.file);
    if (known?.source.variables === source.variables && known.source.directory === source.directory)
      return known;
    if (++this.#count > filesMax)
      throw fileError(position, `more than ${filesMax} files are included or extended`);
    const text = readTextFile(source.file);
    if (text === null) throw fileError(position, "no such file");
    this.#length += text.length;
    if (this.#length > totalLengthMax)
      throw fileError(
        position,
        `the Compose files together exceed ${totalLengthMax / 2 ** 20} MiB; deploy them in parts`,
      );
    const tree = parseYaml(source, text, this.#problems);
    if (tree.value !== null && !(tree.value instanceof Map))
      throw fileError({ ...position, line: tree.line }, "a Compose file needs the top-level key services");
    checkExtensions(tree, this.#problems);
    this.#parsed.set(source.file, tree);
    return tree;
  }

  combine(trees: readonly YamlNode[]): YamlNode {
    for (const tree of trees.slice(1)) checkExpansion(tree, this.#problems);
    if (trees.length > filesMax)
      throw fileError({ file: trees[0]!.source.file, line: null }, `more than ${filesMax} files are merged`);
    return trees
      .map((tree) => this.#expand(tree))
      .reduce<YamlNode | undefined>((base, tree) => merged(base, tree, ""), undefined)!;
  }

  #expand(tree: YamlNode): YamlNode {
    const top = new ComposeValue(tree, this.#problems).entries();
    const own = new Map([...top].map(([key, { node }]) => [key, node]));
    own.delete("include");
    own.delete("services");
    top.get("services")?.attempt((services) => {
      if (services.entries().size > servicesMax)
        reject(`a file can define at most ${servicesMax} services; split it`);
      const expanded = new Map<string, YamlNode>();
      for (const [name, service] of services.entries())
        service.attempt(() => expanded.set(name, this.#extend(service, services, [])));
      own.set("services", { ...services.node, value: expanded });
    });
    let base: YamlNode | undefined;
    top.get("include")?.attempt((list) =>
      list.eachItem((item) => {
        const included = this.#include(item);
        if (!included) return;
        const known = new Set(serviceNamesOf(base));
        const clash = serviceNamesOf(included).find((name) => known.has(name));
        if (clash) reject(`the service ${clash} is defined by two included files; rename one`);
        base = merged(base, included, "");
      }),
    );
    return base ? merged(base, { ...tree, value: own }, "")! : { ...tree, value: own };
  }

  #include(item: ComposeValue): YamlNode | undefined {
    const { path, env_file, project_directory } = item.shortFor("path", "env_file", "project_directory");
    const files =
      path
        ?.oneOrMore()
        .map((each) =>
          /^(\w+:\/\/|git@)/.test(each.text())
            ? reject("a remote file is not supported; download it")
            : each.path(),
        ) ?? [];
    const directory = project_directory?.path() ?? dirname(files[0] ?? reject("path is missing"));
    const id = files.map((file) => resolve(file)).join("\0");
    if (this.#included.has(id)) return undefined;
    this.#included.add(id);
    const envFiles = env_file?.oneOrMore().map((each) => each.path()) ?? defaultEnvFiles(directory);
    const variables = this.#withEnvFiles(item.node.source.variables, envFiles);
    return this.combine(files.map((file) => this.parse({ file, directory, variables })));
  }

  /** `outer` takes precedence over the files. */
  #withEnvFiles(outer: Variables, files: readonly string[]): Variables {
    const found = readEnvFiles(files, outer, this.#problems);
    const replaced = this.#replaced.find(({ path }) => files.some((file) => resolve(file) === path));
    return (name) => {
      if (outer(name) === undefined && replaced?.names.includes(name))
        rejectReplaced(replaced, name, `add ${name} to ${replaced.replacement}`);
      return outer(name) ?? found.get(name);
    };
  }

  #extend(service: ComposeValue, services: ComposeValue, chain: readonly string[]): YamlNode {
    if (service.node.tag === "!reset") return service.node;
    const reference = service.entries().get("extends");
    if (!reference) return service.node;
    const id = `${resolve(service.origin.file)} ${service.origin.key}`;
    if (chain.includes(id) || chain.length > 32) reject("extends forms a cycle");
    const fields = reference.shortFor("service", "file");
    const [name, file] = [fields.service?.text() ?? reject("extends needs service"), fields.file?.path()];
    const tree =
      file === undefined
        ? undefined
        : this.parse({ file, directory: dirname(file), variables: service.node.source.variables });
    const others = tree ? new ComposeValue(tree, this.#problems).entries().get("services") : services;
    const base =
      others?.entries().get(name) ??
      reject(`it extends ${name}, which ${file ?? "the file"} does not define`);
    checkExpansion(base.node, this.#problems);
    const own = new Map(
      [...service.entries()].flatMap(([key, { node }]) => (key === "extends" ? [] : [[key, node] as const])),
    );
    return (
      merged(
        this.#extend(base, others!, [...chain, id]),
        { ...service.node, value: own },
        "/services/name",
      ) ?? service.node
    );
  }
}

export function serviceNamesOf(tree: YamlNode | undefined): string[] {
  const services = tree?.value instanceof Map && tree.value.get("services")?.value;
  return services instanceof Map ? [...services.keys()] : [];
}
