/** Translates the output of `docker-compose config`, without the code under test. docs/reference/compose.md explains each adjustment. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { posix } from "node:path";
import { capability, factsOf, milliseconds, mount, nameOf, pairs, run } from "./facts.ts";

/** Paths below `root` were relative. */
export function composeFacts(files: string[], root: string, environment: Record<string, string>): string[] {
  const output = run(
    "bin/docker-compose",
    [...files.flatMap((file) => ["-f", file]), "config", "--format", "json"],
    environment,
  );
  const model = JSON.parse(output.replaceAll("$$", "$"));
  return Object.entries(model.services).flatMap(([name, service]) => {
    const job =
      service.deploy?.mode === "replicated-job" ||
      Object.values(model.services).some(
        (other) => other.depends_on?.[name]?.condition === "service_completed_successfully",
      );
    return factsOf(nameOf(name), {
      ...options(service),
      ...resources(service),
      ...(!job && health(service.healthcheck)),
      ...network(name, service, model),
      ...storage(service, model, root, environment),
      image: image(service.image ?? `localhost/${nameOf(`${model.name}-${name}`).replaceAll("_", "-")}`),
      dependsOn: Object.keys(service.depends_on ?? {})
        .filter((other) => model.services[other])
        .map(nameOf),
      job,
    });
  });
}

function image(name: string): string {
  const [first, second] = name.split("/");
  if (!second) return `docker.io/library/${name}`;
  return /[.:]|^localhost$/.test(first) ? name : `docker.io/${name}`;
}

const renamed = {
  command: "command",
  entrypoint: "entrypoint",
  user: "user",
  init: "init",
  privileged: "privileged",
  tty: "tty",
  working_dir: "workingDirectory",
  read_only: "readOnly",
  hostname: "hostName",
  device_cgroup_rules: "deviceRules",
  stop_signal: "stopSignal",
  extra_hosts: "extraHosts",
  group_add: "groups",
  dns: "dnsServers",
  dns_search: "dnsSearch",
  dns_opt: "dnsOptions",
  cpu_shares: "cpuShares",
  cpuset: "cpuSet",
  oom_score_adj: "oomScore",
  stdin_open: "stdinOpen",
};

function options(service) {
  return {
    ...Object.fromEntries(Object.entries(renamed).map(([key, field]) => [field, service[key]])),
    environment: pairs(service.environment),
    labels: pairs({ ...service.labels, ...service.deploy?.labels }),
    annotations: pairs(service.annotations),
    sysctls: pairs(service.sysctls),
    capAdd: service.cap_add?.map(capability),
    capDrop: service.cap_drop?.map(capability),
    securityOptions: service.security_opt?.map((text) => text.replace(/[:=]/, "=").replace(/=true$/, "")),
    devices: service.devices?.map(({ source, target, permissions }) =>
      [source, target !== source && target, permissions !== "rwm" && permissions].filter(Boolean).join(":"),
    ),
    ulimits: Object.entries(service.ulimits ?? {}).map(
      ([name, limit]) =>
        `${name}=${typeof limit === "number" ? `${limit}:${limit}` : `${limit.soft ?? 0}:${limit.hard ?? 0}`}`,
    ),
    shmBytes: Number(service.shm_size),
    stopGraceMs: milliseconds(service.stop_grace_period),
    userNamespace: service.userns_mode?.replace(/^host$/, ""),
    hostNamespaces: ["pid", "ipc", "uts", "cgroupns"].filter(
      (kind) => service[kind.replace("ns", "")] === "host",
    ),
  };
}

function resources({ deploy = {}, ...service }) {
  const { limits = {}, reservations = {} } = deploy.resources ?? {};
  return {
    replicas: deploy.mode === "global" ? "all" : (deploy.replicas ?? service.scale),
    cpuMillis: Math.round(
      1000 * (limits.cpus ?? service.cpus ?? service.cpu_quota / (service.cpu_period ?? 100_000)),
    ),
    memoryBytes: Number(limits.memory ?? service.mem_limit),
    pidsLimit: Math.max(0, limits.pids ?? service.pids_limit),
    reservedCpuMillis: Math.round(1000 * reservations.cpus),
    reservedMemoryBytes: Number(reservations.memory ?? service.mem_reservation),
  };
}

