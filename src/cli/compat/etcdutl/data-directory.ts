/** `etcdutl defrag`, `hashkv` and `migrate`: on the data directory of a member that does not run. */
import { stat } from "node:fs/promises";
import { hashStored, historyOf } from "../../../store/server/offline/hash-kv.ts";
import { withMemberFiles } from "../../../store/server/offline/member-files.ts";
import { SnapshotFile } from "../../../store/server/restore/snapshot-file.ts";
import type { KvDigest } from "../../../store/state/hash-kv.ts";
import { inspect } from "../../../store/storage/data-dir/data-directory.ts";
import type { Handler } from "../etcdctl/command.ts";
import { badArguments, CtlError, exitCode } from "../etcdctl/exit.ts";
import { showLine } from "../etcdctl/print/line.ts";

export const handleDefrag: Handler = async ({ given, terminal }) => {
  const path = given.text("data-dir");
  if (path === "") throw new CtlError(exitCode.failed, 'required flag(s) "data-dir" not set');
  await withMemberFiles(path, (storage) => storage.compactFiles());
  // Where etcdutl has its log.
  terminal.complain(`finished defragmenting directory ${path}`);
};

export const handleHashKv: Handler = async (call) => {
  const path = call.given.onlyWord("hashkv requires exactly one argument");
  const { hash, hashRevision, compactRevision } = await digestOf(path, call.given.whole("rev"));
  showLine(call, {
    json: { hash, hashRevision, compactRevision },
    fields: { Hash: hash, "Hash revision": hashRevision, "Compact revision": compactRevision },
    row: {
      hash: String(hash),
      "hash revision": String(hashRevision),
      "compact revision": String(compactRevision),
    },
  });
};

export const handleMigrate: Handler = async () => {
  throw new CtlError(
    exitCode.unsupported,
    "Argosy's data directory cannot be migrated to an etcd version; save a snapshot and restore it with etcd",
  );
};

/** Of a data directory, of the place in it where etcd has its database, or of a snapshot. */
async function digestOf(path: string, revision: number): Promise<KvDigest> {
  if (revision < 0) throw badArguments("--rev: expected a revision, or 0 for the latest");
  const directory = await directoryMeant(path);
  if (directory !== null) return withMemberFiles(directory, (storage) => hashStored(storage, revision));
  const file = SnapshotFile.open(path);
  try {
    file.assertEtcd();
    return await hashStored(historyOf(file), revision);
  } finally {
    file.close();
  }
}

async function directoryMeant(path: string): Promise<string | null> {
  const [, above] = /^(.*?)\/?member\/snap\/db$/.exec(path) ?? [];
  if (above !== undefined && (await inspect(above || ".").catch(() => null)) !== null) return above || ".";
  return (await stat(path).catch(() => null))?.isDirectory() ? path : null;
}
