/** The mounts of a container, whichever format names them. */

import { hash } from "node:crypto";
import { posix, resolve } from "node:path";
import type { SecretUse, VolumeSpec } from "../model/spec.ts";
import type { SpecWriter } from "./draft.ts";
import { reject } from "./problems.ts";
import { namesSlot } from "./templates.ts";
import { withSlashes } from "./text-files.ts";
import { agreedSharing, expected, relabeling, sharingIn, wholeNumber } from "./values.ts";

export interface Mount {
  /** Empty for an anonymous volume. */
  readonly source: string;
  readonly target: string;
  readonly flags: readonly string[];
  readonly create?: boolean;
}

/** What the declaration of a named volume says. The last three are the options of Docker's and podman's local driver. */
export interface VolumeDefinition {
  readonly name: string;
  readonly isExternal?: boolean;
  readonly sharing?: VolumeSpec["sharing"];
  readonly type?: string | undefined;
  readonly device?: string | undefined;
  readonly options?: string | undefined;
}

const applied = ["U", "nocopy", "noexec", "nosuid", "nodev", "shared", "rshared", "slave", "rslave"] as const;
const otherFlags =
  /^(|ro|rw|z|Z|(from|sharing)=.*|cached|delegated|consistent|r?private|rbind|exec|suid|dev|copy)$/;

/** True for `C:\data`, `C:/data` and `\\server\share`. */
export function isWindowsPath(text: string): boolean {
  return /^([a-z]:[\\/]|\\\\)/i.test(text);
}

/** `[SOURCE:]TARGET[:OPTIONS]`. */
export function parseMount(text: string): Mount {
  // Without a second path, `c:/data` mounts the volume c.
  const hasDrive = isWindowsPath(text) && text.includes(":/", 2);
  const parts = text.split(hasDrive ? /(?<!^.):/ : ":");
  const [source = "", target = "", options = "", ...more] = parts.length === 1 ? ["", text] : parts;
  if (more.length > 0 || (parts.length > 1 && source === "")) expected("SOURCE:PATH or SOURCE:PATH:ro", text);
  return { source, target, flags: options.split(",") };
}

/** A relative source starts at `directory`. `definitionOf` is called for a named volume. */
export function addMount(
  mount: Mount,
  spec: SpecWriter,
  directory: string,
  definitionOf: (name: string) => VolumeDefinition,
): void {
  const { source, target, flags, create } = mount;
  if (isWindowsPath(source))
    reject(
      `${source} is a Windows path, which no host has; use a relative path such as ./data, or a named volume`,
    );
  const options = applied.filter((option) => flags.includes(option));
  const unknown = flags.find((flag) => !otherFlags.test(flag) && !options.some((option) => option === flag));
  if (unknown)
    reject(
      `the mount option "${unknown}" is not supported; the options are ro, rw, z, Z, ${applied.join(", ")}, sharing=KIND and from=SERVICE`,
    );
  const owner = flags.findLast((flag) => flag.startsWith("from="))?.slice("from=".length);
  const readOnly = flags.includes("ro");
  const volume: VolumeSpec = {
    source,
    target,
    readOnly,
    ...(owner !== undefined && { owner }),
    ...sharingIn(namesSlot(source) && !source.startsWith("/") ? [...flags, "sharing=per-replica"] : flags),
    ...relabeling(source, flags),
    ...(options.length > 0 && { options }),
  };
  if (source.startsWith("/") && volume.sharing === "shared" && namesSlot(source))
    reject("a host path cannot have both .Task.Slot and sharing=shared; remove one of them");
  if (/\/(docker|podman)\.sock$/.test(source))
    spec.warn(
      `${source} does not show or control the cluster's services, so discovery by labels, automatic updates and container dashboards will not work`,
    );
  if (source === "") spec.draft.anonymousVolumes.push({ volume, origin: spec.origin });
  else if (source.startsWith("/"))
    spec.addOnce("volumes", {
      ...volume,
      source: source.includes("/..") ? posix.resolve(source) : source,
      // As in Swarm, the directory of a slot must exist.
      ...(create && !namesSlot(source) && { create }),
    });
  else if (source.startsWith("."))
    spec.draft.localMounts.push({
      path: resolve(directory, withSlashes(source)),
      volume,
      origin: spec.origin,
    });
  else addNamedVolume(volume, definitionOf(source), spec, directory);
}

