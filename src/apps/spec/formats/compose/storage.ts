/** The volumes, configs and secrets of a Compose service. */

import { posix } from "node:path";
import { readTmpfs } from "../container-options.ts";
import type { Draft } from "../draft.ts";
import { readLocalFile } from "../local-files.ts";
import {
  addMount,
  fileMode,
  isWindowsPath,
  type Mount,
  parseMount,
  secretUse,
  type VolumeDefinition,
  volumeName,
} from "../mounts.ts";
import { reject } from "../problems.ts";
import { namesSlot } from "../templates.ts";
import { boolean, bytes, choice, sharingKind, wholeNumber } from "../values.ts";
import { externalName } from "./networks.ts";
import type { ComposeValue, Project } from "./value.ts";

const secretBytesMax = 64 * 1024;

const isSet = (value: ComposeValue | undefined): boolean => boolean(value?.text() ?? "false");

/** Calls the function that `parse` returns for the last item with each target, so that an override replaces a mount. */
function eachTarget(
  list: ComposeValue,
  parse: (item: ComposeValue) => [target: string, add: () => void],
): void {
  const last = new Map<string, () => void>();
  list.eachItem((item) => {
    const [target, add] = parse(item);
    last.set(posix.resolve("/", target), () => item.attempt(add));
  });
  for (const add of last.values()) add();
}

export function readVolumes(volumes: ComposeValue, draft: Draft, project: Project): void {
  eachTarget(volumes, (item) => {
    const spec = draft.at(item.origin);
    const mount = item.kind === "mapping" ? longMount(item) : { ...parseMount(item.text()), create: true };
    if (typeof mount === "string") return [mount.split(":")[0]!, () => readTmpfs(mount, spec)];
    const source = item.withHome(mount.source);
    // Docker starts a relative target at the root. In `/cache:ro`, the author meant an option.
    const target = mount.target.replace(/^(?!r[ow]$)(?=\w)/, "/");
    return [
      target,
      () =>
        addMount({ ...mount, source, target }, spec, item.node.source.directory, (key) =>
          definitionOf(key, draft, project),
        ),
    ];
  });
}

/** A string is a tmpfs. */
function longMount(item: ComposeValue): Mount | string {
  const fields = item.fields("type", "source", "target", "read_only", "bind", "volume", "tmpfs");
  const type = choice("volume", "bind", "tmpfs")(fields.type?.text() ?? "volume");
  const [source, target] = [
    fields.source?.text() ?? "",
    fields.target?.text() ?? reject("target is missing"),
  ];
  const { create_host_path, selinux, propagation } =
    fields.bind?.fields("create_host_path", "selinux", "propagation") ?? {};
  const { size, mode } = fields.tmpfs?.fields("size", "mode") ?? {};
  const flags = [
    isSet(fields.read_only) && "ro",
    isSet(fields.volume?.fields("nocopy").nocopy) && "nocopy",
    selinux && choice("z", "Z")(selinux.text()),
    propagation?.text(),
  ].flatMap((flag) => flag || []);
  if (type === "tmpfs")
    return `${target}:${[...flags, size && `size=${bytes(size.text())}`, mode && `mode=${octal(mode)}`].filter(Boolean)}`;
  if (type === "bind" && source === "") reject("source is missing");
  return {
    source: type === "bind" && !/^[/.~]/.test(source) && !isWindowsPath(source) ? `./${source}` : source,
    target,
    flags,
    create: isSet(create_host_path),
  };
}

/** YAML reads a number without a leading zero as decimal. */
function octal(mode: ComposeValue): string {
  const text = mode.text();
  return mode.node.isPlain && /^[1-9]\d*$/.test(text) ? Number(text).toString(8) : text.replace(/^0o/, "");
}

