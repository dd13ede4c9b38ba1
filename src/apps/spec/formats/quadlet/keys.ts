/** The keys of [Container] that are not applied. docs/reference/quadlet.md lists them. */

export const keysWithoutEffect: readonly string[] =
  `LogDriver LogOpt ExposeHostPort CgroupsMode ServiceName StartWithPod ReloadCmd ReloadSignal Retry RetryDelay
  HealthLogDestination HealthMaxLogCount HealthMaxLogSize HealthOnFailure`.split(/\s+/);

const refusals: Readonly<Record<string, string>> = {
  "ContainersConfModule GlobalArgs":
    "it depends on the host's podman; put the settings in containers.conf on every host",
  "EnvironmentHost HttpProxy": "hosts do not pass on their variables; use Environment=",
  "HealthStartupCmd HealthStartupInterval HealthStartupRetries HealthStartupSuccess HealthStartupTimeout":
    "there is one health check; use HealthCmd= with HealthStartPeriod=",
  Rootfs: "a replica runs an image; create one with podman import, and run agent image push IMAGE",
  "SubUIDMap SubGIDMap": "the ranges differ between hosts; use UIDMap= and GIDMap=",
};

export const refusedKeys: ReadonlyMap<string, string> = new Map(
  Object.entries(refusals).flatMap(([keys, advice]) => keys.split(" ").map((key) => [key, advice] as const)),
);
