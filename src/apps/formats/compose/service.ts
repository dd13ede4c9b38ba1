/** One service of a Compose file. */
import {
  isNamedVolume,
  type PublishedPort,
  qualifiedImage,
  type SecretUse,
  type VolumeSpec,
} from "../../spec/spec.ts";
import { containerOptions } from "../container-options.ts";
import { deployKeys } from "../deploy-keys.ts";
import type { Draft, ItemAt, SpecPath } from "../draft.ts";
import { readComposeEnvFile } from "../env-files.ts";
import { type Origin, reject } from "../problems.ts";
import { pathFrom } from "../text-files.ts";
import {
  boolean,
  choice,
  expected,
  type KeyReader,
  publishedPort,
  relabeling,
  secretTarget,
  sets,
  verbatim,
  volume,
  volumeSource,
  wholeNumber,
} from "../values.ts";
import { readBuild, readPullPolicy } from "./build.ts";
import { readDeploy, scalarReader } from "./deploy.ts";
import type { ComposeValue, ValueReader } from "./value.ts";

/** What the top level of the file declares. */
export interface Project {
  /** Only for the names of built images. */
  name: string;
  readonly volumes: Set<string>;
  /** The name in the cluster of each secret. */
  readonly secrets: Map<string, string>;
  /** Services that another one expects to run to completion. */
  readonly awaitedJobs: { readonly name: string; readonly origin: Origin }[];
}

export function readService(service: ComposeValue, draft: Draft, project: Project): void {
  const scalar = (read: KeyReader): ValueReader => scalarReader(draft, read);
  const oneOrMore =
    (read: KeyReader): ValueReader =>
    (value) =>
      value.kind === "list" ? value.eachItem(scalar(read)) : scalar(read)(value);
  const list =
    <Path extends SpecPath>(field: Path, read: (item: ComposeValue) => ItemAt<Path>): ValueReader =>
    (value) =>
      value.eachItem((item) => draft.at(item.origin).add(field, read(item)));
  const commandLine =
    (field: "container.entrypoint" | "container.command"): ValueReader =>
    (value) => {
      if (value.kind !== "empty") draft.at(value.origin).set(field, wordsOf(value));
    };
  service.readKeys({
    image: scalar(sets("container.image", qualifiedImage)),
    build: (value) => readBuild(value, draft, project.name),
    pull_policy: scalar(readPullPolicy),
    entrypoint: commandLine("container.entrypoint"),
    command: commandLine("container.command"),
    env_file: (files) =>
      files.kind === "text" ? readEnvFile(files, draft) : files.eachItem((file) => readEnvFile(file, draft)),
    environment: (value) => readEnvironment(value, draft),
    user: scalar(sets("container.user", verbatim)),
    ...Object.fromEntries(
      containerOptions.map(({ compose, read, isList }) => [compose, isList ? oneOrMore(read) : scalar(read)]),
    ),
    network_mode: scalar(sets("network", choice("host"))),
    ports: list("publish", portOf),
    // Every port of a replica is reachable on the overlay.
    expose: (ports) => ports.eachItem((port) => port.text()),
    volumes: list("volumes", (item) => volumeOf(item, project)),
    secrets: list("secrets", (item) => secretOf(item, project)),
    healthcheck: (value) => readHealthcheck(value, draft),
    depends_on: (value) => readDependencies(value, draft, project),
    cpus: scalar(deployKeys.CPU!),
    mem_limit: scalar(deployKeys.Memory!),
    scale: scalar(sets("replicas", wholeNumber)),
    deploy: (value) => readDeploy(value, draft),
    "x-argosy": (value) => {
      const readers = Object.entries(deployKeys).map(([key, read]) => [key, oneOrMore(read)]);
      value.readKeys(Object.fromEntries(readers));
    },
    // Last, because its meaning depends on the mode.
    restart: (value) => readRestart(value, draft),
  });
  if (!service.entries().has("image") && !service.entries().has("build")) reject("image is missing");
}

