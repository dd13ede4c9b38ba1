/** Translates the podman commands that Quadlet generates, without the code under test. docs/reference/quadlet.md explains each adjustment. */
import { readFileSync } from "node:fs";
import { posix } from "node:path";
import { capability, factsOf, milliseconds, mount, nameOf, pairs, run } from "./facts.ts";

interface Unit {
  readonly name: string;
  readonly text: string;
  readonly flags: Record<string, string[]>;
  readonly operands: string[];
}

/** The facts of `services`. Paths below `root` were relative. */
export function quadletFacts(directory: string, root: string, services: string[]): string[] {
  const units = generate(directory)
    .split(/^---(?=\S+---$)/m)
    .slice(1)
    .map(parseUnit);
  return services.flatMap((name) => {
    const unit = units.find((each) => each.name === name);
    if (!unit) throw Object.assign(new Error(`Quadlet rejects ${name}`), { status: 1 });
    if (unit.flags["infra-name"]) return factsOf(name, network({ ...unit.flags, hostname: [] }, units));
    const pod = units.find(({ flags }) => flags["infra-name"] && flags.name[0] === unit.flags.pod?.[0]);
    const flags = { ...unit.flags };
    for (const flag of ["volume", "add-host", "dns", "hostname", "shm-size", "userns", "label"])
      if (pod?.flags[flag]) flags[flag] = [...pod.flags[flag], ...(flags[flag] ?? [])];
    const own = network(flags, units);
    const networks = pod && !flags.network ? [`of ${pod.name}`] : own.networks;
    const owner = units.find((each) => networks?.includes(`of ${each.name}`));
    for (const flag of ["dns", "add-host"]) flags[flag] ??= owner?.flags[flag];
    const after = [...unit.text.matchAll(/^(?:After|Requires|Wants)=(.*)/gm)]
      .flatMap(([, list]) => list.split(" "))
      .map((each) => nameOf(each.replace(/\.service$/, "")));
    const [image, ...command] = unit.operands;
    return factsOf(name, {
      ...options(flags),
      ...own,
      ...storage(
        flags,
        units.filter((each) =>
          `${unit.text}${pod?.text}`.toLowerCase().includes(`requires=${each.name}.service`),
        ),
        root,
      ),
      networks,
      image,
      command: command.length > 0 && command,
      job: /^Type=oneshot/m.test(unit.text),
      dependsOn: services.filter(
        (other) => other !== name && (after.includes(other) || networks?.includes(`of ${other}`)),
      ),
    });
  });
}

function generate(directory: string): string {
  try {
    return run("libexec/podman/quadlet", ["-dryrun", "-no-kmsg-log"], {
      QUADLET_UNIT_DIRS: directory,
      PODMAN: "podman",
    });
  } catch (error) {
    // One invalid file does not stop the others.
    return error.stdout;
  }
}

const switches =
  /^(d|rm|replace|ignore|internal|ipv6|disable-dns|init|privileged|read-only|tty|interactive|no-healthcheck)$/;
const longNames = {
  v: "volume",
  e: "env",
  p: "publish",
  m: "memory",
  u: "user",
  t: "tty",
  i: "interactive",
  net: "network",
};

