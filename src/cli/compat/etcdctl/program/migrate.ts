/** `etcdctl migrate`: etcd's copies the keys of the v2 API into the store of the v3 API. Here they are one, so that it has succeeded before it begins. */

import { inspect } from "../../../../store/storage/data-dir/data-directory.ts";
import { DataDirError } from "../../../../store/storage/data-dir/errors.ts";
import type { Handler } from "../command.ts";
import { badArguments, CtlError, exitCode } from "../exit.ts";

export const handleMigrate: Handler = async ({ given, terminal }) => {
  const directory = given.text("data-dir") || ".";
  if (given.text("transformer") !== "")
    throw badArguments("--transformer is not supported: no keys are migrated");
  if ((await memberIn(directory)) === null)
    throw new CtlError(
      exitCode.failed,
      `${directory} contains no member data; pass the data directory with --data-dir`,
    );
  terminal.out("nothing to migrate: the v2 and v3 APIs serve the same keys\n");
};

/** Only etcd's own program can read an old member of etcd. */
async function memberIn(directory: string): ReturnType<typeof inspect> {
  try {
    return await inspect(directory);
  } catch (error) {
    if (!(error instanceof DataDirError && error.detail.code === "data-dir.foreign")) throw error;
    throw new CtlError(
      exitCode.unsupported,
      `${directory} is an etcd data directory; migrate it with etcd 3.4's etcdctl, then import it with etcdctl snapshot save and restore`,
      { cause: error },
    );
  }
}
