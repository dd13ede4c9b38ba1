/** The keys of [Container] that refer to networks, volumes, images and secrets. */
import { basename, dirname } from "node:path";
import { checkDriver, readNetworkMode } from "../compose/networks.ts";
import { readTmpfs } from "../container-options.ts";
import { type SpecWriter, serviceNameOf } from "../draft.ts";
import {
  addMount,
  isBind,
  type Mount,
  parseMount,
  secretUse,
  type VolumeDefinition,
  volumeName,
} from "../mounts.ts";
import { reject } from "../problems.ts";
import { pathFrom } from "../text-files.ts";
import { boolean, choice, expected, type KeyReader, sharingKind } from "../values.ts";
import { expanded } from "./expand.ts";
import { readSection, unquoted } from "./files.ts";

/** The values of the `known` keys in a file beside the container's. Null if there is no such file. */
function readUnit<Key extends string>(
  name: string,
  section: string,
  { draft }: SpecWriter,
  known: readonly Key[],
  ignored: RegExp,
): Partial<Record<Key, string[]>> | null {
  const options = readSection(pathFrom(draft.position.file, name), section, draft.problems);
  const values: Partial<Record<Key, string[]>> = {};
  for (const option of options ?? []) {
    const key = known.find((each) => each === option.name);
    if (key) values[key] = [...(values[key] ?? []), unquoted(option.value)];
    else if (ignored.test(`${option.name}=${unquoted(option.value)}`))
      draft.problems.ignore(`[${section}] ${option.name}=`);
    else
      draft.problems.add(
        option,
        `${option.name}= is not supported in [${section}]; the supported keys are ${known.join(", ")}`,
      );
  }
  return options && values;
}

/** `a=1,b` with only these keys. */
function optionsOf<Key extends string>(
  words: readonly string[],
  ...known: Key[]
): Partial<Record<Key, string>> {
  return Object.fromEntries(
    words.map((word) => {
      const [name = "", value = "true"] = word.split(/=(.*)/s);
      return known.includes(name as Key)
        ? [name, value]
        : reject(`the option ${name} is not supported; the options are ${known.join(", ")}`);
    }),
  ) as Partial<Record<Key, string>>;
}

export const readNetwork: KeyReader = (text, spec) => {
  const [name = "", options = ""] = text.split(/:(.*)/s);
  if (name === "ns") reject("a namespace of the host is not supported; name a container, or use a pod");
  if (name.endsWith(".container"))
    return readNetworkMode(`container:${serviceNameOf(basename(name, ".container"))}`, spec);
  if (name === "container") return readNetworkMode(text.replace(":systemd-", ":"), spec);
  const words = options.split(",").filter((word) => !/^($|mtu=|port_handler=)/.test(word));
  const { ip, ip6 } = optionsOf(words, "alias", "ip", "ip6");
  for (const address of [ip ?? [], ip6 ?? []].flat())
    spec.draft.fixedAddresses.push({ address, origin: spec.origin });
  const aliases = words.flatMap((word) => /^alias=(.*)/.exec(word)?.[1]?.toLowerCase() ?? []);
  if (name.endsWith(".network")) joinNetworkFile(name, aliases, spec);
  else readNetworkMode(name, spec, aliases);
};

function joinNetworkFile(name: string, aliases: readonly string[], spec: SpecWriter): void {
  const ignored =
    /^(Label|Subnet|Gateway|IPRange|IPv6|IPAMDriver|InterfaceName|NetworkDeleteOnStop|ServiceName|DisableDNS)=|^Options=((mtu|metric|isolate)(=\w+)?[, ]*)+$/;
  const unit = readUnit(name, "Network", spec, ["NetworkName", "Internal", "Driver", "DNS"], ignored);
  if (!unit)
    spec.warn(
      `${name} is not beside this file, so the network has the defaults; if it has Internal= or NetworkName=, copy it here`,
    );
  checkDriver(unit?.Driver?.at(-1) ?? "");
  for (const server of unit?.DNS ?? []) spec.addOnce("container.dnsServers", server);
  const stem = basename(name, ".network");
  const shared = unit?.NetworkName?.at(-1)?.replace(/%[Np]/g, `${stem}-network`);
  if (shared) spec.draft.shareNetwork(shared);
  spec.addOnce("networks", {
    name: shared ?? stem,
    aliases,
    internal: boolean(unit?.Internal?.at(-1) ?? "false"),
  });
}

/**
 * Earlier releases did not read the file, and their deploys must keep working. So the volume has the name of its file, and a key that
 * cannot be applied gets a warning instead of an error.
 */