function parseUnit(text: string): Unit {
  const name = text.slice(0, text.indexOf(".service---"));
  const variables = [...text.slice(text.indexOf("[Service]")).matchAll(/^Environment=(\w+)=(.*)/gm)];
  const specifiers = {
    "%": "%",
    N: name,
    p: name,
    n: `${name}.service`,
    h: "/root",
    t: "/run",
    U: "0",
    G: "0",
    E: "/etc",
    S: "/var/lib",
  };
  const line = /^ExecStart(?:Pre)?=podman .*?\b(?:run|create) (.*)/m.exec(text)?.[1] ?? "";
  const operands = line
    .split(" ")
    .map((word) =>
      (word.startsWith('"')
        ? JSON.parse(word.replace(/\\./g, (found) => ({ "\\x": "\\u00", "\\'": "'" })[found] ?? found))
        : word
      )
        .replace(/\$\$|\$\{(\w+)\}/g, (_, variable) =>
          variable ? variables.findLast((each) => each[1] === variable)?.[2] : "$",
        )
        .replace(/%(.)/g, (found, letter) => specifiers[letter] ?? found),
    );
  const flags = {};
  while (operands[0]?.startsWith("-")) {
    const [written, value] = operands.shift().replace(/^-+/, "").split(/=(.*)/s);
    const flag = longNames[written] ?? written;
    flags[flag] = [...(flags[flag] ?? []), value ?? (switches.test(flag) ? "true" : operands.shift())];
  }
  return { name: nameOf(name), text, flags, operands };
}

const byName = (words: string[] = []) => Object.fromEntries(words.map((word) => word.split(/=(.*)/s)));
const size = (text: string) =>
  Number.parseFloat(text) * 1024 ** ("kmg".indexOf(/[kmg]/.exec(text.toLowerCase())?.[0]) + 1);
const isTrue = (text: string) => text === "true";

function check(text: string) {
  if (text.startsWith('["'))
    return JSON.parse(text).flatMap((word) => ({ CMD: [], "CMD-SHELL": ["/bin/sh", "-c"] })[word] ?? word);
  return text === "none" ? text : ["/bin/sh", "-c", text.replace(/^CMD-SHELL /, "")];
}

const lists = {
  device: "devices",
  "device-cgroup-rule": "deviceRules",
  sysctl: "sysctls",
  "group-add": "groups",
  annotation: "annotations",
  dns: "dnsServers",
  "dns-search": "dnsSearch",
  "dns-option": "dnsOptions",
};

function options(flags: Unit["flags"]) {
  const last = (flag: string, parse: (text: string) => unknown = String) =>
    flags[flag] && parse(flags[flag].at(-1));
  const fromFiles =
    flags["env-file"]?.flatMap((file) => readFileSync(file, "utf8").match(/^\w.*/gm) ?? []) ?? [];
  const { "io.containers.autoupdate": update, ...labels } = byName(flags.label);
  const keepsId = last("userns")?.startsWith("keep-id");
  const { uid = 1000, gid = uid } = byName(last("userns")?.split(/[:,]/));
  return {
    ...Object.fromEntries(Object.entries(lists).map(([flag, field]) => [field, flags[flag]])),
    entrypoint: last("entrypoint", (text) => (text.startsWith("[") ? JSON.parse(text) : [text])),
    environment: pairs(byName([...fromFiles, ...(flags.env ?? [])])),
    labels: pairs(labels),
    autoUpdate: /registry|local/.test(update) && "registry",
    user: last("user") ?? (keepsId && `${uid}:${gid}`),
    userNamespace: !keepsId && last("userns")?.replace(/^host$/, ""),
    uidMaps: flags.uidmap?.filter((map) => !map.includes("@")),
    gidMaps: flags.gidmap?.filter((map) => !map.includes("@")),
    workingDirectory: last("workdir"),
    hostName: last("hostname"),
    stopSignal: last("stop-signal"),
    timeZone: last("tz"),
    cpuSet: last("cpuset-cpus"),
    readOnly: last("read-only", isTrue),
    init: last("init", isTrue),
    privileged: last("privileged", isTrue),
    tty: last("tty", isTrue),
    stdinOpen: last("interactive", isTrue),
    capAdd: flags["cap-add"]?.map((list) => list.split(",").map(capability)),
    capDrop: flags["cap-drop"]?.map((list) => list.split(",").map(capability)),
    securityOptions: flags["security-opt"]?.map((text) => text.replace(/[:=]/, "=")),
    ulimits: flags.ulimit?.map((text) => (text.includes(":") ? text : `${text}:${text.split("=")[1]}`)),
    extraHosts: flags["add-host"]?.map((text) => {
      const [names, address] = text.split(/:(.*)/);
      return names.split(";").map((name) => `${name}=${address}`);
    }),
    hostNamespaces: ["pid", "ipc", "uts", "cgroupns"].filter((kind) => last(kind) === "host"),
    shmBytes: last("shm-size", size),
    memoryBytes: last("memory", size),
    reservedMemoryBytes: last("memory-reservation", size),
    cpuMillis: 1000 * last("cpus", Number),
    pidsLimit: Math.max(0, last("pids-limit", Number)),
    cpuShares: last("cpu-shares", Number),
    oomScore: last("oom-score-adj", Number),
    stopGraceMs: last("stop-timeout", milliseconds),
    check:
      last("no-healthcheck", () => "none") ??
      last("health-cmd", check) ??
      (last("sdnotify") === "container" && "notify"),
    intervalMs: last("health-interval", milliseconds),
    timeoutMs: last("health-timeout", milliseconds),
    retries: last("health-retries", Number),
    startPeriodMs: last("health-start-period", milliseconds),
  };
}

