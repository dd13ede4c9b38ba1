/** The container options that Quadlet, Compose and `podman run` write in the same way. docs/reference/compose.md and quadlet.md list them. */
import { reject } from "./problems.ts";
import { namesSlot, withServiceName } from "./templates.ts";
import {
  adds,
  boolean,
  bytes,
  choice,
  duration,
  expected,
  type KeyReader,
  sets,
  verbatim,
  wholeNumber,
} from "./values.ts";

interface ContainerOption {
  /** The key in [Container]. */
  readonly quadlet?: string;
  /** The key of a service. */
  readonly compose?: string;
  /** The flag in PodmanArgs=. */
  readonly flag: string;
  readonly read: KeyReader;
  /** `read` is called for each word of a Quadlet value, each item of a Compose list, and each NAME=VALUE of a mapping. */
  readonly isList?: true;
}

const capability = (text: string): string => text.toUpperCase().replace(/^CAP_/, "");

export const readAlias: KeyReader = (name, spec) => {
  if (name.toLowerCase() !== spec.draft.name) spec.addOnce("aliases", name.toLowerCase());
};

export const readHostName: KeyReader = (text, spec) => {
  const name = withServiceName(text, spec.draft);
  if (/\{\{(?!\.(Node\.Hostname|Node\.ID|Task\.Slot)\}\})/.test(name))
    reject("only the templates .Node.Hostname, .Node.ID, .Task.Slot and .Service.Name are supported");
  spec.set("container.hostName", name);
  if (namesSlot(name)) spec.set("container.expandsSlot", true);
  // Docker takes any text, such as a name with a port, but DNS does not.
  if (/^\w[\w.-]*$/.test(name) && name !== "localhost") readAlias(name, spec);
};

export const readSecurityOption: KeyReader = (text, spec) => {
  const [, name, value = "true"] = /^([^:=]*)(?:[:=](.*))?$/s.exec(text)!;
  if (name === "seccomp" && !/^(unconfined$|\/)/.test(value))
    reject("a seccomp profile is read on the host; copy it to every host, and write its absolute path");
  if (name === "no-new-privileges" && !boolean(value)) return;
  const option = name === "no-new-privileges" ? name : `${name}=${value}`;
  spec.addOnce("container.securityOptions", option === "systempaths=unconfined" ? "unmask=ALL" : option);
};

/** Docker's defaults. podman would allow programs, and copy the image's files in. */
export const readTmpfs: KeyReader = (text, spec) => {
  const [path, options] = text.split(/:(.*)/s);
  const given = options?.split(",").filter(Boolean) ?? [];
  const defaults =
    spec.draft.format === "compose"
      ? ["notmpcopyup", ...(given.some((each) => /^(no)?exec$/.test(each)) ? [] : ["noexec"])]
      : [];
  const all = new Set([...given, ...defaults]);
  spec.addOnce("container.tmpfs", all.size > 0 ? `${path}:${[...all]}` : path!);
};

export const readUlimit: KeyReader = (text, spec) =>
  spec.addOnce("container.ulimits", text.replace(/=([^:]*)$/, "=$1:$1"));

export const readDevice: KeyReader = (text, spec) => {
  if (text.startsWith("-"))
    reject(
      "an optional device is not supported; remove the dash, and constrain the service to hosts that have it",
    );
  const targetOf = (device: string): string =>
    device.split(":").findLast((part) => part.startsWith("/")) ?? device;
  spec.replace("container.devices", text, (each) => targetOf(each) === targetOf(text));
};

export const readPidsLimit: KeyReader = (text, spec) => {
  if (text !== "-1" && text !== "0") spec.set("container.pidsLimit", wholeNumber(text));
};

