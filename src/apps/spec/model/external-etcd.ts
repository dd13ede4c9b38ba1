/**
 * The features that an external etcd rules out. They need a server, or the CA and cluster key that `agent init` creates with its own store.
 * docs/reference/external-etcd.md lists them for users.
 */

const alternatives = {
  secrets: "put the values in files on the hosts, and mount those by their absolute paths",
  "mounted files with a relative path": "put the files on the hosts, and mount them by their absolute paths",
  "routes and their certificates": "use Publish=, and a proxy of your own for HTTPS",
  "store credentials (StoreAccess=)": "give the service etcd's endpoints and a user of its own",
  "cluster images": "push images to a registry or load them on each host, and manage them there with podman",
  "registry logins": "run podman login as root on each host",
  "image updates (AutoUpdate=, --pull)": "deploy a new tag or digest",
  "backups and snapshot restores":
    "use agent volume export VOLUME FILE and agent volume import VOLUME FILE, and agent snapshot save FILE for the store",
  alerts: "run agent status --check-all from your monitoring system",
  "join tokens and host records":
    "add a host by starting its agent with the same flag, and remove it with agent leave or agent machine forget",
  "credentials and the cluster CA": "use etcd's users and your own certificates",
  "recovery keys": "snapshots of this store can be restored without one",
  "cluster upgrades": "replace the executable and restart the agent on one host after the other",
} as const;

export type Feature = keyof typeof alternatives;

export const externalEtcdCause = "the store is an external etcd (--etcd-endpoints)";

export function externalEtcdProblem(feature: Feature): string {
  return `${feature} are not available because ${externalEtcdCause}; ${alternatives[feature]}`;
}