function ports(text: string): string[] {
  const [mapping, protocol = "tcp"] = text.split("/");
  const [range, host = "", address = ""] = mapping.split(":").reverse();
  const [first, last = first] = range.split("-").map(Number);
  return Array.from(
    { length: last - first + 1 },
    (_, n) =>
      `${address.replace("0.0.0.0", "")}:${host && Number.parseInt(host, 10) + n}:${first + n}/${protocol}`,
  );
}

function network(flags: Unit["flags"], units: Unit[]) {
  return {
    ports: flags.publish?.map(ports),
    aliases: [flags.name, flags.hostname ?? [], flags["network-alias"] ?? []]
      .flat()
      .filter((name) => !name.startsWith("systemd-"))
      .map((name) => name.toLowerCase()),
    networks: flags.network
      ?.filter((text) => !/^(bridge|pasta|slirp4netns)\b/.test(text))
      .map((text) => {
        const [name, rest = ""] = text.split(":");
        if (name === "container") return `of ${units.find((unit) => unit.flags.name?.[0] === rest)?.name}`;
        const isInternal = units.some(
          (unit) => unit.operands[0] === name && unit.flags.internal?.[0] === "true",
        );
        return [
          name.replace(/^systemd-/, ""),
          isInternal ? "(internal)" : [],
          rest.match(/(?<=alias=)[^,]+/g) ?? [],
        ]
          .flat()
          .join(" ");
      }),
  };
}

function storage(flags: Unit["flags"], units: Unit[], root: string) {
  const sourceOf = (source: string) => {
    const unit = units.find(({ name, operands }) => name.endsWith("-volume") && operands[0] === source);
    const { type, device, o } = byName(unit?.flags.opt);
    if (device) return /bind/.test(type + o) ? device : [type, device.split(":").at(-1), o].join();
    return unit?.name.replace(/-volume$/, "") ?? (source.startsWith(root) ? "local" : source);
  };
  return {
    tmpfs: flags.tmpfs,
    mounts: [
      flags.volume?.map((text) => {
        const [source, target, options] = text.split(":");
        return target ? mount(sourceOf(source), target, options?.split(",")) : mount("anonymous", source);
      }),
      flags.mount?.map((text) => {
        const { source, src, destination, dst, target } = byName(text.split(","));
        return mount(sourceOf(source ?? src ?? "anonymous"), destination ?? dst ?? target, [
          /,(ro|readonly)(=true)?(,|$)/.test(text) && "ro",
        ]);
      }),
    ],
    secrets: flags.secret?.map((text) => {
      const { source = text.split(",")[0], type, target = source, uid, gid, mode } = byName(text.split(","));
      return [
        source,
        type === "env" ? target : posix.resolve("/run/secrets", target),
        uid,
        gid,
        mode && Number.parseInt(mode, 8),
        "",
      ].join();
    }),
  };
}