function health({ test: [form, ...words] = [], disable, interval, timeout, retries, start_period } = {}) {
  if (disable || form === "NONE") return { check: "none" };
  return {
    check: form === "CMD-SHELL" ? ["/bin/sh", "-c", words.join(" ")] : form && words,
    intervalMs: milliseconds(interval) || (form && 30_000),
    timeoutMs: milliseconds(timeout) || (form && 30_000),
    retries: Math.min(retries, 100),
    startPeriodMs: milliseconds(start_period),
  };
}

function network(name: string, service, model) {
  const links = Object.values(model.services)
    .flatMap((other) => other.links ?? [])
    .map((link) => link.split(":"));
  const joined = Object.entries(service.networks ?? {}).map(([key, use]) => {
    const { name, internal } = model.networks[key];
    return [
      name === `${model.name}_${key}` ? key : name,
      internal ? "(internal)" : [],
      use?.aliases?.map((alias) => alias.toLowerCase()) ?? [],
    ]
      .flat()
      .join(" ");
  });
  return {
    networks:
      service.network_mode
        ?.replace(/^bridge$/, "")
        .replace("service:", "of ")
        .replace(/^none$/, `none-${name} (internal)`) ?? joined.filter((text) => text !== "default"),
    aliases: [service.container_name, service.hostname, ...links.map(([to, alias]) => to === name && alias)]
      .filter((alias) => alias && !alias.includes("{") && nameOf(alias) !== nameOf(name))
      .map((alias) => alias.toLowerCase()),
    ports: service.ports?.map(
      ({ host_ip = "", published = "", target, protocol, mode }) =>
        `${host_ip.replace("0.0.0.0", "")}:${published.split("-")[0]}:${target}/${protocol}${mode === "host" ? " host" : ""}`,
    ),
  };
}

function storage({ volumes = [], configs = [], secrets = [], tmpfs }, model, root: string, environment) {
  const contentOf = ({ file, content, environment: variable }) =>
    Buffer.from(
      file && existsSync(file) && statSync(file).isFile()
        ? readFileSync(file)
        : (content ?? environment[variable] ?? ""),
    ).toString("base64");
  const hostPath = (path: string) => (path.startsWith(root) ? "local" : path);
  const sourceOf = ({ type, source }) => {
    if (type === "bind") return hostPath(source);
    if (!source) return "anonymous";
    const { external, name, driver_opts: local } = model.volumes[source];
    if (!local?.device) return external ? name : source;
    return local.o?.includes("bind")
      ? hostPath(local.device)
      : [local.type, local.device.split(":").at(-1), local.o].join();
  };
  const declared = (uses, kind: string, directory: string) =>
    uses.map((use) => ({
      ...model[kind][use.source],
      ...use,
      target: posix.resolve(directory, use.target ?? use.source),
    }));
  const { true: external = [], undefined: stored = [] } = Object.groupBy(
    declared(configs, "configs", "/"),
    (each) => each.external,
  );
  const { true: memory = [], false: mounts = [] } = Object.groupBy(volumes, ({ type }) => type === "tmpfs");
  const local = mounts
    .filter((each) => sourceOf(each) === "local")
    .map(({ source, target }) => ({ file: source, target }));
  return {
    tmpfs: [tmpfs, memory.map(({ target, tmpfs }) => target + (tmpfs?.size ? `:size=${tmpfs.size}` : ""))],
    mounts: [
      mounts.map((each) =>
        mount(sourceOf(each), each.target, [
          each.read_only && "ro",
          each.bind?.selinux,
          each.bind?.propagation,
          each.volume?.nocopy && "nocopy",
        ]),
      ),
      stored.map(({ target }) => mount("local", target)),
    ],
    contents: [...stored, ...local].filter(contentOf).map((each) => `${each.target} ${contentOf(each)}`),
    secrets: [...declared(secrets, "secrets", "/run/secrets"), ...external].map((each) =>
      [
        each.name === `${model.name}_${each.source}` ? each.source : each.name,
        each.target,
        each.uid,
        each.gid,
        each.mode && Number.parseInt(each.mode, 8),
        contentOf(each),
      ].join(),
    ),
  };
}
