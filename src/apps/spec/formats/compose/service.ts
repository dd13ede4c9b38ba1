/** One service of a Compose file. */

import { qualifiedImage } from "../../model/spec.ts";
import {
  containerOptions,
  readAlias,
  readDevice,
  readExtraHost,
  readHostName,
  readLabel,
  readSwapLimit,
  readUlimit,
} from "../container-options.ts";
import { deployKeys } from "../deploy-keys.ts";
import type { Draft, SpecWriter } from "../draft.ts";
import { readComposeEnvFile, readPodmanEnvFile } from "../env-files.ts";
import { reject } from "../problems.ts";
import { readRoute } from "../routes.ts";
import { namesSlot } from "../templates.ts";
import {
  boolean,
  choice,
  cpuLimit,
  duration,
  expected,
  type KeyReader,
  memoryLimit,
  sets,
  wholeNumber,
} from "../values.ts";
import { readBuild, readPullPolicy, ulimitOf } from "./build.ts";
import { listReader, readDeploy, readRestart, scalarReader } from "./deploy.ts";
import { hostList } from "./merge.ts";
import { readNetworkMode, readNetworks, readPort } from "./networks.ts";
import { defineSecret, readConfigs, readSecrets, readVolumes } from "./storage.ts";
import { ComposeValue, type Project, type ValueReader } from "./value.ts";

const hourMs = 3_600_000;

export function readService(service: ComposeValue, draft: Draft, project: Project): void {
  const scalar = (read: KeyReader): ValueReader => scalarReader(draft, read);
  const list = (read: KeyReader): ValueReader => listReader(draft, read);
  const items =
    (read: (item: ComposeValue, spec: SpecWriter) => void): ValueReader =>
    (value) =>
      value.eachItem((item) => read(item, draft.at(item.origin)));
  const keys = service.entries();
  const readElsewhere = (): void => {};
  service.readKeys({
    ...{
      profiles: readElsewhere,
      depends_on: readElsewhere,
      links: readElsewhere,
      restart: readElsewhere,
      env_file: readElsewhere,
      environment: readElsewhere,
      cpu_period: readElsewhere,
      domainname: readElsewhere,
    },
    image: scalar(sets("container.image", qualifiedImage)),
    build: (value) => readBuild(value, draft, project),
    pull_policy: scalar(readPullPolicy),
    entrypoint: (value) => readWords(value, "entrypoint", draft),
    command: (value) => readWords(value, "command", draft),
    user: scalar(readUser),
    label_file: (files) => {
      for (const [name, value] of readEnvFiles(files, new Map()))
        readLabel(`${name}=${value}`, draft.at(files.origin));
    },
    ...Object.fromEntries(
      containerOptions.flatMap(({ compose, read, isList }) =>
        compose ? [[compose, isList ? list(read) : scalar(read)]] : [],
      ),
    ),
    hostname: scalar((name, spec) => readFullHostName(name, keys.get("domainname")?.text() ?? "", spec)),
    extra_hosts: (hosts) =>
      list(readExtraHost)(new ComposeValue(hostList(hosts.node), hosts.problems, hosts.origin.key)),
    devices: items((item, spec) => readDevice(deviceOf(item), spec)),
    ulimits: (limits) => {
      for (const [name, limit] of limits.entries())
        limit.attempt(() => readUlimit(`${name}=${ulimitOf(limit)}`, draft.at(limit.origin)));
    },
    runtime: scalar(
      (name) =>
        /^(runc|crun)$/.test(name) ||
        reject(
          `podman's own runtime is used, not ${name}; for a GPU, list a CDI name such as nvidia.com/gpu=all under devices`,
        ),
    ),
    network_mode: scalar(readNetworkMode),
    networks: (value) => readNetworks(value, draft, project),
    external_links: list(
      (link) =>
        new Set(link.split(":")).size === 1 ||
        reject("an alias for another project's service is not supported; add it to that service's networks"),
    ),
    ports: items(readPort),
    // Every port of a replica is reachable on its networks, so this only gives Traefik labels their default port.
    expose: items((port) =>
      draft.exposedPorts.push(
        ...(
          port
            .text()
            .slice(0, 256)
            .match(/\d+(?![\d-]*\/udp)/g) ?? []
        ).map(Number),
      ),
    ),
    volumes: (value) => readVolumes(value, draft, project),
    volumes_from: list((text, { origin }) =>
      draft.volumesFrom.push({
        name: text.replace(/^(service|container):|:r[ow]$/g, ""),
        readOnly: text.endsWith(":ro"),
        origin,
      }),
    ),
    secrets: (value) => readSecrets(value, draft, project),
    configs: (value) => readConfigs(value, draft, project),
    healthcheck: (value) => readHealthcheck(value, draft),
    cpus: scalar(cpuLimit),
    cpu_quota: scalar((quota, spec) =>
      cpuLimit(`${wholeNumber(quota) / wholeNumber(keys.get("cpu_period")?.text() ?? "100000")}`, spec),
    ),
    mem_limit: scalar(memoryLimit),
    scale: scalar(sets("replicas", wholeNumber)),
    deploy: (value) => readDeploy(value, draft),
    memswap_limit: scalar(readSwapLimit),
    "x-argosy": (value) =>
      value.readKeys({
        ...Object.fromEntries(Object.entries(deployKeys).map(([key, read]) => [key, list(read)])),
        Route: (routes) => readRoutes(routes, draft, project),
        Standby: rejectProjectSetting,
        Replication: rejectProjectSetting,
      }),
  });
  readEnvironment(keys.get("environment"), keys.get("env_file"), draft);
  const isAwaited = project.awaited.has(draft.name) && draft.get("mode") !== "job";
  if (isAwaited) makeJob(draft.at(service.origin));
  readRestart(service, draft, isAwaited);
  if (!keys.has("build") && !draft.get("container.image")) reject("image is missing");
}

