/** The [Container] and [Pod] sections of Quadlet files (podman-systemd.unit(5)). */
import { basename } from "node:path";
import { jsonOrNull } from "../../../../base/json.ts";
import {
  containerOptions,
  readAlias,
  readDevice,
  readSecurityOption,
  readSwapLimit,
} from "../container-options.ts";
import { deployKeys } from "../deploy-keys.ts";
import { type Draft, type SpecWriter, serviceNameOf } from "../draft.ts";
import { readPodmanEnvFile } from "../env-files.ts";
import { readPorts } from "../ports.ts";
import { entryOf, reject } from "../problems.ts";
import { startPod } from "../relations.ts";
import { pathFrom } from "../text-files.ts";
import {
  boolean,
  choice,
  cpuLimit,
  expected,
  type KeyReader,
  memoryLimit,
  sets,
  verbatim,
  words,
} from "../values.ts";
import { expanded, expandedWords, unitVariable } from "./expand.ts";
import { effective, type FileOption, readSection, unquoted } from "./files.ts";
import { keysWithoutEffect, refusedKeys } from "./keys.ts";
import { readImage, readMount, readNetwork, readSecret, readVolume } from "./resources.ts";

const eachWord =
  (read: KeyReader): KeyReader =>
  (value, spec) => {
    for (const word of words(value)) read(word, spec);
  };
const security =
  (prefix: string): KeyReader =>
  (value, spec) =>
    readSecurityOption(prefix + value, spec);
const securityIf =
  (option: string): KeyReader =>
  (value, spec) =>
    boolean(value) && readSecurityOption(option, spec);
const fixedAddress: KeyReader = (address, { draft, origin }) =>
  draft.fixedAddresses.push({ address, origin });

const readVariable: KeyReader = (word, spec) => {
  const equals = word.indexOf("=");
  if (equals > 0) spec.setVariable(word.slice(0, equals), word.slice(equals + 1));
  else if (unitVariable(word, spec) !== undefined) spec.setVariable(word, expanded(`\${${word}}`, spec));
  else if (equals === 0) expected("NAME=VALUE", "=...");
  else
    spec.warn(
      "as in Quadlet, a word without = sets nothing; if a value has spaces, put the assignment in quotes",
    );
};

const readEnvironmentFile: KeyReader = (path, spec) => {
  const variables = readPodmanEnvFile(
    pathFrom(spec.draft.position.file, path),
    (name) => unitVariable(name, spec),
    spec.draft.problems,
  );
  for (const [name, value] of variables ?? reject(`${path} does not exist; it is read by agent deploy`))
    spec.setVariable(name, value);
};

const readers: Readonly<Record<string, KeyReader>> = {
  Image: readImage,
  Pull: (text, spec) => {
    const policies = { always: "always", newer: "always", never: "never", missing: undefined } as const;
    spec.setSource({ pull: policies[choice("always", "missing", "never", "newer")(text)] });
  },
  AutoUpdate: (text, spec) => text === "disabled" || deployKeys.AutoUpdate!(text, spec),
  Exec: sets("container.command", words),
  Entrypoint: sets("container.entrypoint", (text) => jsonWords(text) ?? [text]),
  Environment: eachWord(readVariable),
  EnvironmentFile: readEnvironmentFile,
  User: sets("container.user", verbatim),
  Group: (group, spec) => {
    const user = spec.draft.get("container.user") ?? reject("it needs User=");
    spec.draft.unset("container.user");
    spec.set("container.user", `${user}:${group}`);
  },
  ...Object.fromEntries(
    containerOptions.flatMap(({ quadlet, read, isList }) =>
      quadlet ? [[quadlet, isList ? eachWord(read) : read]] : [],
    ),
  ),
  Memory: memoryLimit,
  Network: readNetwork,
  IP: fixedAddress,
  IP6: fixedAddress,
  Pod: (file, { draft, origin }) => {
    draft.networkOf = { name: serviceNameOf(`${basename(file, ".pod")}-pod`), origin };
  },
  PublishPort: readPorts,
  Volume: readVolume,
  Mount: readMount,
  Secret: eachWord(readSecret),
  ReadOnlyTmpfs: (text) =>
    boolean(text) || reject("a read-only container always has /tmp and /run; mount them with Tmpfs=PATH:ro"),
  NoNewPrivileges: securityIf("no-new-privileges"),
  SecurityLabelDisable: securityIf("label=disable"),
  SecurityLabelNested: securityIf("label=nested"),
  SecurityLabelType: security("label=type:"),
  SecurityLabelFileType: security("label=filetype:"),
  SecurityLabelLevel: security("label=level:"),
  SeccompProfile: security("seccomp="),
  AppArmor: security("apparmor="),
  Mask: eachWord(security("mask=")),
  Unmask: eachWord(security("unmask=")),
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
    if (text === "healthy" || !boolean(text)) return;
    if (spec.draft.originOf("health.probe")?.key === "HealthCmd=")
      spec.warn("HealthCmd= decides when a replica is ready");
    else spec.set("health.probe", { type: "notify" });
  },
  PodmanArgs: podmanArguments(() => true),
};

