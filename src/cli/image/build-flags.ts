/** Translates a Compose build to the command line of an engine. */
import type { Build } from "../../apps/spec/formats/draft.ts";
import { parseImage } from "../../apps/spec/model/image.ts";
import type { Builder } from "./engine.ts";

export function hasContexts({ kind, version }: Builder): boolean {
  return kind === "buildx" || (kind === "podman" && version >= 402);
}

/** Docker's client had BuildKit built in until release 23. */
export function hasOwnBuildKit({ kind, version }: Builder): boolean {
  return kind === "classic" && version < 2300;
}

/** Why the engine cannot run the build. */
export function unsupported(builder: Builder, { contexts = {}, secrets, ssh }: Build): string | undefined {
  const lacksMounts = builder.kind === "classic" && !hasOwnBuildKit(builder);
  const key = [
    Object.keys(contexts).length > 0 && !hasContexts(builder) && "additional_contexts",
    lacksMounts && secrets?.length && "secrets",
    lacksMounts && ssh?.length && "ssh",
  ].find(Boolean);
  return key
    ? `build.${key} needs Docker with the buildx plugin, or podman 4.2 or later; install one of them`
    : undefined;
}

/** Why another engine would be better. */
export function drawback({ kind, isRemote }: Builder, { secrets, ssh }: Build): string | undefined {
  if (kind !== "podman" || !isRemote) return undefined;
  // containers/podman#28334
  if (secrets?.length)
    return "some releases of a remote podman put build secrets in the context, where COPY . adds them to the image; check the image for podman-build-secret files, or use Docker";
  return ssh?.length ? "a remote podman may not forward build.ssh; use Docker if the build fails" : undefined;
}

/** Undefined for a cache that the engine cannot use, which the Compose specification says to ignore. */
function cacheFor({ kind, version }: Builder, cache: string, direction: "from" | "to"): string | undefined {
  if (kind === "buildx") return cache;
  const image = cache.includes("=") ? /(?:^|,)ref=([^,]+)/.exec(cache)?.[1] : cache;
  if (kind === "classic") return direction === "from" ? image : undefined;
  // podman takes a repository, and makes a tag for each layer.
  const name = parseImage(image ?? "");
  return name && version >= 403 ? `${name.registry}/${name.repository}` : undefined;
}

/** The keys with an entry that the engine does not get. */
export function ignoredKeys(builder: Builder, { cacheFrom, cacheTo, entitlements }: Build): string[] {
  return [
    cacheFrom?.some((cache) => !cacheFor(builder, cache, "from")) && "cache_from",
    cacheTo?.some((cache) => !cacheFor(builder, cache, "to")) && "cache_to",
    builder.kind !== "buildx" && entitlements?.includes("security.insecure") && "entitlements",
  ].flatMap((key) => key || []);
}

/** The engine, or the programs that it starts, would act on a variable of such a name. */
const engineVariable =
  /^(_|LD_|DYLD_|GCONV_|GLIBC_|DOCKER_|BUILD(X|KIT|AH)_|PODMAN_|CONTAINERS?_|STORAGE_|REGISTRY_AUTH|XDG_|SSL_|SSH_|GIT_|OTEL_|BASH_|GO(DEBUG|GC|MAXPROCS|MEMLIMIT)$|(ENV|PATH|HOME|TMP|TMPDIR|TEMP|SOURCE_DATE_EPOCH)$)|_PROXY$/i;

/** Other users can read a command line, so the engine gets the values through its environment, unless that would change what it does. */
export function buildArgs(
  { args = {} }: Build,
  environment: Readonly<Record<string, string | undefined>>,
): { words: string[]; variables: Record<string, string> } {
  const words: string[] = [];
  const variables: Record<string, string> = {};
  for (const [name, value] of Object.entries(args)) {
    const isHarmless = environment[name] === value || (/^\w+$/.test(name) && !engineVariable.test(name));
    // Some engines take an empty variable for one that is not set.
    const isPassed = isHarmless && value !== "";
    if (isPassed) variables[name] = value;
    words.push(isPassed ? `--build-arg=${name}` : `--build-arg=${name}=${value}`);
  }
  return { words, variables };
}

/** The arguments other than the tag, the platform, the secrets, the build's `args` and the context. */
export function buildArguments(builder: Builder, build: Build): string[] {
  const { program, kind, version } = builder;
  const isPodman = kind === "podman";
  const isBuildx = kind === "buildx";
  const pairs = (record: Readonly<Record<string, string>> = {}): string[] =>
    Object.entries(record).map(([name, value]) => `${name}=${value}`);
  // podman 4 replaced --pull-always with a value of --pull.
  const podmanPull = version < 400 ? "--pull-always" : "--pull=always";
  const switches = [
    // Without it, a builder outside the engine keeps the image in its cache. podman accepts and ignores it.
    (isBuildx || (program === "docker" && isPodman && version >= 400)) && "--load",
    // podman's own format drops HEALTHCHECK and SHELL.
    isPodman && "--format=docker",
    (build.noCache || (!isBuildx && build.noCacheStages?.length)) && "--no-cache",
    build.pull && (isPodman ? podmanPull : "--pull"),
  ];
  const options = {
    file: build.dockerfile,
    target: build.target,
    network: build.network,
    "shm-size": build.shmBytes,
    label: pairs(build.labels),
    "build-context": pairs(build.contexts),
    ssh: build.ssh,
    "add-host": build.extraHosts,
    ulimit: build.ulimits,
    "cache-from": build.cacheFrom?.map((cache) => cacheFor(builder, cache, "from")),
    "cache-to": build.cacheTo?.map((cache) => cacheFor(builder, cache, "to")),
    "no-cache-filter": isBuildx && !build.noCache && build.noCacheStages,
    allow: isBuildx && build.entitlements,
  };
  return [
    ...(isBuildx ? ["buildx", "build"] : ["build"]),
    ...switches.flatMap((word) => word || []),
    ...Object.entries(options).flatMap(([name, values]) =>
      [values].flat().flatMap((value) => (value ? `--${name}=${value}` : [])),
    ),
  ];
}
