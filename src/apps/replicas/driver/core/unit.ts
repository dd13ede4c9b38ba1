/** A replica as its host sees it: its unit, files and names. */
import { hashOfUnitText, type UnitOption } from "../../../../units/core/unit-file.ts";
import { hasMembership } from "../../../spec/model/membership.ts";
import { podMountPoint } from "../../../spec/model/mounts.ts";
import { localName } from "../../../spec/model/names.ts";
import type { ReplicaSettings } from "../../../spec/model/replica-unit.ts";
import { type HealthCheck, isNamedVolume, type VolumeSpec } from "../../../spec/model/spec.ts";
import { nameOfMount, volumesDirectory } from "../../../spec/model/volumes.ts";
import type { LeasePlace } from "./lease-units.ts";
import { activePath } from "./volume-layout.ts";

/** A replica's files that last until the host reboots. */
export interface RunFiles {
  readonly directory: string;
  readonly namespace: string;
  readonly address: string;
  /** Holds `resolver`, also under the name that systemd-resolved's link in /etc points to. */
  readonly resolverDirectory: string;
  readonly resolver: string;
  readonly secrets: string;
  /** The secrets that are environment variables. */
  readonly secretVariables: string;
  /** The private values as JSON, and the files that are made from them (private-files.ts). */
  readonly values: string;
  readonly script: string;
  readonly variables: string;
  readonly labels: string;
  readonly unitVariables: string;
  /** With StoreAccess=: the directory of the certificates, and the environment file. */
  readonly store: string;
  readonly storeVariables: string;
  /** Holds each of `settings.files` under its index. */
  readonly stored: string;
  /** The tmpfs that holds `stored`. */
  readonly storedMount: string;
  /** Holds the two files that a container can write: its hosts file and its copy of `resolver`. */
  readonly etcDirectory: string;
  readonly hosts: string;
  readonly containerResolver: string;
  readonly containerPid: string;
  /** `containerPid` after the container has ended. Missing if podman did not create one. */
  readonly endedPid: string;
  readonly memoryEvents: string;
}

/** Its options and settings are replaced once, when the host gets the private values. */
export interface ReplicaUnit {
  readonly name: string;
  readonly options: readonly UnitOption[];
  readonly settings: ReplicaSettings;
  readonly files: RunFiles;
}

/** A directory for a path that the image declares with VOLUME. */
export interface ImageVolume {
  readonly source: string;
  readonly target: string;
  /** It holds no data, and is deleted with the replica. */
  readonly isCache?: true;
}

/** What a launch finds out. The unit is rendered again if it differs from what was assumed at the load. */
export interface LaunchFacts {
  /** podman's name for the version's exact image. Null if the version has only the name in its file. */
  readonly image?: string | null;
  readonly imageVolumes?: readonly ImageVolume[];
  /** The host paths that this host lacks, and that the container runs without (host-paths.ts). */
  readonly absentPaths?: readonly string[];
  /** Of the replica's named volumes. Default: 1. */
  readonly instance?: number;
  /** The image's HEALTHCHECK, if the replica uses it. */
  readonly imageCheck?: HealthCheck | null;
}

export interface NodeNames {
  readonly name: string;
  readonly id: string;
}

export interface RenderHost extends LaunchFacts {
  readonly node?: NodeNames;
  /** Set if the replica is leased, and the host can freeze it. */
  readonly lease?: LeasePlace | undefined;
  readonly driver: "systemd" | "embedded";
  /** The host has a DNS server, which replicas with Network=host use too. */
  readonly hasDns: boolean;
  /** The run directories of systemd-resolved and nscd, if present. glibc would use their sockets and ignore resolv.conf. */
  readonly resolverServices: readonly string[];
  /** containers.conf has `cgroups = "disabled"`, as on hosts that are containers themselves. */
  readonly disablesCgroups: boolean;
  /** podman can give a container the unit's own output. */
  readonly passesOutput?: boolean;
  /** Replaces podman's OCI runtime. */
  readonly runtimePath?: string | null;
  /** The cgroup v2 controllers of the host, and `pids` if it has that in cgroup v1. */
  readonly controllers: readonly string[];
  /** A static init program for containers. */
  readonly initPath: string | null;
}

export type Line = readonly [name: string, value: string];

/** The same for replicas that share a network namespace. An address has one set of networks, so other networks make another pod. */
export function podIdOf({ pod, networks = [] }: ReplicaSettings): string | undefined {
  return pod && `pod-${hashOfUnitText(`${pod} ${networks.map(({ name }) => name).sort()}`)}`;
}

