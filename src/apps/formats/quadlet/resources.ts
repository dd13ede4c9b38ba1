/** The keys of [Container] that refer to networks, volumes, images and secrets. */
import { basename, dirname } from "node:path";
import { checkDriver, readNetworkMode } from "../compose/networks.ts";
import { readTmpfs } from "../container-options.ts";
import { type SpecWriter, serviceNameOf } from "../draft.ts";
import { addMount, type Mount, parseMount, secretUse, type VolumeDefinition, volumeName } from "../mounts.ts";
import { reject } from "../problems.ts";
import { pathFrom } from "../text-files.ts";
import { boolean, choice, type KeyReader } from "../values.ts";
import { readSection, unquoted } from "./files.ts";

/** The last values of the `known` keys in a file beside the container's. Null if there is no such file. */
function readUnit<Key extends string>(
  name: string,
  section: string,
  { draft }: SpecWriter,
  known: readonly Key[],
  ignored: RegExp,
): Partial<Record<Key, string>> | null {
  const options = readSection(pathFrom(draft.position.file, name), section);
  for (const option of options ?? []) {
    if (ignored.test(option.name)) draft.problems.ignore(`[${section}] ${option.name}=`);
    else if (!known.includes(option.name as Key))
      draft.problems.add(
        option,
        `${option.name}= is not supported in [${section}]; the supported keys are ${known.join(", ")}`,
      );
  }
  return (
    options &&
    (Object.fromEntries(options.map((option) => [option.name, unquoted(option.value)])) as Partial<
      Record<Key, string>
    >)
  );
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
  if (!name.endsWith(".network"))
    return readNetworkMode(text.replace(/^container:systemd-/, "container:"), spec);
  const ignored =
    /^(Label|Subnet|Gateway|IPRange|IPv6|IPAMDriver|InterfaceName|NetworkDeleteOnStop|ServiceName|DisableDNS|Options)$/;
  const found = readUnit(name, "Network", spec, ["NetworkName", "Internal", "Driver", "DNS"], ignored);
  if (!found)
    spec.warn(
      `${name} is not beside this file, so the network has the defaults; if it has Internal= or NetworkName=, copy it here`,
    );
  const unit = found ?? {};
  checkDriver(unit.Driver ?? "");
  const words = options.split(",").filter(Boolean);
  const { ip, ip6 } = optionsOf(words, "alias", "ip", "ip6");
  for (const address of [ip ?? [], ip6 ?? []].flat())
    spec.draft.fixedAddresses.push({ address, origin: spec.origin });
  const aliases = words.flatMap((word) => /^alias=(.*)/.exec(word)?.[1]?.toLowerCase() ?? []);
  if (unit.DNS) spec.addOnce("container.dnsServers", unit.DNS);
  if (unit.NetworkName) spec.draft.shareNetwork(unit.NetworkName);
  spec.addOnce("networks", {
    name: unit.NetworkName ?? basename(name, ".network"),
    aliases,
    internal: boolean(unit.Internal ?? "false"),
  });
};

/** The volume has the name of its file, which is all that earlier releases knew of it. */
function definitionOf(source: string, spec: SpecWriter): VolumeDefinition {
  if (source.includes("/"))
    reject(`"${source}" is neither a volume nor a path; start a relative path with ./`);
  if (!source.endsWith(".volume")) return { name: source };
  const unit = readUnit(
    source,
    "Volume",
    spec,
    ["Type", "Device", "Options", "Driver"],
    /^(Label|VolumeName|ServiceName|User|Group|UID|GID|Copy)$/,
  );
  choice("local")(unit?.Driver ?? "local");
  return {
    name: basename(source, ".volume"),
    type: unit?.Type,
    device: unit?.Device,
    options: unit?.Options,
  };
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
    "relabel",
    "bind-propagation",
    "tmpfs-size",
    "tmpfs-mode",
  );
  const { source = "", target = reject("destination= is missing"), relabel } = options;
  const flags: string[] = (["ro", "U", "z", "Z"] as const).filter((flag) =>
    boolean(options[flag] ?? "false"),
  );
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
  const [name = "", ...words] = text.replace(/^source=/, "").split(",");
  const {
    type = "mount",
    target = name,
    ...access
  } = optionsOf(words, "type", "target", "uid", "gid", "mode");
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
    reject(`the unit ${image} is not supported; build the image, run agent image push, and name it here`);
  const named = image.endsWith(".image")
    ? readUnit(image, "Image", spec, ["Image"], /^(ServiceName|Retry|RetryDelay|Policy)$/)?.Image
    : image;
  spec.set("container.image", named ?? reject(`${image} does not exist beside this file, or has no Image=`));
};