/** Quotes belong to the words of these. */
const wordKeys: readonly string[] = [
  "Environment",
  "Secret",
  "Mask",
  "Unmask",
  "PodmanArgs",
  ...containerOptions.flatMap(({ quadlet, isList }) => (isList && quadlet) || []),
];
const listKeys: readonly string[] = [
  ...wordKeys,
  "EnvironmentFile",
  "Network",
  "PublishPort",
  "Volume",
  "Mount",
];

export const appliedKeys: readonly string[] = Object.keys(readers);
export const containerKeys: readonly string[] = [...appliedKeys, ...keysWithoutEffect, ...refusedKeys.keys()];

/** The keys of [Pod] that set up its network, and those that its containers inherit. */
const podReaders: Readonly<Record<string, KeyReader>> = {
  PodName: readAlias,
  Network: readNetwork,
  NetworkAlias: eachWord(readAlias),
  PublishPort: readPorts,
  IP: fixedAddress,
  IP6: fixedAddress,
  PodmanArgs: podmanArguments((flag) => podNetworkFlags.test(flag)),
};
const podNetworkFlags = /^(name|network|network-alias|publish|ip)$/;
const inheritedKeys = [
  "AddHost",
  "DNS",
  "DNSOption",
  "DNSSearch",
  "HostName",
  "ShmSize",
  "Volume",
  "UserNS",
  "UIDMap",
  "GIDMap",
  "Label",
  "PodmanArgs",
];
export const podKeys: readonly string[] = [
  ...Object.keys(podReaders),
  ...inheritedKeys,
  "ServiceName",
  "ExitPolicy",
  "StopTimeout",
];

export function readContainerSection(written: readonly FileOption[], draft: Draft): void {
  const pod = written.findLast(({ name }) => name === "Pod")?.value;
  const inherited =
    (pod && readSection(pathFrom(draft.position.file, unquoted(pod)), "Pod", draft.problems)) || [];
  const options = effective(
    [...inherited.filter(({ name }) => inheritedKeys.includes(name)), ...written],
    (key) => listKeys.includes(key),
  );
  if (!options.some(({ name }) => name === "Image"))
    draft.problems.add(draft.position, "Image= is missing from [Container]");
  // Environment= overrides EnvironmentFile=, whichever comes first.
  const rank = ({ name }: FileOption): number =>
    ({ EnvironmentFile: 0, Group: 2, Notify: 2, PodmanArgs: 3 })[name] ?? 1;
  for (const option of options.toSorted((a, b) => rank(a) - rank(b)))
    readOption(
      option,
      option.section === "Pod" && option.name === "PodmanArgs"
        ? podmanArguments((flag) => !podNetworkFlags.test(flag))
        : readers[option.name],
      draft,
    );
  if (pod && draft.networkOf && (draft.get("networks") ?? draft.get("network"))) {
    draft
      .at(draft.networkOf.origin)
      .warn("as in podman, a container with Network= does not share its pod's network");
    draft.at(draft.networkOf.origin).addOnce("dependsOn", draft.networkOf.name);
    draft.networkOf = undefined;
  }
  // Quadlet's name for the container.
  if (draft.get("networks") && !options.some(({ name }) => name === "ContainerName"))
    readAlias(`systemd-${draft.name}`, draft.at(draft.originOf("networks")!));
}

/** The service of a pod holds its names and ports, as podman's infra container does. */
export function readPodSection(written: readonly FileOption[], draft: Draft): void {
  for (const option of effective(written, (key) => listKeys.includes(key)).filter(
    ({ name }) => name in podReaders || !inheritedKeys.includes(name),
  ))
    readOption(option, podReaders[option.name], draft);
  const spec = draft.at({ ...draft.position, key: "[Pod]" });
  spec.add("unit", { section: "Service", name: "ExecStart", value: "/bin/sleep infinity" });
  if (draft.get("rollout.healthyForMs") === undefined) spec.set("rollout.healthyForMs", 0);
  draft.unset("container");
  startPod(draft);
}

