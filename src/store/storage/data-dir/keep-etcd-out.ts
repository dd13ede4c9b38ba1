/**
 * DATA/member/snap/db: a directory where etcd has its database. Without it an etcd that is started here (after a change of packages, or of
 * PATH) founds an empty cluster beside our data, and clients find their keys gone; with it etcd ends at once and changes nothing. Nor
 * can it be copied in place of a backup without a complaint, as a file could.
 */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

const text = `This is an Argosy data directory, which etcd cannot read. This placeholder prevents etcd from starting here.
To move to etcd: start Argosy on this directory, save the data with "etcdctl snapshot save FILE", and restore FILE with
etcd's own "etcdctl snapshot restore" or "etcdutl snapshot restore".
`;

/** It is only a help: where it cannot be written, or something is there, the member starts all the same. */
export async function keepEtcdOut(memberDirectory: string): Promise<void> {
  const database = join(memberDirectory, "snap", "db");
  await mkdir(database, { recursive: true, mode: 0o700 }).catch(() => {});
  await writeFile(join(database, "README"), text, { flag: "wx", mode: 0o600 }).catch(() => {});
}
