/** The keys `build` and `pull_policy` of a service. */
import { resolve } from "node:path";
import { qualifiedImage } from "../../model/spec.ts";
import { type Build, type BuildSecret, type Draft, serviceNameOf } from "../draft.ts";
import { located, reject, rejectionOf } from "../problems.ts";
import { boolean, bytes, choice, type KeyReader } from "../values.ts";
import { hostList } from "./merge.ts";
import { ComposeValue, type Project } from "./value.ts";

const entriesMax = 256;
const urlPattern = /^([\w-]+:\/\/|git@)/;

const keys = [
  "context",
  "dockerfile",
  "args",
  "target",
  "labels",
  "network",
  "platforms",
  "no_cache",
  "pull",
] as const;

type BuildReader = (value: ComposeValue, project: Project, earlier: Build) => Partial<Build>;

/** An error in these keys fails only a build, because a machine that only deploys lacks the secrets and variables that they need. */
const builderKeys: Readonly<Record<string, BuildReader>> = {
  dockerfile_inline: (value, _project, { dockerfile }) =>
    dockerfile ? reject("dockerfile is set too; remove one of them") : { dockerfileText: value.text() },
  secrets: secretsOf,
  ssh: (value) => ({
    ssh: mapPairs(value, (id, path, item) => (path ? `${id}=${localPath(path, item)}` : id)),
  }),
  additional_contexts: (value) => ({
    contexts: Object.fromEntries(mapPairs(value, (name, source, item) => [name, contextOf(source, item)])),
  }),
  cache_from: (value) => ({ cacheFrom: textsOf(value) }),
  cache_to: (value) => ({ cacheTo: textsOf(value) }),
  no_cache_filter: (value) => ({ noCacheStages: textsOf(value) }),
  tags: (value) => ({ tags: textsOf(value) }),
  shm_size: (value) => ({ shmBytes: bytes(value.text()) }),
  extra_hosts: ({ node, problems, origin }) => ({
    extraHosts: textsOf(new ComposeValue(hostList(node), problems, origin.key)).map((entry) =>
      entry.replace("=", ":").replace(/[[\]\s]/g, ""),
    ),
  }),
  ulimits: (value) => ({
    ulimits: limited([...value.entries()]).map(([name, limit]) => `${name}=${ulimitOf(limit)}`),
  }),
  entitlements: (value) => ({ entitlements: textsOf(value) }),
  privileged: (value, _project, { entitlements = [] }) =>
    boolean(value.text()) ? { entitlements: [...entitlements, "security.insecure"] } : {},
};

/** As in Compose, an image without a name is called PROJECT-SERVICE. */
export function readBuild(section: ComposeValue, draft: Draft, project: Project): void {
  const fields = section.shortFor(...keys, ...Object.keys(builderKeys));
  const { context, dockerfile, args, target, labels, network, platforms, no_cache, pull } = fields;
  const path = context?.text() ?? ".";
  const isUrl = urlPattern.test(path);
  const source = isUrl ? path : localPath(path, context ?? section);
  let build: Build = {
    context: source,
    dockerfile: dockerfile && (isUrl ? dockerfile.text() : resolve(source, dockerfile.text())),
    target: target?.text(),
    network: network?.text(),
    platforms: platforms ? textsOf(platforms) : [],
    noCache: boolean(no_cache?.text() ?? "false"),
    pull: boolean(pull?.text() ?? "false"),
    args: pairsOf(args, section.variables),
    labels: pairsOf(labels, () => ""),
  };
  for (const [key, read] of Object.entries(builderKeys)) {
    const value = fields[key];
    if (!value) continue;
    const { origin, problems } = value;
    const problem = rejectionOf(() => Object.assign(build, read(value, project, build)));
    if (problem)
      build = { ...build, problem: located(origin, `${origin.key}: ${problems.concealed(problem)}`) };
  }
  const spec = draft.at(section.origin);
  spec.setSource({ build });
  const name = `${project.name}-${draft.name}`
    .normalize("NFKD")
    .replace(/\p{Mark}/gu, "")
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^-/, "");
  // The prefix keeps a deploy from looking for the name on Docker Hub.
  if (draft.get("container.image") === undefined)
    spec.set("container.image", qualifiedImage(`localhost/${name}`));
}

