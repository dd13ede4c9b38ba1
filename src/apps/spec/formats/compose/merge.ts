/** The merge rules of the Compose specification (13-merge.md). Where a list has two mounts on one path, its reader takes the last. */
import type { YamlNode } from "./yaml.ts";

const replaced = /^(command|entrypoint|healthcheck\/test|(build\/)?ulimits\/.*)$/;
const listOrMapping =
  /^(environment|labels|annotations|sysctls|depends_on|networks|deploy\/labels|build\/(args|labels|ssh|additional_contexts))$/;
const oneOrMore = /^(dns|dns_search|dns_opt|tmpfs|env_file|label_file)$/;

/** `path` is such as `/services/web/ports`. Undefined if `over` resets the value. */
export function merged(base: YamlNode | undefined, over: YamlNode, path: string): YamlNode | undefined {
  const key = /^\/services\/[^/]+\/(.*)/.exec(path)?.[1] ?? "";
  if (over.tag === "!reset") return undefined;
  const isReplaced =
    !base ||
    base.value === null ||
    over.tag === "!override" ||
    replaced.test(key) ||
    /^(environment|labels|annotations|deploy\/labels|build\/(args|labels))\//.test(key);
  if (!isReplaced && over.value === null) return base;
  const [old, next] = isReplaced ? [null, over.value] : [longForm(base, key), longForm(over, key)];
  if (Array.isArray(old) && Array.isArray(next)) {
    const repeated = new Set(next.map(({ value }) => value));
    return { ...over, value: [...old.filter(({ value }) => !repeated.has(value)), ...next] };
  }
  if (!(next instanceof Map)) return over;
  const entries = new Map(old instanceof Map ? old : []);
  for (const [name, node] of next) {
    const value = merged(entries.get(name), node, `${path}/${name}`);
    if (value) entries.set(name, value);
    else entries.delete(name);
  }
  return { ...over, value: entries };
}

/** `extra_hosts` as a list of NAME=ADDRESS. In a mapping, a name can have several addresses. */
export function hostList(node: YamlNode): YamlNode {
  if (!(node.value instanceof Map)) return node;
  const value = [...node.value].flatMap(([name, entry]) =>
    (Array.isArray(entry.value) ? entry.value : [entry]).map((item) => ({
      ...item,
      value: `${name}=${item.value}`,
    })),
  );
  return { ...node, value };
}

function longForm(node: YamlNode, key: string): YamlNode["value"] {
  const { value } = node;
  if (typeof value === "string")
    return key === "build" ? new Map([["context", node]]) : oneOrMore.test(key) ? [node] : value;
  if (/^(build\/)?extra_hosts$/.test(key)) return hostList(node).value;
  if (!Array.isArray(value) || !listOrMapping.test(key)) return value;
  return new Map(
    value.map((item: YamlNode) => {
      const [name = "", text = null] = String(item.value).split(/=(.*)/s);
      return [name, { ...item, value: text, isPlain: false, isListItem: true }];
    }),
  );
}
