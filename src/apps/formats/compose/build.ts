/** The keys `build` and `pull_policy` of a service. */
import { resolve } from "node:path";
import { qualifiedImage } from "../../spec/spec.ts";
import type { Draft } from "../draft.ts";
import { reject } from "../problems.ts";
import { boolean, choice, type KeyReader } from "../values.ts";
import type { ComposeValue } from "./value.ts";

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

/** As in Compose, an image without a name is called PROJECT-SERVICE. */
export function readBuild(build: ComposeValue, draft: Draft, project: string): void {
  const { context, dockerfile, args, target, labels, network, platforms, no_cache, pull } = build.shortFor(
    ...keys,
  );
  const path = context?.text() ?? ".";
  if (/^(\w+:\/\/|git@)/.test(path))
    reject("a remote context is not supported; clone it, and name the directory");
  const directory = resolve(context?.path() ?? build.node.source.directory);
  const [platform, other] = platforms?.items().map((item) => item.text()) ?? [];
  if (other) reject("only one platform can be built; push an index with podman manifest push instead");
  const spec = draft.at(build.origin);
  spec.setSource({
    build: {
      ...{ context: directory, target: target?.text(), network: network?.text(), platform },
      dockerfile: dockerfile && resolve(directory, dockerfile.text()),
      noCache: boolean(no_cache?.text() ?? "false"),
      pull: boolean(pull?.text() ?? "false"),
      args: pairsOf(args, build.variables),
      labels: pairsOf(labels, () => ""),
    },
  });
  const name = `${project}-${draft.name}`
    .normalize("NFKD")
    .replace(/\p{Mark}/gu, "")
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^-/, "");
  // The prefix keeps a deploy from looking for the name on Docker Hub.
  if (draft.get("container.image") === undefined)
    spec.set("container.image", qualifiedImage(`localhost/${name}`));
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