/** Containers are started by root, for which keep-id leaves only the choice of the user. */
const readUserNamespace: KeyReader = (text, spec) => {
  if (text === "host") return;
  if (!/^keep-id(:|$)/.test(text)) return spec.set("container.userNamespace", text);
  const [uid = "1000", gid = uid] = ["uid", "gid"].map(
    (key) => new RegExp(`\\b${key}=(\\d+)`).exec(text)?.[1],
  );
  spec.draft.defaultUser = `${uid}:${gid}`;
  spec.warn(
    `containers are not rootless here, so keep-id means the host's user ${uid}:${gid}, unless the file sets a user`,
  );
};

/** `+0:@0` maps root to root, and leaves the other IDs as they are. */
const idMap =
  (field: "container.uidMaps" | "container.gidMaps"): KeyReader =>
  (text, spec) =>
    /^\+(\d+):@\1(:1)?$/.test(text) || spec.add(field, text);

const hostNamespace =
  (kind: "pid" | "ipc" | "uts" | "cgroupns"): KeyReader =>
  (text, spec) => {
    if (/^(service|container):/.test(text))
      reject("services can share only a network namespace; use host, or run both programs in one container");
    if (choice("host", "private", "shareable")(text) === "host")
      spec.addOnce("container.hostNamespaces", kind);
  };

/** A later value of a name replaces the earlier one. */
const pair =
  (field: "container.labels" | "container.annotations" | "container.sysctls"): KeyReader =>
  (text, spec) => {
    const entry = text.includes("=") ? text : `${text}=`;
    const prefix = entry.slice(0, entry.indexOf("=") + 1);
    spec.replace(field, entry, (each) => each.startsWith(prefix));
  };

/** Quadlet's AutoUpdate= is short for a label. */
export const readLabel: KeyReader = (text, spec) => {
  if (spec.draft.format === "quadlet" && /^io\.containers\.autoupdate=(registry|image|local)$/.test(text))
    spec.set("container.autoUpdate", "registry");
  else pair("container.labels")(text, spec);
};

/** The value is the sum of memory and swap, so the memory limit must be read first. */
export const readSwapLimit: KeyReader = (text, spec) => {
  const swap = text === "-1" ? Number.POSITIVE_INFINITY : bytes(text) - Number(spec.draft.get("memoryBytes"));
  if (swap > 0)
    spec.add("unit", { section: "Service", name: "MemorySwapMax", value: `${swap}`.toLowerCase() });
};

export const readReservedMemory: KeyReader = (text, spec) => {
  if (bytes(text) > 0) spec.set("reservedMemoryBytes", bytes(text));
};

export function architectureOf(name: string): string {
  return name.replace(/^x86[_-]64$/, "amd64").replace(/^aarch64$/, "arm64");
}

const readPlatform: KeyReader = (text, spec) => {
  const architecture = architectureOf(text.replace(/^linux(\/|$)/, "").replace(/\/v\d$/, ""));
  if (architecture === "") return;
  if (architecture !== "amd64" && architecture !== "arm64") expected("linux/amd64 or linux/arm64", text);
  spec.addOnce("constraints", `arch=${architecture}`);
};

export const readExtraHost: KeyReader = (text, spec) => {
  const [names = "", address = ""] = text.replace(/[[\]\s]/g, "").split(/[:=](.*)/);
  for (const name of names.split(";")) spec.addOnce("container.extraHosts", `${name}=${address}`);
};

