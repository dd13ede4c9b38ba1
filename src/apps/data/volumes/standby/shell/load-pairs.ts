/** Connects pairs.ts to the registry, the replicas, the leader and a file in the run directory. */
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { AgentError, messageOf } from "../../../../../base/errors.ts";
import { formats } from "../../../../../base/format.ts";
import { jsonOrNull } from "../../../../../base/json.ts";
import { ServiceError, unavailable } from "../../../../../cluster/records/core/service-error.ts";
import { readOrEmpty } from "../../../../../host/read-file.ts";
import { replicaNeedsOf } from "../../../../../units/core/replica.ts";
import { makeReachable } from "../../../../replicas/driver/host/run-parent.ts";
import type { AppsContext } from "../../../../replicas/runtime/open.ts";
import { namesUnder } from "../../../../rollout/controller/core/records.ts";
import { VolumeRecords } from "../../../../rollout/controller/core/volume-records.ts";
import { type Controller, freesSpace } from "../../../../rollout/controller/shell/controller.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { standbyOwner } from "../../../../spec/model/standby.ts";
import { volumeKeyPrefix } from "../../../../spec/model/volumes.ts";
import { isPairingRequest } from "../../host/requests.ts";
import { decidePairing, type PairingRequest, type PairingResponse } from "../core/pairing.ts";
import type { SavedPairs } from "./pair-ports.ts";
import { Pairs } from "./pairs.ts";
import type { PeerCalls } from "./peer-ports.ts";

interface Context extends AppsContext {
  readonly peers: PeerCalls;
  recordPairing(machine: string, request: unknown): Promise<PairingResponse>;
}

const recordPrefix = volumeKeyPrefix + standbyOwner("");
/** A leader that has lost power does not respond at all. */
const requestMs = 1500;

export function loadPairs({ file, startedAt }: { file: string; startedAt: number }, context: Context): Pairs {
  const { units, runtime, peers, clock } = context;
  const { replicas, cluster } = runtime;
  const logger = context.logger.child({ module: "standby" });
  const saved: SavedPairs = jsonOrNull(readOrEmpty(file)) ?? { primaries: {}, standbys: {} };
  const pairs = new Pairs(saved, startedAt, {
    cluster,
    peers,
    clock,
    logger,
    freezer: replicas.freezer,
    requestPairing: (request) => requestPairing(request, context),
    hasLeasedReplicas: (project) =>
      replicas
        .known()
        .some(
          ({ unit }) => projectOf(unit.settings.service) === project && replicaNeedsOf(unit.options)?.leased,
        ),
    save: (next) => save(file, next),
  });
  let hasFollowed = false;
  const follow = (keys: Iterable<string>): void => {
    const { registry } = units.view;
    if (registry.format < formats.pairs) return;
    const projects = hasFollowed
      ? namesUnder(recordPrefix, keys)
      : [...pairs.projects, ...namesUnder(recordPrefix, registry.records.keys())];
    try {
      if (projects.length > 0) pairs.follow(projects);
      hasFollowed = true;
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      logger.error({ problem: error.message }, "failed to save the leases");
      hasFollowed = false;
    }
  };
  follow([]);
  units.view.onChange(({ records }) => follow(records));
  replicas.listen(() => pairs.replicasChanged());
  units.confirmations.listen((until) => pairs.confirmed(until));
  return pairs;
}

/** The directory is in memory. */
function save(file: string, pairs: SavedPairs): void {
  try {
    if (Object.keys({ ...pairs.primaries, ...pairs.standbys }).length === 0) {
      rmSync(file, { force: true });
      return;
    }
    makeReachable(file);
    writeFileSync(`${file}.new`, JSON.stringify(pairs), { mode: 0o600 });
    renameSync(`${file}.new`, file);
  } catch (error) {
    throw unavailable(`cannot write ${file}: ${messageOf(error)}`);
  }
}

async function requestPairing(request: PairingRequest, context: Context): Promise<PairingResponse> {
  const { machineId, services } = context;
  const leader = await services.modules.leader.leader();
  if (!leader) throw unavailable("the cluster has no leader");
  if (leader.self) return context.recordPairing(machineId, request);
  const url = new URL(`/argosy/v1/machines/${machineId}/pairing`, leader.url).href;
  return services.modules.http.request(url, { method: "POST", body: request, timeoutMs: requestMs }).then(
    (response) => response as PairingResponse,
    (error: unknown) => Promise.reject(unavailable(`the leader did not respond (${messageOf(error)})`)),
  );
}

/** Rejects with AgentError. */
export async function recordPairing(
  controller: Controller | undefined,
  machine: string,
  request: unknown,
): Promise<PairingResponse> {
  if (!isPairingRequest(request)) throw new ServiceError("services.invalid", "the request is malformed");
  if (!controller || controller.isClosed) throw unavailable("this agent is not the leader");
  return controller.change((cluster, write) => {
    const records = new VolumeRecords(cluster.catalog);
    const response = decidePairing({ cluster, records, write }, machine, request);
    write.volumes(records);
    return response;
  }, freesSpace);
}
