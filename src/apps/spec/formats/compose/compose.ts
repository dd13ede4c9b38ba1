/** A Compose file (compose-spec.io): its top level, and the rules that span services. */

import { basename, join } from "node:path";
import { serviceLimits, standbyBytes } from "../../model/spec.ts";
import type { StandbySetting } from "../../model/standby.ts";
import { readAlias } from "../container-options.ts";
import { Draft, serviceNameOf } from "../draft.ts";
import { fileError, type Problems, reject, suggestion } from "../problems.ts";
import { boolean, bytes, choice } from "../values.ts";
import { projectSettings } from "./extensions.ts";
import { importPaths } from "./imported-paths.ts";
import { chooseInputs, type InputOptions } from "./inputs.ts";
import { type ComposeModel, loadCompose, serviceNamesOf } from "./load.ts";
import { joinNetwork } from "./networks.ts";
import { checkDeclaredFiles, checkEnvFileKey, checkOwnProject } from "./replaced-env.ts";
import { readService } from "./service.ts";
import { ComposeValue, type Project } from "./value.ts";

export interface ComposeOptions extends InputOptions {
  readonly profiles?: readonly string[] | undefined;
  /** The profiles of these services are active too. */
  readonly only?: readonly string[] | undefined;
  /** The files were given with -f. */
  readonly merges?: boolean | undefined;
}

export interface ComposeServices extends Pick<ComposeModel, "name" | "inputs" | "replaced"> {
  readonly drafts: readonly Draft[];
  /** Also those of inactive profiles. */
  readonly defined: readonly string[];
  /** The active ones. */
  readonly profiles: readonly string[];
  /** Those that have a profile. */
  readonly optional: readonly string[];
  readonly standby: StandbySetting | "off" | undefined;
}

/** Without -f, files that have no service in common stand alone, each with its own directory and .env. Without any, inputs.ts finds them. */
export function readComposeFiles(
  files: readonly string[],
  options: ComposeOptions,
  problems: Problems,
): ComposeServices[] {
  const load = (named: readonly string[]): ComposeModel =>
    loadCompose(chooseInputs(named, options, problems), options.project, problems);
  const apart = options.merges ? [] : files.map((file) => load([file]));
  const names = apart.flatMap(({ tree }) => serviceNamesOf(tree));
  const models = apart.length === 0 || new Set(names).size < names.length ? [load(files)] : apart;
  problems.throwIfAny();
  return models.map((model) => readModel(model, options, problems));
}

function readModel(
  { tree, name, variables, inputs, replaced }: ComposeModel,
  options: ComposeOptions,
  problems: Problems,
): ComposeServices {
  const root = new ComposeValue(tree, problems);
  if (!root.entries().has("services"))
    throw fileError(root.origin, "a Compose file needs the top-level key services");
  // The specification defines `version` as informative.
  const top = root.fields(
    "version",
    "name",
    "services",
    "volumes",
    "networks",
    "secrets",
    "configs",
    "x-argosy",
  );
  const all = top.services?.entries() ?? new Map<string, ComposeValue>();
  const profiles = options.profiles?.length
    ? options.profiles
    : (variables("COMPOSE_PROFILES") ?? "").split(/\s*,\s*/);
  const named = [...all].filter(([key]) => options.only?.includes(serviceNameOf(key)));
  const active = [...profiles, ...named.flatMap(([, service]) => profilesOf(service))];
  const services = new Map([...all].filter(([, service]) => isActive(service, active)));
  for (const profile of options.profiles ?? [])
    if (![...all.values()].some((service) => isActive(service, [profile]) && !isActive(service, [])))
      problems.note(`no service has the profile ${profile}`);
  if (services.size === 0)
    problems.add(
      top.services?.origin ?? root.origin,
      all.size > 0 ? "no service is in an active profile; pass --profile" : "services: no service is defined",
    );
  if (services.size > serviceLimits.servicesPerDeploy)
    throw fileError(
      top.services!.origin,
      `a deploy can have 1 to ${serviceLimits.servicesPerDeploy} services; deploy them in parts`,
    );
  const project: Project = {
    name: options.project ?? name ?? inputs.directoryName,
    awaited: new Set(),
    find: (kind, key) => top[kind]?.entries().get(key),
    declared: (kind, key) =>
      project.find(kind, key) ?? reject(`${key} is not declared under the top-level key ${kind}`),
  };
  const drafts = new Map(
    [...services].map(([key, { origin }]) => [key, new Draft(key, origin, "compose", problems)]),
  );
  for (const [key, service] of services)
    for (const relation of ["depends_on", "links"] as const)
      service
        .entries()
        .get(relation)
        ?.attempt((value) =>
          relations[relation](value, drafts.get(key)!, { drafts, all, awaited: project.awaited }),
        );
  const isolates = [root, ...services.values()].some(
    (each) => (each.entries().get("networks")?.kind ?? "empty") !== "empty",
  );
  for (const [key, service] of services) {
    const draft = drafts.get(key)!;
    draft.volumeScope = join(tree.source.directory, basename(tree.source.file));
    if (options.only?.length) draft.missingEnvFiles = [];
    service.attempt(() => {
      readService(service, draft, project);
      if (isolates && !draft.get("networks") && !draft.networkOf && draft.get("network") !== "host")
        joinNetwork("default", [], draft.at(service.origin), project);
    });
  }
  for (const [key, service] of services) checkOwnProject(service, drafts.get(key)!, inputs);
  for (const file of replaced) {
    for (const [key, service] of services) checkEnvFileKey(service, drafts.get(key)!, file);
    for (const declared of [top.secrets, top.configs]) if (declared) checkDeclaredFiles(declared, file);
  }
  const settings = top["x-argosy"]?.kind === "mapping" ? top["x-argosy"].entries() : undefined;
  settings?.get("ImportPaths")?.attempt((value) => importPaths(value, [...drafts.values()]));
  if (top.volumes?.kind === "mapping") noteSameNames(top.volumes);
  const optional = [...all].flatMap(([key, service]) => (isActive(service, []) ? [] : serviceNameOf(key)));
  return {
    name,
    inputs,
    replaced,
    optional,
    standby: top["x-argosy"] && standbyOf(top["x-argosy"]),
    profiles: profiles.filter(Boolean),
    drafts: [...drafts.values()],
    defined: [...all.keys()].map(serviceNameOf),
  };
}