/** True for a container such as a VPN client, which sets up the namespace that it owns and expects a new one at each start. */
export function configuresNetwork({ service, pod = service, network, container }: ReplicaSettings): boolean {
  const isAble =
    container?.privileged ?? container?.capAdd?.some((name) => name === "NET_ADMIN" || name === "ALL");
  return network === "overlay" && pod === service && isAble === true;
}

export function runFilesOf(runDirectory: string, unit: string, pod?: string): RunFiles {
  const [directory, network] = [`${runDirectory}/${unit}`, `${runDirectory}/${pod ?? unit}`];
  return {
    directory,
    namespace: `${network}/netns`,
    address: `${network}/address`,
    resolverDirectory: `${directory}/resolver`,
    resolver: `${directory}/resolver/resolv.conf`,
    secrets: `${directory}/secrets`,
    secretVariables: `${directory}/secrets.env`,
    values: `${directory}/values.json`,
    script: `${directory}/run.sh`,
    variables: `${directory}/container.env`,
    labels: `${directory}/container.labels`,
    unitVariables: `${directory}/unit.env`,
    store: `${directory}/store`,
    storeVariables: `${directory}/store.env`,
    stored: `${directory}/stored/files`,
    storedMount: `${directory}/stored`,
    containerPid: `${directory}/container.pid`,
    endedPid: `${directory}/ended.pid`,
    etcDirectory: `${directory}/etc`,
    hosts: `${directory}/etc/hosts`,
    containerResolver: `${directory}/etc/resolv.conf`,
    memoryEvents: `${directory}/memory.events`,
  };
}

/** Where the replica's processes find `files.store`. The embedded driver cannot mount it for a program. */
export function storePathOf(
  { settings, files }: Pick<ReplicaUnit, "settings" | "files">,
  driver: RenderHost["driver"],
): string {
  return settings.container || driver === "systemd" ? "/run/argosy-store" : files.store;
}

/** `web@3.service` runs the container `argosy-web-3`. */
export function containerNameOf(unit: string): string {
  return `argosy-${unit.replace(/\.service$/, "").replace(/[^\w.-]/g, "-")}`;
}

export function volumePathOf(service: string, volume: VolumeSpec): string {
  return isNamedVolume(volume) ? activePath(volumesDirectory, nameOfMount(service, volume)) : volume.source;
}

/** Some programs file their data under the host name, so it belongs to the volume and not to the container. */
export function hostNameOf(service: string, instance = 1): string {
  const suffix = instance > 1 ? `-${instance}` : "";
  return (
    localName(service)
      .replaceAll("_", "-")
      .slice(0, 63 - suffix.length)
      .replace(/-+$/, "") + suffix
  );
}

/** Without a volume it is 12 hexadecimal digits, as in Docker, and so cannot hide the name of a service. */
export function containerHostName(
  { name, settings }: ReplicaUnit,
  instance: number | undefined,
  node?: NodeNames,
): string {
  const template = settings.container?.hostName;
  if (template)
    return template
      .replaceAll("{{.Node.Hostname}}", node?.name ?? "")
      .replaceAll("{{.Node.ID}}", node?.id ?? "")
      .slice(0, 64);
  return settings.volumes.some(isNamedVolume)
    ? hostNameOf(settings.service, instance)
    : hashOfUnitText(name).slice(0, 12);
}

/** The names that a container resolves to its own address, so that it can check and bind them before it is healthy. */
export function ownNames(settings: ReplicaSettings): string[] {
  const { service, aliases = [], networks = [], health } = settings;
  if (settings.oneOff) return [];
  const name = localName(service);
  const isChecked =
    health?.probe.type === "exec" &&
    health.probe.command
      .join(" ")
      .split(/[^\w-]/)
      .includes(name);
  return isChecked || hasMembership(settings)
    ? [name, ...aliases, ...networks.flatMap((network) => network.aliases ?? [])]
    : [];
}

export function mountedVolumes({ volumes }: ReplicaSettings): VolumeSpec[] {
  return volumes.filter(({ target }) => target !== podMountPoint);
}

/** The last value of a key in [Service]. */
export function serviceOption({ options }: Pick<ReplicaUnit, "options">, key: string): string | undefined {
  return options.findLast(({ section, name }) => section === "Service" && name === key)?.value;
}

export function hasWritableFiles({ files }: ReplicaSettings): boolean {
  return files?.some(({ kind }) => kind === "writable") ?? false;
}
