/** The `container` of a service. spec.ts has the rules for new fields. */
import { choice, duration, type Field, flag, integer, list, object, text } from "./field.ts";

export const defaultAutoUpdateMs = 3_600_000;

export const slotTemplate = "{{.Task.Slot}}";

export const hourMs = 3_600_000;
export const entriesMax = 64;
export const wordsMax = 256;

export const absolutePath = text(
  /^(?!.*\/\.\.(?:\/|$))\/[^\p{Cc}\u2028\u2029:,]{0,1023}$/u,
  'an absolute path without "..", ":", "," or control characters',
  "/srv",
);
export const hostName = text(/^\w[\w.-]{0,200}$/, "a host name", "db");
/** podman would read a trailing `*` as a pattern for the host's variables. */
export const variableName = text(
  /^[^\s\p{Cc}=*](?:[^\p{Cc}=*]{0,254}[^\s\p{Cc}=*])?$/u,
  "the name of an environment variable",
  "MODE",
);
const anyText = text(/^[^\0]*$/, "a string without zero bytes", "nginx");
export const words = list(anyText, wordsMax);

function texts(
  pattern: RegExp,
  description: string,
  example: string,
  max = entriesMax,
): Field<readonly string[] | undefined> {
  return list(text(pattern, `${description} such as ${example}`, example), max).optional();
}

const capabilities = texts(/^[A-Z_]{1,32}$/, "a capability", "NET_RAW");
const idMaps = texts(/^\d{1,10}:\d{1,10}:\d{1,10}$/, "a mapping", "0:100000:65536");
const pairs = texts(/^[^=\p{Cc}]+=[^\0]*$/u, "NAME=VALUE", "tier=web", wordsMax);

const remoteVolume = object({
  type: choice("nfs", "nfs4", "cifs", "tmpfs"),
  device: text(/^[^\p{Cc}-][^\p{Cc}]{0,1023}$/u, "a share such as nas:/export", "nas:/export"),
  options: text(/^[^\p{Cc}]{0,1024}$/u, "mount options", "nfsvers=4").default(""),
  target: absolutePath,
  readOnly: flag.default(false),
});

export const container = object(
  {
    image: text(
      /^[A-Za-z0-9][\w.:/@-]{0,511}$/,
      "an image reference such as docker.io/library/nginx:1.27",
      "docker.io/library/nginx:1.27",
    ),
    entrypoint: words.nullable().describe("Null keeps the image's"),
    command: words.nullable().describe("Null keeps the image's"),
    environment: list(object({ name: variableName, value: anyText.example("production") }), 4 * wordsMax),
    user: text(/^\w[\w.-]{0,63}(?::\w[\w.-]{0,63})?$/, "USER or USER:GROUP", "nginx").nullable(),
    workingDirectory: absolutePath.nullable(),
    readOnly: flag.default(false),
    stopGraceMs: duration(0, hourMs).default(10_000).describe("Time between SIGTERM and SIGKILL"),
    init: flag.optional().describe("Runs an init process that forwards signals and reaps zombies"),
    autoUpdate: choice("registry").optional().describe("Rolls out the image that the tag has moved to"),
    autoUpdateIntervalMs: duration(5000, 30 * 24 * hourMs)
      .example(defaultAutoUpdateMs)
      .optional()
      .describe(`Time between the checks of \`autoUpdate\`. Default: ${defaultAutoUpdateMs}`),
    hostName: text(
      /^(?:[ -z|~]|\{\{\.(?:Node\.Hostname|Node\.ID|Task\.Slot)\}\}){1,64}$/,
      "a host name of at most 64 printable ASCII characters, without braces",
      "db",
    ).optional(),
    capAdd: capabilities,
    capDrop: capabilities,
    privileged: flag.optional(),
    securityOptions: texts(
      /^(no-new-privileges|(label|apparmor|mask|unmask)=[!-~]{1,1024}|seccomp=(unconfined|\/[!-~]{1,1023}))$/,
      "a security option",
      "no-new-privileges",
    ),
    devices: texts(/^(\/|[\w.-]+\/[\w-]+=)[!-+\--~]{1,512}$/, "a device", "/dev/dri"),
    deviceRules: texts(/^[abc] [\d*]+:[\d*]+ [rwm]{1,3}$/, "a device rule", "c 189:* rwm"),
    tmpfs: texts(/^\/[^\p{Cc}:,]{1,1023}(:[\w=,%]{1,256})?$/u, "a path with options", "/tmp:size=64m"),
    ulimits: texts(/^[a-z]{2,16}=(-1|\d{1,19}):(-1|\d{1,19})$/, "a limit", "nofile=1024:4096"),
    sysctls: texts(
      /^(?![^=]*[./]{2})(net|kernel|fs\.mqueue)\.[\w./-]{1,128}=[ -+\--~]{1,256}$/,
      "a namespaced sysctl",
      "net.core.somaxconn=1024",
    ),
    shmBytes: integer(1, 2 ** 44).optional(),
    stopSignal: text(/^[A-Z0-9+-]{1,16}$/, "a signal such as SIGINT", "SIGINT").optional(),
    extraHosts: texts(
      /^\w[\w.-]{0,252}=([\da-fA-F.:]{2,45}|host-gateway)$/,
      "NAME=ADDRESS",
      "nas=10.0.0.9",
      wordsMax,
    ),
    userNamespace: text(/^auto(:[\w=:,]{1,256})?$/, "auto or host", "auto").optional(),
    uidMaps: idMaps,
    gidMaps: idMaps,
    hostNamespaces: list(choice("pid", "ipc", "uts", "cgroupns"), 4).optional(),
    groups: texts(/^\w[\w.-]{0,63}$/, "a group", "video"),
    labels: pairs,
    annotations: pairs,
    dnsServers: texts(/^[\da-fA-F.:]{2,45}$/, "an IP address", "10.0.0.53", 8),
    dnsSearch: texts(/^[\w.-]{1,253}$/, "a domain", "example.com", 8),
    dnsOptions: texts(/^[\w:-]{1,32}$/, "a resolver option", "ndots:2", 8),
    dockerResolver: flag.optional().describe("The DNS server also responds at Docker's address, 127.0.0.11"),
    pidsLimit: integer(1, 2 ** 22).optional(),
    cpuShares: integer(2, 262_144).optional(),
    cpuSet: text(/^\d[\d,-]{0,255}$/, "a list of CPUs such as 0-3", "0-3").optional(),
    oomScore: integer(-1000, 1000).optional(),
    timeZone: text(/^\w[\w/+-]{0,63}$/, "a time zone such as Europe/Oslo, or local", "local").optional(),
    tty: flag.optional(),
    stdinOpen: flag.optional(),
    scratchPaths: list(absolutePath, 16).optional().describe("Directories that last as long as the replica"),
    remoteVolumes: list(remoteVolume, entriesMax).optional(),
    expandsSlot: flag
      .optional()
      .describe(`Replaces ${slotTemplate} in the environment, the host name and the mounts`),
  },
  "Container",
);