function readRoutes(routes: ComposeValue, draft: Draft, project: Project): void {
  const secretOf = (key: string): string =>
    project.find("secrets", key) ? defineSecret(key, draft, project) : key;
  for (const item of routes.kind === "list" ? routes.items() : [routes])
    item.attempt(() => {
      if (item.kind === "mapping")
        reject(
          `expected HOST[/PATH]:PORT [OPTION...], found a mapping; put a route that contains ": " in single quotes`,
        );
      for (const line of item.text().match(/\S.*/g) ?? []) readRoute(line, draft.at(item.origin), secretOf);
    });
}

/** Compose gives a migration as long as it takes, and stopping one halfway does harm. */
function makeJob(spec: SpecWriter): void {
  spec.set("mode", "job");
  if (!spec.draft.get("rollout.deadlineMs")) spec.set("rollout.deadlineMs", 24 * hourMs);
  if (spec.draft.get("publish")) spec.warn("it runs to completion, so its ports are not published");
  for (const field of ["health", "publish"] as const) spec.draft.unset(field);
}

function deviceOf(item: ComposeValue): string {
  const { source, target, permissions } = item.shortFor("source", "target", "permissions");
  return [source ?? reject("source is missing"), target, permissions]
    .flatMap((part) => part?.text() ?? [])
    .join(":");
}