function limited<Entry>(entries: Entry[]): Entry[] {
  return entries.length > entriesMax
    ? reject(`it has more than ${entriesMax} entries; remove some`)
    : entries;
}

function textsOf(list: ComposeValue): string[] {
  return limited(list.oneOrMore()).flatMap((item) => item.text() || []);
}

function mapPairs<Result>(
  pairs: ComposeValue,
  read: (name: string, text: string, item: ComposeValue) => Result,
): Result[] {
  if (pairs.kind === "mapping")
    return limited([...pairs.entries()]).map(([name, item]) =>
      read(name, item.kind === "empty" ? "" : item.text(), item),
    );
  return limited(pairs.oneOrMore()).map((item) => {
    const [name = "", text = ""] = item.text().split(/=(.*)/s);
    return read(name, text, item);
  });
}

function localPath(path: string, item: ComposeValue): string {
  return resolve(item.node.source.directory, item.withHome(path));
}

function contextOf(source: string, item: ComposeValue): string {
  if (source === "") reject("a context has no source; write NAME=PATH");
  if (source.startsWith("service:")) return `service:${serviceNameOf(source.slice("service:".length))}`;
  return urlPattern.test(source) ? source : localPath(source, item);
}

/** As in Compose, `target` is the ID in the Dockerfile, whose mount also sets the owner and mode. */
function secretsOf(list: ComposeValue, project: Project): Partial<Build> {
  const keysById = new Map<string, string>();
  for (const item of limited(list.items())) {
    const { source, target } = item.shortFor("source", "target");
    const key = source?.text() ?? reject("source is missing");
    keysById.set(target?.text() || key, key);
  }
  const unsetVariables: string[] = [];
  const secrets = [...keysById].flatMap(([id, key]): BuildSecret | [] => {
    if (/[,"]/.test(id)) reject(`the ID ${id} has a comma or a quote; choose another target`);
    const { file, environment } = Object.fromEntries(project.declared("secrets", key).entries());
    if (file) return { id, file: resolve(file.path()) };
    if (!environment) reject(`a build cannot read the cluster's secrets; give ${key} a file or environment`);
    const name = environment.text();
    const value = environment.variables(name);
    if (value !== undefined) return { id, value };
    unsetVariables.push(name);
    return [];
  });
  return { secrets, unsetVariables };
}

export function ulimitOf(limit: ComposeValue): string {
  const { soft, hard = soft } = limit.shortFor("soft", "hard");
  return `${soft?.text() ?? reject("soft is missing")}:${hard!.text()}`;
}

/** A mapping, or a list of NAME=VALUE. A name without a value takes `fallback`, or is left out. */
function pairsOf(
  value: ComposeValue | undefined,
  fallback: (name: string) => string | undefined,
): Record<string, string> {
  const pairs =
    value?.kind === "mapping"
      ? [...value.entries()].map(([name, item]) => [name, item.kind === "empty" ? undefined : item.text()])
      : (value?.items() ?? []).map((item) => item.text().split(/=(.*)/s));
  return Object.fromEntries(
    pairs.flatMap(([name = "", given = fallback(name)]) => (given === undefined ? [] : [[name, given]])),
  );
}

export const readPullPolicy: KeyReader = (text, spec) => {
  // Compose pulls these again when a deploy finds the image older than that.
  if (/^(daily|weekly|every_.+)$/.test(text)) return spec.setSource({ pull: "always" });
  const policy = choice("always", "missing", "if_not_present", "never", "build")(text);
  if (policy === "always" || policy === "never") spec.setSource({ pull: policy });
  else if (policy === "build") spec.setSource({ alwaysBuilds: true });
};
