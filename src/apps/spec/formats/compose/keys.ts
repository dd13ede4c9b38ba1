/** The keys of the Compose specification that are not applied, by their path with `*` for a name. docs/reference/compose.md lists them. */

const paths = (prefix: string, keys: string): string[] => keys.split(/\s+/).map((key) => prefix + key);
const service = (keys: string): string[] => paths("services.*.", keys);

export const keysWithoutEffect: readonly string[] = [
  ...service("attach develop logging isolation cpu_count cpu_percent mem_swappiness pull_refresh_after"),
  ...service(
    "healthcheck.start_interval depends_on.*.restart ports.name ports.app_protocol volumes.consistency volumes.volume.labels",
  ),
  ...paths("services.*.networks.*.", "priority gw_priority"),
  ...paths("services.*.deploy.", "rollback_config update_config.max_failure_ratio restart_policy.window"),
  ...paths("services.*.build.", "provenance sbom isolation secrets.uid secrets.gid secrets.mode"),
  ...paths("networks.*.", "attachable labels ipam enable_ipv4 enable_ipv6"),
  ...["volumes", "secrets", "configs"].map((kind) => `${kind}.*.labels`),
];

const refusals: readonly (readonly [keys: readonly string[], advice: string])[] = [
  [["models", ...service("models provider")], "it needs a plugin of Docker; run the program as a service"],
  [service("use_api_socket"), "there is no Docker API; use Argosy's HTTP API"],
  [service("credential_spec"), "it is for Windows containers; remove it"],
  [
    service("pre_start post_start pre_stop"),
    "hooks are not run; use the entrypoint, or a service that others depend on",
  ],
  [
    service("gpus deploy.resources.reservations.devices deploy.resources.reservations.generic_resources"),
    "devices are not scheduled; list a CDI name such as nvidia.com/gpu=all under devices, and add a placement constraint",
  ],
  [
    service("blkio_config cpu_rt_period cpu_rt_runtime cgroup_parent oom_kill_disable storage_opt"),
    "systemd manages the cgroup; remove it, or use a Quadlet file with systemd's resource settings",
  ],
  [
    service(
      "mac_address networks.*.mac_address networks.*.link_local_ips networks.*.interface_name networks.*.driver_opts",
    ),
    "a replica has one routed interface, eth0; remove it, or use network_mode: host",
  ],
  [
    service("volumes.volume.subpath volumes.image volumes.bind.recursive"),
    "only whole volumes and directories are mounted; use a volume of its own",
  ],
  [
    ["secrets.*.driver", "secrets.*.driver_opts", "secrets.*.template_driver", "configs.*.template_driver"],
    "there are no drivers; write the final value to a file",
  ],
];

export const refusedKeys: ReadonlyMap<string, string> = new Map(
  refusals.flatMap(([keys, advice]) => keys.map((key) => [key, advice] as const)),
);