function definitionOf(source: string, spec: SpecWriter): VolumeDefinition {
  if (source.includes("/"))
    reject(`"${source}" is neither a volume nor a path; start a relative path with ./`);
  if (!source.endsWith(".volume")) return { name: source };
  const { position, problems } = spec.draft;
  const name = basename(source, ".volume");
  const section = readSection(pathFrom(position.file, source), "Volume", problems) ?? [];
  const [type = "", device = "", options = ""] = ["Type", "Device", "Options"].map((key) =>
    unquoted(section.findLast((option) => option.name === key)?.value ?? ""),
  );
  const isMount =
    type === "tmpfs" || (device !== "" && (isBind({ type, options }) || /^(nfs4?|cifs)$/.test(type)));
  for (const { file, line, name: key, value } of section) {
    const advice = /^(User|Group|UID|GID)$/.test(key)
      ? "add :U to Volume="
      : key === "Copy"
        ? "add :nocopy to Volume="
        : "mount it on the host, and use its path";
    if (/^(Label=|VolumeName=|ServiceName=|Driver=local$|Copy=true$)/.test(`${key}=${value}`))
      problems.ignore(`[Volume] ${key}=`);
    else if (key === "Sharing") problems.add({ file, line }, "Sharing= belongs in the section [X-Deploy]");
    else if (!(isMount && /^(Type|Device|Options)$/.test(key)))
      problems.warn(
        { file, line, key },
        `it is not applied, and ${name} is an ordinary named volume; ${advice}`,
      );
  }
  const sharing = sharingOf(source, spec);
  if (!isMount) return { name, sharing };
  spec.warn(
    `${source} mounts ${device || type}; if an earlier release created the named volume ${name} for it, copy that data over`,
  );
  return { name, sharing, type, device: expanded(device, spec), options };
}

function sharingOf(source: string, { draft }: SpecWriter): VolumeDefinition["sharing"] {
  let sharing: VolumeDefinition["sharing"];
  for (const { file, line, name, value } of readSection(
    pathFrom(draft.position.file, source),
    "X-Deploy",
    draft.problems,
  ) ?? [])
    draft.problems.attempt({ file, line, key: name }, () => {
      if (name !== "Sharing") reject("a volume supports only Sharing= in [X-Deploy]");
      sharing = sharingKind(unquoted(value));
    });
  return sharing;
}

function add(mount: Mount, spec: SpecWriter): void {
  // The host checks a path before the unit's own commands could create it.
  const create = spec.draft
    .list<{ name: string; value: string }>("unit")
    .some(({ name, value }) => name === "ExecStartPre" && /\bmkdir\b/.test(value));
  addMount({ ...mount, create }, spec, dirname(spec.draft.position.file), (source) =>
    definitionOf(source, spec),
  );
}

export const readVolume: KeyReader = (text, spec) => add(parseMount(text), spec);

export const readMount: KeyReader = (text, spec) => {
  const words = text.split(",").map((word) =>
    word
      .replace(/^src=/, "source=")
      .replace(/^(dst|dest|destination)=/, "target=")
      .replace(/^readonly\b/, "ro")
      .replace(/^chown\b/, "U"),
  );
  const options = optionsOf(
    words,
    "type",
    "source",
    "target",
    "ro",
    "rw",
    "U",
    "z",
    "Z",
    "noexec",
    "nosuid",
    "nodev",
    "relabel",
    "sharing",
    "bind-propagation",
    "tmpfs-size",
    "tmpfs-mode",
  );
  const { source = "", target = reject("destination= is missing"), relabel } = options;
  const flags: string[] = (["ro", "U", "z", "Z", "noexec", "nosuid", "nodev"] as const).filter((flag) =>
    boolean(options[flag] ?? "false"),
  );
  if (options.sharing !== undefined) flags.push(`sharing=${options.sharing}`);
  if (options.rw === "false") flags.push("ro");
  if (choice("volume", "bind", "tmpfs")(options.type ?? "volume") === "tmpfs")
    return readTmpfs(
      `${target}:${[...flags, ...words.flatMap((word) => /^tmpfs-(.*)/.exec(word)?.[1] ?? [])]}`,
      spec,
    );
  add(
    {
      source,
      target,
      flags: [...flags, options["bind-propagation"] ?? "", relabel ? (relabel === "shared" ? "z" : "Z") : ""],
    },
    spec,
  );
};

export const readSecret: KeyReader = (text, spec) => {
  const words = text.split(",").map((word) => (word.includes("=") ? word : `source=${word}`));
  if (words.filter((word) => word.startsWith("source=")).length !== 1)
    expected("NAME[,OPTION=VALUE...]", text);
  const {
    source: name = "",
    type = "mount",
    target = name,
    ...access
  } = optionsOf(words, "source", "type", "target", "uid", "gid", "mode");
  const isVariable = choice("mount", "env")(type) === "env";
  spec.add(
    "secrets",
    isVariable
      ? { name, target: volumeName(`env-${target}`), variable: target, fileMode: 0 }
      : secretUse(name, target, access),
  );
};

export const readImage: KeyReader = (image, spec) => {
  if (image.endsWith(".build"))
    reject(
      `the unit ${image} is not supported; build the image, run agent image push IMAGE, and name it here`,
    );
  const named = image.endsWith(".image")
    ? readUnit(image, "Image", spec, ["Image"], /^(ServiceName|Retry|RetryDelay|Policy)=/)?.Image?.at(-1)
    : image;
  spec.set("container.image", named ?? reject(`${image} does not exist beside this file, or has no Image=`));
};