/** A list, or a string that is split like a shell's words. No shell runs it. */
function wordsOf(value: ComposeValue): string[] {
  if (value.kind !== "text") return value.items().map((item) => item.text());
  const whole = value.text();
  const part = /'([^']*)'|"((?:[^"\\]|\\.)*)"|(\\.|[^\s'"\\;&|<>])/gs;
  const text = new RegExp(`^(?:${part.source}|\\s)*`, "s").exec(whole)![0];
  const rest = whole.slice(text.length);
  if (/^['"\\]/.test(rest)) reject("a quote is not closed");
  if (rest)
    value.problems.warn(
      value.origin,
      `as in Compose, the command ends at "${rest[0]}"; put it in quotes, or use sh -c`,
    );
  const words =
    (rest.startsWith(">") ? text.replace(/\s\d+$/, "") : text).match(
      new RegExp(`(?:${part.source})+`, "gs"),
    ) ?? [];
  if ([...text.matchAll(part)].some(([, , double]) => /\\[^"$`]/.test(double?.replaceAll("\\\\", "") ?? "")))
    value.problems.warn(
      value.origin,
      "as in Compose, a backslash within double quotes is an escape; to keep it, use single quotes",
    );
  const unescaped = (escaped: string): string =>
    escaped.replace(/\\(.)/gs, (_, char) => (char === "n" ? "\n" : char === "t" ? "\t" : char));
  return words.map((word) =>
    word.replace(part, (_, single, double, plain) => single ?? unescaped(double ?? plain)),
  );
}

/** A file can use the variables of earlier ones, and those of the service's `environment`. */
function readEnvFiles(
  files: ComposeValue,
  own: ReadonlyMap<string, { value: string | undefined }>,
  missingFiles?: Draft["missingEnvFiles"],
): Map<string, string> {
  const found = new Map<string, string>();
  for (const item of files.oneOrMore())
    item.attempt(() => {
      const { path, required, format } = item.shortFor("path", "required", "format");
      const file = path?.path() ?? reject("path is missing");
      const variables =
        format && choice("raw")(format.text())
          ? readPodmanEnvFile(file, item.variables, item.problems)
          : readComposeEnvFile(
              file,
              (name) => item.variables(name) ?? own.get(name)?.value,
              found,
              item.problems,
            );
      if (!variables && boolean(required?.text() ?? "true")) {
        if (!missingFiles) reject(`${file} does not exist`);
        missingFiles.push({ file, origin: item.origin });
      }
      if (variables !== found) for (const [name, value] of variables ?? []) found.set(name, value);
    });
  return found;
}

/** A name without a value takes it from the deploying environment. If there is none, it is unset, whatever the files say. */
function readEnvironment(
  environment: ComposeValue | undefined,
  files: ComposeValue | undefined,
  draft: Draft,
): void {
  const own = new Map<string, { value: string | undefined; item: ComposeValue }>();
  environment?.attempt(() =>
    environment.eachPair((name, value, item) => {
      if (/^\s|\s$|: /.test(name))
        expected("NAME=VALUE without spaces in the name", name.replace(/: .*/s, ": ..."));
      if (/\{\{\s*\.(Node|Task|Service)\./.test(value ?? "") && !namesSlot(value!))
        item.problems.warn(
          item.origin,
          "Swarm's templates are expanded only in hostname, and in a value with .Task.Slot",
        );
      if (name !== "") own.set(name, { value: value ?? item.variables(name), item });
    }),
  );
  files?.attempt(() => {
    for (const [name, value] of readEnvFiles(files, own, draft.missingEnvFiles)) {
      const variable = files.problems.incomplete.get(name);
      if (variable && !own.has(name)) draft.unsetValues.push({ field: "environment", name, variable });
      if (!own.has(name) || own.get(name)!.value !== undefined)
        draft.at(files.origin).setVariable(name, value);
      else
        files.problems.warn(
          own.get(name)!.item.origin,
          `as in Compose, ${name} without a value unsets that of env_file`,
        );
    }
  });
  for (const [name, { value, item }] of own) {
    const variable = value === undefined ? name : item.unsetVariable;
    if (variable) draft.unsetValues.push({ field: "environment", name, variable });
    if (value !== undefined) draft.at(item.origin).setVariable(name, value);
  }
}

function readWords(value: ComposeValue, field: "command" | "entrypoint", draft: Draft): void {
  draft.at(value.origin).set(`container.${field}`, wordsOf(value));
  const variable = [value, ...(value.kind === "list" ? value.items() : [])]
    .map((each) => each.unsetVariable)
    .find(Boolean);
  if (variable) draft.unsetValues.push({ field, variable });
}

function readHealthcheck(healthcheck: ComposeValue, draft: Draft): void {
  const { test, disable, interval, timeout, retries, start_period } = healthcheck.fields(
    "test",
    "disable",
    "interval",
    "timeout",
    "retries",
    "start_period",
  );
  const words = test?.kind === "text" ? ["CMD-SHELL", test.text()] : test?.items().map((item) => item.text());
  const [form, ...rest] = words ?? [];
  if (form === "NONE" || boolean(disable?.text() ?? "false")) {
    draft.at(healthcheck.origin).set("imageHealth.disabled", true);
    return;
  }
  if (form !== undefined)
    test!.attempt(({ origin }) => {
      const isShell = choice("CMD", "CMD-SHELL", "NONE")(form) === "CMD-SHELL";
      draft
        .at(origin)
        .set("health.probe", { type: "exec", command: isShell ? ["/bin/sh", "-c", rest.join(" ")] : rest });
    });
  // To Docker, 0 means the default.
  const bounded = (
    field: "intervalMs" | "timeoutMs" | "retries",
    parse: (text: string) => number,
    max: number,
  ): ValueReader =>
    scalarReader(draft, (text, spec) => {
      if (parse(text) > max) spec.warn(`the limit of ${field === "retries" ? max : "1h"} is used`);
      if (parse(text) > 0) spec.set(`health.${field}`, Math.min(parse(text), max));
    });
  interval?.attempt(bounded("intervalMs", duration, hourMs));
  timeout?.attempt(bounded("timeoutMs", duration, hourMs));
  retries?.attempt(bounded("retries", wholeNumber, 100));
  start_period?.attempt(scalarReader(draft, deployKeys.HealthStartPeriod!));
}

/** Unset variables leave parts of USER:GROUP empty. In Docker, an empty user is root, and an empty group is the user's own. */
function readUser(text: string, spec: SpecWriter): void {
  if (text.startsWith(":")) spec.warn(`"${text}" names no user, so the service runs as root, as in Docker`);
  spec.set("container.user", text.replace(/^:/, "0:").replace(/:$/, ""));
}

/** podman cannot set a domain, so it becomes part of the host name. `hostname -f` then prints the same as under Docker. */
function readFullHostName(name: string, domain: string, spec: SpecWriter): void {
  const isShort = domain !== "" && /^\w[\w-]*$/.test(name);
  readHostName(isShort ? `${name}.${domain}` : name, spec);
  if (isShort) readAlias(name, spec);
}

function rejectProjectSetting(): never {
  return reject("it applies to the whole project; move it to x-argosy at the top of the file");
}