function addNamedVolume(
  mount: VolumeSpec,
  { name, isExternal, sharing, type, device, options = "" }: VolumeDefinition,
  spec: SpecWriter,
  directory: string,
): void {
  const volume = { ...mount, ...agreedSharing(mount.sharing, sharing) };
  const { target, readOnly } = volume;
  if (type && type !== "tmpfs" && !isBind({ type, options }) && volume.sharing === "per-replica")
    reject(
      `the ${type} volume ${name} cannot be ${volume.sharing}; remove that setting, or the volume's type`,
    );
  const restrictions = ["ro", "noexec", "nosuid", "nodev"].filter((flag) =>
    [readOnly && "ro", ...(volume.options ?? []), ...options.split(",")].includes(flag),
  );
  const allOptions = [...new Set([...options.split(","), ...restrictions])].filter(Boolean);
  if (isExternal) {
    spec.add("volumes", { ...volume, source: volumeName(name), owner: "external.default" });
    spec.draft.expectedData.push({ target, path: "DIRECTORY" });
  } else if (!type && !device && !options) spec.add("volumes", { ...volume, source: volumeName(name) });
  else if (type === "tmpfs")
    spec.draft.tmpfsVolumes.push({ name, volume, options: allOptions, origin: spec.origin });
  else if (device && isBind({ type, options }))
    addMount(
      {
        source: device.replace(/^(?![/.])/, "./"),
        target,
        flags: [...restrictions, volume.sharing ? `sharing=${volume.sharing}` : ""],
      },
      spec,
      directory,
      () => ({ name }),
    );
  else if (device && (type === "nfs" || type === "nfs4" || type === "cifs")) {
    if (/\bpass(word)?=/.test(options))
      spec.warn("viewers and all hosts can read the password; use credentials=FILE");
    // Docker calls mount(2), but podman runs mount.nfs, which needs the server in the device.
    const server = /(?:^|,)addr=([^,]+)/.exec(options)?.[1] ?? "";
    spec.add("container.remoteVolumes", {
      type,
      device: device.startsWith(":") ? server + device : device,
      options: allOptions.filter((option) => !(readOnly && option === "ro")).join(),
      target,
      readOnly,
    });
  } else
    reject(
      `the options of the volume ${name} are not supported; use the type nfs, cifs or tmpfs, or mount the device on the host and use its path`,
    );
}

export function isBind({ type, options }: Pick<VolumeDefinition, "type" | "options">): boolean {
  return /(^|,)r?bind(,|$)/.test(`${type},${options}`);
}

/** A valid name is kept, and any other text gets one of its own. */
export function volumeName(text: string): string {
  return /^\w[\w.-]{0,62}$/.test(text)
    ? text
    : `${text.replace(/^\W|[^\w.-]/g, "_").slice(0, 54)}-${hash("sha256", text).slice(0, 8)}`;
}

/** `mode` is octal. */
export function secretUse(
  name: string,
  where: string,
  { uid, gid, mode }: Partial<Record<"uid" | "gid" | "mode", string | undefined>>,
): SecretUse {
  const path = posix.resolve("/run/secrets", where);
  const target = path.replace(/^\/run\/secrets\//, "");
  if (target !== path && target.includes("/"))
    reject(`a secret cannot be in a directory below /run/secrets; choose another target than ${where}`);
  return {
    name,
    ...(target === path ? { target: volumeName(path), path } : { target }),
    ...(uid && { uid: wholeNumber(uid) }),
    ...(gid && { gid: wholeNumber(gid) }),
    ...(mode && { fileMode: fileMode(mode) }),
  };
}

export function fileMode(text: string): number {
  return /^(0o?)?[0-7]{1,3}$/.test(text)
    ? Number.parseInt(text.replace("o", ""), 8)
    : expected("an octal mode such as 0440", text);
}
