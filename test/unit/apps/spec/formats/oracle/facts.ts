/** A reading as lines of `SERVICE FIELD VALUE`, so that two readings are compared as sets. Defaults are left out. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join, posix } from "node:path";
import { gunzipSync } from "node:zlib";
import type { ServiceFiles } from "../../../../../../src/apps/spec/formats/read.ts";

export const prefix = join(homedir(), ".cache/argosy-test/formats");
export const skip =
  !existsSync(join(prefix, "libexec/podman/quadlet")) &&
  `docker-compose and Quadlet are not in ${prefix}; .ci/run installs them`;

export function run(program: string, words: string[], env: Record<string, string>): string {
  return execFileSync(join(prefix, program), words, {
    env,
    encoding: "utf8",
    stdio: "pipe",
    maxBuffer: 2 ** 26,
  });
}

const defaults = {
  stopGraceMs: 10_000,
  intervalMs: 5000,
  timeoutMs: 3000,
  retries: 3,
  startPeriodMs: 60_000,
  replicas: 1,
};

export function factsOf(service: string, fields: object): string[] {
  return Object.entries(fields).flatMap(([field, value]) =>
    (/^(command|entrypoint|check)$/.test(field) ? [value] : [value].flat(3))
      .filter((item) => item && item !== defaults[field] && !(field === "aliases" && item === service))
      .map((item) => `${service} ${field} ${JSON.stringify(item)}`),
  );
}

export const pairs = (object) =>
  Object.entries(object ?? {}).flatMap(([name, value]) =>
    [value ?? []].flat().map((each) => `${name}=${each}`),
  );
export const nameOf = (name: string) => name.toLowerCase().replaceAll(".", "-");
export const capability = (name: string) => name.toUpperCase().replace("CAP_", "");

export function milliseconds(text = ""): number {
  const units = { "": 1000, ms: 1, s: 1000, m: 60_000, h: 3_600_000 };
  return [...text.matchAll(/([\d.]+)([a-z]*)/g)].reduce(
    (sum, [, count, unit]) => sum + Number(count) * units[unit],
    0,
  );
}

/** A `local` source becomes a volume or read-only files, which local-files.test.ts covers. */
export function mount(source: string, target: string, flags: unknown[] = []): string {
  const kept = /^(local|anonymous)$/.test(source)
    ? []
    : flags.filter(
        (flag) =>
          flag && !/^(rw|rprivate)$/.test(`${flag}`) && (source.startsWith("/") || !/^z$/i.test(`${flag}`)),
      );
  return [
    source.startsWith("/") ? posix.resolve(source) : source,
    posix.resolve("/", target),
    ...kept.sort(),
  ].join(" ");
}

/** Every field of `container` is a fact, so a new one fails the comparison until the oracles translate it. */
export function ourFacts({ specs, application }: ServiceFiles): string[] {
  return specs.flatMap((spec) => {
    const {
      environment,
      scratchPaths,
      remoteVolumes,
      tmpfs,
      dockerResolver: _resolver,
      ...options
    } = spec.container ?? {};
    const { probe, disabled, ...timing } = { ...spec.health, ...spec.imageHealth };
    const isMember = spec.pod && spec.pod !== spec.name;
    const sourceOf = ({ source, target }) =>
      source.startsWith("dir-")
        ? "local"
        : source === spec.name + posix.resolve(target).replaceAll("/", ".")
          ? "anonymous"
          : source;
    return factsOf(spec.name, {
      ...options,
      ...timing,
      check: disabled ? "none" : (probe?.command ?? probe?.type),
      environment: environment?.map(({ name, value }) => `${name}=${value}`),
      devices: options.devices?.map((text) =>
        application.compose ? text.replace(/:rwm$/, "").replace(/^(.+):\1(?=:|$)/, "$1") : text,
      ),
      tmpfs: tmpfs?.map((text) => text.replace(/[:,]notmpcopyup(,noexec)?$/, "")),
      ports: spec.publish.map(
        (each) =>
          `${each.address ?? ""}:${each.assigned ? "" : each.hostPort}:${each.port}/${each.protocol}${each.localOnly ? " host" : ""}`,
      ),
      mounts: [
        spec.volumes
          .filter(({ target }) => target !== "/.argosy-pod")
          .map((each) =>
            mount(sourceOf(each), each.target, [
              each.readOnly && "ro",
              { shared: "z", private: "Z" }[each.relabel],
              ...(each.options ?? []),
            ]),
          ),
        spec.files?.map(({ target }) => mount("local", target)),
        scratchPaths?.map((target) => mount("anonymous", target)),
        remoteVolumes?.map((each) =>
          mount(`${each.type},${each.device.split(":").at(-1)},${each.options}`, each.target, [
            each.readOnly && "ro",
          ]),
        ),
      ],
      contents:
        application.compose &&
        spec.files?.map(({ target, content }) => {
          const [{ data }] = JSON.parse(
            `${gunzipSync(Buffer.from(application.contents[content - 1], "base64"))}`,
          );
          return data && `${target} ${data}`;
        }),
      secrets: spec.secrets.map((each) =>
        [
          each.name,
          each.variable ?? each.path ?? `/run/secrets/${each.target}`,
          each.uid,
          each.gid,
          each.fileMode || "",
          application.secrets.find(({ name }) => name === each.name)?.value,
        ].join(),
      ),
      networks: isMember
        ? `of ${spec.pod}`
        : (spec.network ??
          spec.networks
            ?.map(({ name, internal, aliases = [] }) =>
              [name, ...(internal ? ["(internal)"] : []), ...aliases].join(" "),
            )
            .filter((text) => text !== "default")),
      aliases: spec.aliases?.filter((name) => name !== `systemd-${spec.name}` && nameOf(name) !== spec.name),
      ...Object.fromEntries(
        ["dependsOn", "replicas", "cpuMillis", "memoryBytes", "reservedCpuMillis", "reservedMemoryBytes"].map(
          (field) => [field, spec[field]],
        ),
      ),
      job: spec.mode === "job",
    });
  });
}
