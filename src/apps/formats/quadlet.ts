/** The [Container] section of a Quadlet file (podman-systemd.unit(5)). */
import type { LocatedOption } from "../../units/core/unit-text.ts";
import type { SecretUse } from "../spec/spec.ts";
import { containerOptions } from "./container-options.ts";
import { deployKeys } from "./deploy-keys.ts";
import type { Draft, SpecWriter } from "./draft.ts";
import { readPodmanEnvFile } from "./env-files.ts";
import { type Problems, reject } from "./problems.ts";
import { pathFrom } from "./text-files.ts";
import {
  adds,
  boolean,
  choice,
  expected,
  type KeyReader,
  publishedPort,
  secretTarget,
  sets,
  volume,
  words,
} from "./values.ts";

interface Section {
  readonly file: string;
  /** The last value of another key. */
  lastValue(key: string): string | undefined;
}

const readers: Readonly<Record<string, (value: string, spec: SpecWriter, section: Section) => void>> = {
  Image: sets("container.image", (image) =>
    /\.(image|build)$/.test(image) ? reject(`the unit ${image} is not supported; name the image`) : image,
  ),
  Pull: (text, spec) => {
    const policies = { always: "always", newer: "always", never: "never", missing: undefined } as const;
    spec.setSource({ pull: policies[choice("always", "missing", "never", "newer")(text)] });
  },
  AutoUpdate: deployKeys.AutoUpdate!,
  Exec: sets("container.command", words),
  Entrypoint: sets("container.entrypoint", (text) => jsonWords(text) ?? [text]),
  Environment: (value, spec) => {
    for (const word of words(value)) {
      const equals = word.indexOf("=");
      if (equals < 1) expected("NAME=VALUE, in quotes if the value has spaces", word);
      spec.setVariable(word.slice(0, equals), word.slice(equals + 1));
    }
  },
  EnvironmentFile: (path, spec, { file }) => {
    const variables = readPodmanEnvFile(pathFrom(file, path));
    for (const [name, value] of variables ?? reject(`${path} does not exist; it is read by agent deploy`))
      spec.setVariable(name, value);
  },
  User: (user, spec, { lastValue }) =>
    spec.set("container.user", [user, ...(lastValue("Group") ? [lastValue("Group")] : [])].join(":")),
  Group: (_group, _spec, { lastValue }) => lastValue("User") ?? reject("it needs User="),
  ...Object.fromEntries(
    containerOptions.map(({ quadlet, read, isList }): [string, KeyReader] => [
      quadlet,
      (value, spec) => {
        for (const item of isList ? words(value) : [value]) read(item, spec);
      },
    ]),
  ),
  Memory: deployKeys.Memory!,
  Network: sets("network", (name) =>
    name === "host"
      ? name
      : reject(`the network ${name} is not supported; replicas share the overlay network`),
  ),
  PublishPort: adds("publish", publishedPort),
  Volume: adds("volumes", (text) => volume(text.replace(/^([^/:]+)\.volume:/, "$1:"))),
  Secret: adds("secrets", secret),
  HealthCmd: (text, spec) => {
    if (text === "none") spec.set("imageHealth.disabled", true);
    else spec.set("health.probe", { type: "exec", command: healthCommand(text) });
  },
  HealthInterval: deployKeys.HealthInterval!,
  HealthTimeout: deployKeys.HealthTimeout!,
  HealthRetries: deployKeys.HealthRetries!,
  HealthStartPeriod: deployKeys.HealthStartPeriod!,
  // With `healthy`, a replica is ready once its check passes, which is always the case here.
  Notify: (text, spec) => {
    if (text !== "healthy" && boolean(text)) spec.set("health.probe", { type: "notify" });
  },
};

/** Quadlet reads these as lists, in which quotes belong to the items. */
const listKeys: readonly string[] = [
  ...["Exec", "Environment", "EnvironmentFile", "Network", "PublishPort", "Volume", "Secret"],
  ...containerOptions.filter(({ isList }) => isList).map(({ quadlet }) => quadlet),
];

export const containerKeys: readonly string[] = Object.keys(readers);

export const containerKeyAdvice: Readonly<Record<string, string>> = {
  ContainerName: "remove it, because each replica gets its own name",
  Pod: "deploy each container as a service",
  HealthOnFailure: "remove it, because an unhealthy replica is always restarted",
  Mount: "use Volume=",
};

export function readContainerSection(
  written: readonly LocatedOption[],
  draft: Draft,
  problems: Problems,
): void {
  const options = written.map((option) =>
    listKeys.includes(option.name) ? option : { ...option, value: unquoted(option.value) },
  );
  const { file } = draft.position;
  const section: Section = { file, lastValue: (key) => options.findLast(({ name }) => name === key)?.value };
  if (section.lastValue("Image") === undefined)
    problems.add(draft.position, "Image= is missing from [Container]");
  // Environment= overrides EnvironmentFile=, whichever comes first.
  const rank = ({ name }: LocatedOption): number => (name === "EnvironmentFile" ? 0 : 1);
  for (const { name, value, line } of options.toSorted((a, b) => rank(a) - rank(b))) {
    const origin = { file, line, key: `${name}=` };
    problems.attempt(origin, () => readers[name]!(literal(value), draft.at(origin), section));
  }
}

/** Removes one enclosing pair of double quotes. In `"/bin/check" "a b"`, the first quote encloses only a word. */
function unquoted(value: string): string {
  return /^"[^"]*[^"\\\s]"\s/.test(value) ? value : value.replace(/^"(.*)"$/s, "$1");
}

/** Quadlet passes values through ExecStart=, where systemd expands them. Here nothing does. */
function literal(value: string): string {
  if (value === "") reject("the value is empty; remove the line");
  return value.replace(/%[%A-Za-z]|\$\$|\$\{[^}]*\}/g, (found) => {
    if (found === "%%" || found === "$$") return found.slice(1);
    reject(`${found} is not expanded; write the value itself, or ${found[0]}${found} for the literal text`);
  });
}

function jsonWords(text: string): string[] | null {
  try {
    const list: unknown = JSON.parse(text);
    return Array.isArray(list) && list.every((word) => typeof word === "string") ? list : null;
  } catch {
    return null;
  }
}

function healthCommand(text: string): string[] {
  const [first = "", ...rest] = jsonWords(text) ?? [];
  if (first === "")
    return text.startsWith("CMD ") ? words(text).slice(1) : shell(text.replace(/^CMD-SHELL /, ""));
  if (first === "CMD-SHELL") return shell(rest.join(" "));
  return first === "CMD" ? rest : [first, ...rest];
}

function shell(script: string): string[] {
  return ["/bin/sh", "-c", script];
}

function secret(text: string): SecretUse {
  const [name = "", ...options] = text.split(",");
  let target = name;
  for (const option of options) {
    if (option.startsWith("target=")) target = secretTarget(option.slice("target=".length));
    else if (option !== "type=mount")
      reject(`the option ${option} is not supported; a secret is a file in /run/secrets`);
  }
  return { name, target };
}