function definitionOf(key: string, draft: Draft, project: Project): VolumeDefinition {
  const fields = project
    .declared("volumes", key)
    .fields("name", "external", "driver", "driver_opts", "x-argosy");
  let sharing: VolumeDefinition["sharing"];
  fields["x-argosy"]?.attempt((settings) =>
    settings.readKeys({
      Sharing: (value) => {
        sharing = sharingKind(value.text());
      },
    }),
  );
  const external = externalName(key, fields);
  const isPerSlot = !fields.driver_opts && namesSlot(external || `${fields.name?.node.value}`);
  if (isPerSlot && sharing === "shared")
    reject(`the name of ${key} has .Task.Slot, which makes it per-replica; remove that, or Sharing`);
  if (isPerSlot) sharing = "per-replica";
  const isPerService = /\{\{[^}]*\.Service\./.test(external || `${fields.name?.node.value}`);
  if (isPerService && external)
    reject(
      `the name of the external volume ${key} would be the same for all services; write it out, or use ${volumeName(external)} if it exists already`,
    );
  if (isPerService) draft.perServiceVolumes.add(volumeName(key));
  if (external) return { name: external, isExternal: true, sharing };
  const driver = fields.driver?.text() || "local";
  if (driver !== "local") {
    fields.driver!.attempt(() =>
      reject(
        `the plugin ${driver} is not supported; use NFS, or remove the driver and move the volume with agent volume move ID`,
      ),
    );
    return { name: key };
  }
  // In Docker, two projects would then write to one volume.
  if (!isPerSlot) fields.name?.ignore();
  const { type, device, o, size } = fields.driver_opts?.fields("type", "device", "o", "size") ?? {};
  if (size) size.problems.warn(size.origin, "a volume has no size limit, and can fill its disk");
  return {
    name: key,
    sharing,
    type: type?.text(),
    device: device?.withHome(device.text()),
    options: o?.text(),
  };
}

function referenceOf(
  item: ComposeValue,
): { key: string; target: string } & Record<"uid" | "gid" | "mode", string | undefined> {
  const { source, target, uid, gid, mode } = item.shortFor("source", "target", "uid", "gid", "mode");
  const key = source?.text() ?? reject("source is missing");
  return {
    key,
    target: target?.text() ?? key,
    uid: uid?.text(),
    gid: gid?.text(),
    mode: mode && octal(mode),
  };
}

function variableOf(name: ComposeValue): string {
  return name.variables(name.text()) ?? reject(`the variable ${name.text()} is not set`);
}

/** Adds the value of a declared secret to the deploy, unless it is external. Returns its name in the cluster. */
export function defineSecret(key: string, draft: Draft, project: Project): string {
  const declared = project.declared("secrets", key);
  const { file, environment, ...fields } = declared.fields("name", "external", "file", "environment");
  const external = externalName(key, fields);
  if (external) return external;
  const name = fields.name?.text() ?? key;
  declared.attempt(() => {
    const value = file
      ? Buffer.from(readLocalFile(file.path(), draft)[0]!.data, "base64")
      : Buffer.from(variableOf(environment ?? reject("it needs file, environment or external: true")));
    if (value.length === 0 || value.length > secretBytesMax)
      reject(`the value has ${value.length} bytes; a secret must have 1 to ${secretBytesMax}`);
    draft.secretValues.set(name, value.toString("base64"));
  });
  return name;
}

export function readSecrets(secrets: ComposeValue, draft: Draft, project: Project): void {
  eachTarget(secrets, (item) => {
    const { key, target, ...access } = referenceOf(item);
    return [
      posix.resolve("/run/secrets", target),
      () =>
        draft.at(item.origin).add("secrets", secretUse(defineSecret(key, draft, project), target, access)),
    ];
  });
}

/** An external config is a secret of the cluster. */
export function readConfigs(configs: ComposeValue, draft: Draft, project: Project): void {
  eachTarget(configs, (item) => {
    const { key, target: path, uid, gid, mode } = referenceOf(item);
    const target = posix.resolve("/", path);
    const { file, content, environment, ...fields } = project
      .declared("configs", key)
      .fields("name", "external", "file", "content", "environment");
    const external = externalName(key, fields);
    if (external)
      return [
        target,
        () => draft.at(item.origin).add("secrets", secretUse(external, target, { uid, gid, mode })),
      ];
    const inline = (): string =>
      Buffer.from(
        content?.text() ??
          variableOf(environment ?? reject(`${key} needs file, content, environment or external: true`)),
      ).toString("base64");
    const [root, ...below] = file
      ? readLocalFile(file.path(), draft)
      : [{ path: "", type: "file", mode: 0o444, uid: 0, gid: 0, data: inline() } as const];
    const access = {
      uid: wholeNumber(uid ?? "0"),
      gid: wholeNumber(gid ?? "0"),
      mode: mode ? fileMode(mode) : root!.mode | 0o444,
    };
    return [
      target,
      () =>
        draft.storedFiles.push({ target, entries: [{ ...root!, ...access }, ...below], origin: item.origin }),
    ];
  });
}