export const containerOptions: readonly ContainerOption[] = [
  {
    quadlet: "WorkingDir",
    compose: "working_dir",
    flag: "workdir",
    read: sets("container.workingDirectory", verbatim),
  },
  { quadlet: "ReadOnly", compose: "read_only", flag: "read-only", read: sets("container.readOnly", boolean) },
  {
    quadlet: "StopTimeout",
    compose: "stop_grace_period",
    flag: "stop-timeout",
    read: sets("container.stopGraceMs", duration),
  },
  { quadlet: "RunInit", compose: "init", flag: "init", read: sets("container.init", boolean) },
  { quadlet: "ContainerName", compose: "container_name", flag: "name", read: readAlias },
  { quadlet: "HostName", compose: "hostname", flag: "hostname", read: readHostName },
  { quadlet: "NetworkAlias", flag: "network-alias", read: readAlias, isList: true },
  {
    quadlet: "AddCapability",
    compose: "cap_add",
    flag: "cap-add",
    read: adds("container.capAdd", capability),
    isList: true,
  },
  {
    quadlet: "DropCapability",
    compose: "cap_drop",
    flag: "cap-drop",
    read: adds("container.capDrop", capability),
    isList: true,
  },
  { compose: "privileged", flag: "privileged", read: sets("container.privileged", boolean) },
  { compose: "security_opt", flag: "security-opt", read: readSecurityOption, isList: true },
  { quadlet: "AddDevice", flag: "device", read: readDevice, isList: true },
  {
    compose: "device_cgroup_rules",
    flag: "device-cgroup-rule",
    read: adds("container.deviceRules", verbatim),
    isList: true,
  },
  { quadlet: "Tmpfs", compose: "tmpfs", flag: "tmpfs", read: readTmpfs, isList: true },
  { quadlet: "Ulimit", flag: "ulimit", read: readUlimit, isList: true },
  { quadlet: "Sysctl", compose: "sysctls", flag: "sysctl", read: pair("container.sysctls"), isList: true },
  { quadlet: "ShmSize", compose: "shm_size", flag: "shm-size", read: sets("container.shmBytes", bytes) },
  {
    quadlet: "StopSignal",
    compose: "stop_signal",
    flag: "stop-signal",
    read: sets("container.stopSignal", (text) => text.toUpperCase()),
  },
  { quadlet: "AddHost", flag: "add-host", read: readExtraHost, isList: true },
  { quadlet: "UserNS", compose: "userns_mode", flag: "userns", read: readUserNamespace },
  { quadlet: "UIDMap", flag: "uidmap", read: idMap("container.uidMaps"), isList: true },
  { quadlet: "GIDMap", flag: "gidmap", read: idMap("container.gidMaps"), isList: true },
  {
    quadlet: "GroupAdd",
    compose: "group_add",
    flag: "group-add",
    read: adds("container.groups", verbatim),
    isList: true,
  },
  { quadlet: "Label", compose: "labels", flag: "label", read: readLabel, isList: true },
  {
    quadlet: "Annotation",
    compose: "annotations",
    flag: "annotation",
    read: pair("container.annotations"),
    isList: true,
  },
  { quadlet: "DNS", compose: "dns", flag: "dns", read: adds("container.dnsServers", verbatim), isList: true },
  {
    quadlet: "DNSSearch",
    compose: "dns_search",
    flag: "dns-search",
    read: adds("container.dnsSearch", verbatim),
    isList: true,
  },
  {
    quadlet: "DNSOption",
    compose: "dns_opt",
    flag: "dns-option",
    read: adds("container.dnsOptions", verbatim),
    isList: true,
  },
  { quadlet: "PidsLimit", compose: "pids_limit", flag: "pids-limit", read: readPidsLimit },
  { quadlet: "Timezone", flag: "tz", read: sets("container.timeZone", verbatim) },
  { compose: "pid", flag: "pid", read: hostNamespace("pid") },
  { compose: "ipc", flag: "ipc", read: hostNamespace("ipc") },
  { compose: "uts", flag: "uts", read: hostNamespace("uts") },
  { compose: "cgroup", flag: "cgroupns", read: hostNamespace("cgroupns") },
  { compose: "cpu_shares", flag: "cpu-shares", read: sets("container.cpuShares", wholeNumber) },
  { compose: "cpuset", flag: "cpuset-cpus", read: sets("container.cpuSet", verbatim) },
  { compose: "mem_reservation", flag: "memory-reservation", read: readReservedMemory },
  { compose: "oom_score_adj", flag: "oom-score-adj", read: sets("container.oomScore", Number) },
  { compose: "tty", flag: "tty", read: sets("container.tty", boolean) },
  { compose: "stdin_open", flag: "interactive", read: sets("container.stdinOpen", boolean) },
  { compose: "platform", flag: "platform", read: readPlatform },
];