function readOption(
  { file, line, name, value }: FileOption,
  read: KeyReader | undefined,
  draft: Draft,
): void {
  const spec = draft.at({ file, line, key: `${name}=` });
  const advice = refusedKeys.get(name);
  if (advice && value !== "false") draft.problems.add(spec.origin, `${name}= is not supported: ${advice}`);
  else if (!read) draft.problems.ignore(`${name}=`);
  else
    draft.problems.attempt(spec.origin, () =>
      read(
        name === "Exec" || wordKeys.includes(name)
          ? expandedWords(value, spec)
          : expanded(unquoted(value), spec),
        spec,
      ),
    );
}

const shortFlags: Readonly<Record<string, string>> = {
  e: "env",
  v: "volume",
  p: "publish",
  u: "user",
  w: "workdir",
  h: "hostname",
  l: "label",
  m: "memory",
  t: "tty",
  i: "interactive",
  net: "network",
};
const switches = /^(privileged|init|read-only|tty|interactive|no-healthcheck|rm|replace)$/;
const flagsWithoutEffect =
  /^(log-level|log-driver|log-opt|expose|rm|replace|health-on-failure|infra-name|cgroups|exit-policy)$/;

const flagReaders: Readonly<Record<string, KeyReader | undefined>> = {
  ...Object.fromEntries(
    containerOptions.map(({ flag, read }) => [
      flag,
      /^cap-/.test(flag)
        ? (list: string, spec: SpecWriter) => eachWord(read)(list.replaceAll(",", " "), spec)
        : read,
    ]),
  ),
  ...{
    env: readVariable,
    "env-file": readEnvironmentFile,
    volume: readVolume,
    mount: readMount,
    publish: readPorts,
    network: readNetwork,
    secret: readSecret,
  },
  ...{
    user: readers.User,
    entrypoint: readers.Entrypoint,
    pull: readers.Pull,
    memory: memoryLimit,
    cpus: cpuLimit,
    "memory-swap": readSwapLimit,
    gpus: (text, spec) => readDevice(`nvidia.com/gpu=${text}`, spec),
    ip: fixedAddress,
  },
  ...{
    "no-healthcheck": sets("imageHealth.disabled", boolean),
    "health-cmd": readers.HealthCmd,
    "health-interval": readers.HealthInterval,
    "health-timeout": readers.HealthTimeout,
    "health-retries": readers.HealthRetries,
    "health-start-period": readers.HealthStartPeriod,
  },
};

/** Quadlet puts these flags last, so they override the keys. */
function podmanArguments(applies: (flag: string) => boolean): KeyReader {
  return (text, spec) => {
    const set: SpecWriter["set"] = (field, value) => {
      spec.draft.unset(field);
      spec.set(field, value);
    };
    const flags = parseFlags(text).filter(([flag]) => applies(flag));
    for (const [flag, value] of flags.sort(([a], [b]) => Number(b === "memory") - Number(a === "memory"))) {
      const read = flagReaders[flag];
      if (read) read(value, { ...spec, set });
      else spec.draft.problems.ignore(`--${flag}`);
    }
  };
}

function parseFlags(text: string): [flag: string, value: string][] {
  const flags: [string, string][] = [];
  const rest = words(text).flatMap((word) => (/^-(it|ti)$/.test(word) ? ["-i", "-t"] : word));
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    const [, written = expected("a flag", word), inline] = /^--?([\w-]+)(?:=(.*))?$/s.exec(word) ?? [];
    const flag = entryOf(shortFlags, written) ?? written;
    if (!entryOf(flagReaders, flag) && !flagsWithoutEffect.test(flag))
      reject(`the flag --${flag} is not supported; only those that match a supported key are`);
    const value =
      inline ?? (switches.test(flag) ? "true" : (rest.shift() ?? reject(`--${flag} needs a value`)));
    flags.push([flag, value]);
  }
  return flags;
}

function jsonWords(text: string): string[] | null {
  const list: unknown = jsonOrNull(text);
  return Array.isArray(list) && list.every((word) => typeof word === "string") ? list : null;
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
