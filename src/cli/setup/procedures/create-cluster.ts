/** Prepares the data directory of a secured cluster's first server. The store runs inside this process, and listens on no port. */
import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { parseConfig } from "../../../agent/config/config.ts";
import { securedFlags } from "../../../agent/config/secured-flags.ts";
import { MetricsOfAgent } from "../../../agent/metrics.ts";
import { assert } from "../../../base/assert.ts";
import { silent } from "../../../base/ports.ts";
import { Scope } from "../../../base/scope.ts";
import { peerUrlOf } from "../../../cluster/trust/core/records.ts";
import { randomHex } from "../../../cluster/trust/host/ca.ts";
import type { HostFiles } from "../../../cluster/trust/host/host-files.ts";
import { type Founded, type Founding, foundCluster } from "../../../cluster/trust/shell/found-cluster.ts";
import { SystemRandom, systemClock } from "../../../host/clock.ts";
import { syncDirectory } from "../../../host/sync-directory.ts";
import { restoreSnapshot } from "../../../store/server/restore/restore.ts";
import { openServer } from "../../../store/server/server.ts";
import { memberDirectory } from "../../../store/storage/data-dir/data-directory.ts";
import { restoreDirectory } from "./data-directory.ts";

/** Clients of the lost cluster have seen revisions beyond the snapshot. Skipping ahead makes their watches fail and list again. */
const bumpRevisions = 1_000_000_000;

/** Throws AgentError; the caller deletes what was written by then. */
export async function createCluster(
  files: HostFiles,
  founding: Founding,
  snapshot: string | null,
): Promise<Founded> {
  const { name, address } = founding;
  const clusterToken = randomHex(16);
  if (snapshot !== null) {
    const dataDir = join(files.dataDir, restoreDirectory);
    const initialCluster = [{ name, peerUrls: [peerUrlOf(address)] }];
    const options = {
      file: snapshot,
      dataDir,
      walDir: null,
      name,
      initialCluster,
      clusterToken,
      skipHashCheck: false,
      bumpRevisions,
    };
    await restoreSnapshot(options, { logger: silent });
    await rename(memberDirectory(dataDir), memberDirectory(files.dataDir));
    await rm(dataDir, { recursive: true });
    await syncDirectory(files.dataDir);
  }
  const given = {
    "data-dir": files.dataDir,
    "initial-cluster-token": clusterToken,
    "quota-backend-bytes": "-1",
  };
  const { store, advertiseClientUrls } = parseConfig(
    securedFlags(given, files, { name, address, role: "server", servers: [] }),
  );
  assert(store.type === "member", "a server has a member");
  const { peerTls: _tls, ...options } = store.server;
  const scope = new Scope();
  const failed = Promise.withResolvers<never>();
  const clock = systemClock;
  const found = async (): Promise<Founded> => {
    const server = await openServer(
      { ...options, listenPeer: [], name, advertiseClientUrls, trace: false },
      {
        scope,
        clock,
        random: new SystemRandom(),
        logger: silent,
        fatal: failed.reject,
        meters: new MetricsOfAgent({ scope, clock }).serverMeters(),
      },
    );
    await server.published;
    return foundCluster(founding, { server, files, clock });
  };
  try {
    return await Promise.race([found(), failed.promise]);
  } finally {
    await scope.close();
  }
}