/** A list, or a string that is split like a shell's words. No shell runs it. */
function wordsOf(value: ComposeValue): string[] {
  if (value.kind !== "text") return value.items().map((item) => item.text());
  const text = value.text();
  const part = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)|([^\s'"\\]+)/gs;
  if (text.replace(part, "").trim() !== "") reject("a quote is not closed");
  const words = text.match(new RegExp(`(?:${part.source})+`, "gs")) ?? [];
  return words.map((word) =>
    word.replace(
      part,
      (_, single, double, escaped, plain) =>
        single ?? double?.replace(/\\(["\\$`])/g, "$1") ?? escaped ?? plain,
    ),
  );
}

function readEnvFile(item: ComposeValue, draft: Draft): void {
  const { path, required } =
    item.kind === "mapping" ? item.fields("path", "required") : { path: item, required: undefined };
  const file = pathFrom(item.origin.file, path?.text() ?? reject("path is missing"));
  const variables = readComposeEnvFile(file, item.context.variables);
  if (!variables && boolean(required?.text() ?? "true")) reject(`${file} does not exist`);
  for (const [name, value] of variables ?? []) draft.at(item.origin).setVariable(name, value);
}

function readEnvironment(environment: ComposeValue, draft: Draft): void {
  // A name without a value takes it from the deploying environment, and stays unset if there is none.
  const set = ({ origin }: ComposeValue, name: string, given: string | undefined): void => {
    const value = given ?? environment.context.variables(name);
    if (value !== undefined) draft.at(origin).setVariable(name, value);
  };
  if (environment.kind === "mapping") {
    for (const [name, value] of environment.entries())
      value.attempt(() => set(value, name, value.kind === "empty" ? undefined : value.text()));
    return;
  }
  environment.eachItem((item) => {
    const [name = "", value] = item.text().split(/=(.*)/s);
    if (/\s/.test(name)) expected("NAME=VALUE without spaces in the name", name);
    set(item, name, value);
  });
}

function portOf(item: ComposeValue): PublishedPort {
  if (item.kind !== "mapping") return publishedPort(item.text());
  const { target, published, protocol, mode } = item.fields("target", "published", "protocol", "mode");
  if (!target || !published) reject("a port needs target and published");
  const isLocal = choice("ingress", "host")(mode?.text() ?? "ingress") === "host";
  const port = publishedPort(`${published.text()}:${target.text()}/${protocol?.text() ?? "tcp"}`);
  return isLocal ? { ...port, localOnly: true } : port;
}

function volumeOf(item: ComposeValue, project: Project): VolumeSpec {
  const mount = item.kind === "mapping" ? longVolume(item) : volume(item.text());
  if (isNamedVolume(mount) && !project.volumes.has(mount.source))
    reject(`${mount.source} is not declared under the top-level key volumes`);
  return item.kind === "mapping" || isNamedVolume(mount) ? mount : { ...mount, create: true };
}

function longVolume(item: ComposeValue): VolumeSpec {
  const { type, source, target, read_only, bind } = item.fields(
    "type",
    "source",
    "target",
    "read_only",
    "bind",
  );
  const kind = type?.text() ?? "volume";
  if (kind !== "volume" && kind !== "bind")
    reject(`type: ${kind} is not supported; only volume and bind are`);
  if (!source || !target) reject("a volume needs source and target");
  const path = source.text();
  const { create_host_path, selinux } = bind?.fields("create_host_path", "selinux") ?? {};
  return {
    source: volumeSource(kind === "bind" && !/^[/.~]/.test(path) ? `./${path}` : path),
    target: target.text(),
    readOnly: boolean(read_only?.text() ?? "false"),
    ...(boolean(create_host_path?.text() ?? "false") && { create: true }),
    ...(selinux && relabeling(path, [choice("z", "Z")(selinux.text())])),
  };
}

function secretOf(item: ComposeValue, project: Project): SecretUse {
  const { source, target } =
    item.kind === "mapping" ? item.fields("source", "target") : { source: item, target: undefined };
  const key = source?.text() ?? reject("source is missing");
  const name = project.secrets.get(key) ?? reject(`${key} is not declared under the top-level key secrets`);
  return { name, target: secretTarget(target?.text() ?? key) };
}

function readHealthcheck(healthcheck: ComposeValue, draft: Draft): void {
  const entries = healthcheck.entries();
  const test = entries.get("test");
  const words = test?.kind === "text" ? ["CMD-SHELL", test.text()] : test?.items().map((item) => item.text());
  const [form, ...rest] = words ?? [];
  const isOff = form === "NONE" || boolean(entries.get("disable")?.text() ?? "false");
  if (isOff) draft.at(healthcheck.origin).set("imageHealth.disabled", true);
  const whenOn =
    (read: ValueReader): ValueReader =>
    (value) =>
      isOff ? undefined : read(value);
  healthcheck.readKeys({
    disable: () => {},
    test: whenOn(({ origin }) => {
      const isShell = choice("CMD", "CMD-SHELL", "NONE")(form ?? "") === "CMD-SHELL";
      const command = isShell ? ["/bin/sh", "-c", rest.join(" ")] : rest;
      draft.at(origin).set("health.probe", { type: "exec", command });
    }),
    interval: whenOn(scalarReader(draft, deployKeys.HealthInterval!)),
    timeout: whenOn(scalarReader(draft, deployKeys.HealthTimeout!)),
    retries: whenOn(scalarReader(draft, deployKeys.HealthRetries!)),
    start_period: whenOn(scalarReader(draft, deployKeys.HealthStartPeriod!)),
  });
}

/** A rollout waits until its dependencies are healthy or have completed, which satisfies every condition. */
function readDependencies(dependencies: ComposeValue, draft: Draft, project: Project): void {
  if (dependencies.kind !== "mapping") {
    dependencies.eachItem((item) => draft.at(item.origin).add("dependsOn", item.text()));
    return;
  }
  const conditionOf = choice("service_started", "service_healthy", "service_completed_successfully");
  for (const [name, dependency] of dependencies.entries()) {
    draft.at(dependency.origin).add("dependsOn", name);
    dependency.readKeys({
      condition: (condition) => {
        if (conditionOf(condition.text()) === "service_completed_successfully")
          project.awaitedJobs.push({ name, origin: condition.origin });
      },
    });
  }
}

function readRestart(restart: ComposeValue, draft: Draft): void {
  const spec = draft.at(restart.origin);
  const policy = restart.text();
  const retries = /^on-failure:(\d+)$/.exec(policy)?.[1];
  if (draft.get("mode") === "job") {
    if (retries !== undefined) spec.set("retries", Number(retries));
    else if (policy !== "no") expected('"no" or on-failure:RETRIES for a job', policy);
  } else if (retries !== undefined)
    reject("a retry limit is only supported with deploy.mode: replicated-job");
  else if (policy === "no" || policy === "on-failure")
    spec.add("unit", { section: "Service", name: "Restart", value: policy });
  else choice("no", "always", "on-failure", "unless-stopped")(policy);
}