/** Files keep anchors in this block, so only a key that resembles a setting is an error. */
function standbyOf(block: ComposeValue): ComposeServices["standby"] {
  const namesIt = (value: ComposeValue): boolean =>
    value.kind === "list"
      ? value.items().some(namesIt)
      : /standby/i.test(
          value.kind === "mapping" ? [...value.entries().keys()].join() : `${value.node.value}`,
        );
  const entries = block.kind === "mapping" ? block.entries() : new Map<string, ComposeValue>();
  if (namesIt(block) && ![...entries.keys()].some((key) => /^standby$/i.test(key)))
    block.attempt(() => reject("expected a mapping such as { Standby: 20G }, with a space after the colon"));
  for (const [key, value] of entries) {
    const meant = suggestion(key, projectSettings);
    if (meant && !projectSettings.includes(key)) value.attempt(() => reject(`unknown key${meant}`));
  }
  let setting: ComposeServices["standby"];
  entries.get("Standby")?.attempt((value) => {
    // Tools that read YAML 1.1 write off back as false.
    if (/^(off|false)$/i.test(value.text().trim())) {
      // A forgotten variable must not delete the snapshots, so its default counts as no line.
      setting = value.lacksVariable ? undefined : "off";
      return;
    }
    const sizeBytes = /^\s*\d/.test(value.text()) ? Math.ceil(bytes(value.text()) / 2 ** 20) * 2 ** 20 : 0;
    if (sizeBytes < standbyBytes.min || sizeBytes > standbyBytes.max)
      reject("expected a size from 1G to 16T, about twice that of the data, or off");
    setting = { sizeBytes, failover: "automatic" };
  });
  entries.get("Failover")?.attempt((value) => {
    const failover = choice("automatic", "manual")(value.text());
    if (!entries.has("Standby")) reject("it needs Standby, such as Standby: 20G");
    if (typeof setting === "object") setting = { ...setting, failover };
  });
  entries.get("Replication")?.attempt((value) => {
    const replication = choice("sync", "async")(value.text());
    if (!entries.has("Standby")) reject("it needs Standby, such as Standby: 20G");
    if (typeof setting === "object") setting = { ...setting, replication };
  });
  return setting;
}

/** In Compose, volumes with the same `name` are one volume. Here, `name` counts only with `external`. */
function noteSameNames(volumes: ComposeValue): void {
  const firstKeys = new Map<string, string>();
  for (const [key, { node }] of volumes.entries()) {
    const fields = node.value instanceof Map ? node.value : undefined;
    const name = fields?.get("name")?.value;
    if (typeof name !== "string" || fields?.has("external") || fields?.has("driver_opts")) continue;
    if (firstKeys.has(name))
      volumes.problems.note(
        `unlike in Compose, the volumes ${firstKeys.get(name)} and ${key} are separate although they have the same name; to share the data, mount one of them in both services`,
      );
    else firstKeys.set(name, key);
  }
}

function profilesOf(service: ComposeValue): string[] {
  const profiles: string[] = [];
  service
    .entries()
    .get("profiles")
    ?.attempt((list) => profiles.push(...list.items().map((item) => item.text())));
  return profiles;
}

function isActive(service: ComposeValue, active: readonly string[]): boolean {
  const profiles = profilesOf(service);
  return profiles.length === 0 || ["*", ...profiles].some((profile) => active.includes(profile));
}

interface Others {
  readonly drafts: ReadonlyMap<string, Draft>;
  readonly all: ReadonlyMap<string, unknown>;
  readonly awaited: Set<string>;
}

const conditionOf = choice("service_started", "service_healthy", "service_completed_successfully");

const relations = {
  /** A rollout waits until its dependencies are healthy or have completed, which satisfies every condition. */
  depends_on(value: ComposeValue, draft: Draft, { drafts, all, awaited }: Others): void {
    for (const [name, dependency] of value.namedEntries())
      dependency.attempt(() => {
        const { condition, required } = dependency.fields("condition", "required");
        if (!drafts.has(name) && !boolean(required?.text() ?? "true")) return;
        if (!drafts.has(name) && all.has(name))
          reject(`${name} is in an inactive profile; pass --profile, or write required: false`);
        draft.at(dependency.origin).addOnce("dependsOn", serviceNameOf(name));
        const awaits = condition && conditionOf(condition.text());
        if (awaits === "service_completed_successfully") awaited.add(serviceNameOf(name));
        if (awaits === "service_started") draft.startsAfter.push(serviceNameOf(name));
      });
  },
  links(value: ComposeValue, draft: Draft, { drafts }: Others): void {
    value.eachItem((link) => {
      const [name = "", alias = name] = link.text().split(":");
      const target = drafts.get(name) ?? reject(`${name} is not a service of this deploy`);
      const other = [...drafts.values()].find(
        (each) => each !== target && (each.name === alias || each.list("aliases").includes(alias)),
      );
      if (other)
        reject(
          `an alias holds for the whole project, where ${alias} already means ${other.name}; choose another`,
        );
      draft.at(link.origin).addOnce("dependsOn", target.name);
      readAlias(alias, target.at(link.origin));
    });
  },
};
