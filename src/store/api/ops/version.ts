/**
 * The etcd version that is reported unless `--reported-etcd-version` names another. kubeadm refuses an external etcd below 3.5.24,
 * and kube-apiserver turns consistent reads off below 3.5.13. It is 3.5 because that line serves both the v2 and the v3 API.
 */
export const serverVersion = "3.5.36";
/** The version of the data in backups; the flag does not change it. */
export const clusterVersion = "3.5.0";

/** The body of /version for a server that reports `version`. */
export function versionsOf(version: string): { etcdserver: string; etcdcluster: string } {
  return { etcdserver: version, etcdcluster: version.replace(/\d+$/, "0") };
}
