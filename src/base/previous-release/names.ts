/** The names for which 0.6.0 asks. This release asks for none of them, and has them all. */

const settings =
  `container.init container.autoUpdate=registry container.autoUpdateIntervalMs container.hostName container.capAdd
  container.capDrop container.privileged container.securityOptions container.devices container.deviceRules
  container.tmpfs container.ulimits container.sysctls container.shmBytes container.stopSignal container.extraHosts
  container.userNamespace container.uidMaps container.gidMaps container.hostNamespaces=pid
  container.hostNamespaces=ipc container.hostNamespaces=uts container.hostNamespaces=cgroupns container.groups
  container.labels container.annotations container.dnsServers container.dnsSearch container.dnsOptions
  container.pidsLimit container.cpuShares container.cpuSet container.oomScore container.timeZone container.tty
  container.stdinOpen container.scratchPaths container.remoteVolumes.type=nfs container.remoteVolumes.type=nfs4
  container.remoteVolumes.type=cifs container.remoteVolumes.device container.remoteVolumes.options
  container.remoteVolumes.target container.remoteVolumes.readOnly container.expandsSlot rollout.trafficCheck=off
  volumes.owner volumes.sharing=shared volumes.sharing=per-replica volumes.importFrom volumes.relabel=shared
  volumes.relabel=private volumes.options=U volumes.options=nocopy volumes.options=noexec volumes.options=nosuid
  volumes.options=nodev volumes.options=shared volumes.options=rshared volumes.options=slave volumes.options=rslave
  publish.address publish.assigned secrets.path secrets.variable secrets.uid secrets.gid secrets.fileMode sharedPaths
  backup=off backupCommand imageHealth.intervalMs imageHealth.timeoutMs imageHealth.retries imageHealth.startPeriodMs
  project networks.name networks.aliases networks.internal aliases pod files.target files.content constraints
  replicasPerHost resolvesToReplicas reservedCpuMillis reservedMemoryBytes routes.host routes.path routes.exact
  routes.partial routes.port routes.h2c routes.stripPrefix routes.http=allow routes.http=only
  routes.privateCertificate routes.timeoutMs routes.idleTimeoutMs routes.holdMs routes.maxBodyBytes routes.streamBody
  routes.sticky routes.allow routes.basicAuth routes.stripAuth routes.redirect routes.temporary routes.headers.name
  routes.headers.value routes.compress routes.rateLimit.requests routes.rateLimit.periodMs routes.rateLimit.burst
  routes.forwardAuth.service routes.forwardAuth.port routes.forwardAuth.path routes.forwardAuth.headers rebalance=off
  primary.type=http primary.port primary.path primary.type=tcp primary.type=exec primary.command storeAccess
  replicaSet standby.sizeBytes standby.failover=automatic standby.failover=manual confined restrictions`
    .split(/\s+/)
    .map((setting) => `setting:${setting}`);

const peerFeatures = ["auth-enable-keeps-revision", "large-requests", "snapshot-stream", "txn-over-quota"];

/** A member of 0.6.0 calls this peer method before it proposes some kinds of log entry, or streams a snapshot. */
export const featuresCall = { method: "features", response: peerFeatures.join("\n") } as const;

/** `agent upgrade` of 0.6.0 refuses an executable whose `agent version --formats` omits one. */
export const formatNames: readonly string[] = [
  "database:1",
  "database:2",
  "ingress-address:1",
  "member-file:1",
  "snapshot:1",
  "upgrade:1",
  "wal:1",
  ...peerFeatures,
  ...settings,
];

/** A leader of 0.6.0 takes replicas away from a host that does not offer these. */
export const offeredFeatures: readonly string[] = [
  ...settings,
  "ingress-address:1",
  "images",
  "one-off",
  "operations",
  "host-checks",
  "route-check",
  "proxy-check",
];
