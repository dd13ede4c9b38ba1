/** Runs volume commands on the leader, whichever agent received them. The leader's side is loaded with the first volume. */

import type { Readable } from "node:stream";
import { messageOf } from "../../../../base/errors.ts";
import { sleep } from "../../../../base/sleep.ts";
import { recordIn } from "../../../../cluster/records/core/record.ts";
import {
  ServiceError,
  statusOfServiceError,
  unavailable,
} from "../../../../cluster/records/core/service-error.ts";
import {
  type AgentRequest,
  type PassHolder,
  StatusError,
  streamFromAgent,
} from "../../../../host/agent-client.ts";
import type { Dialing } from "../../../../host/tls/dialing.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import { callLeader } from "../../../../units/shell/call-leader.ts";
import type { LeaderAccess, LeaderTask } from "../../../deploy/services/shell/leader-access.ts";
import { recordsOf } from "../../../replicas/driver/core/volume-gate.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { namesUnder, recordKeys } from "../../../rollout/controller/core/records.ts";
import { latestSpec } from "../../../rollout/controller/core/slots/placement.ts";
import type { LeaderCommands } from "../../../rollout/controller/shell/leader-commands.ts";
import { isActive, type Operation, operationKeyPrefix } from "../../../rollout/operations/core/records.ts";
import { handoverMs } from "../../../spec/model/standby.ts";
import { type Volume, volumeKeyPrefix } from "../../../spec/model/volumes.ts";
import { volumeCommands } from "../api/commands.ts";
import type { Archives, DownloadRequest } from "./archives.ts";
import type { VolumeOperations } from "./operations.ts";
import type { VolumeHosts } from "./ports.ts";
import { recordDrains } from "./record-drains.ts";

export interface VolumeAccessModules {
  readonly services: LeaderAccess;
  readonly hosts: () => Promise<VolumeHosts>;
  readonly pass: PassHolder;
  readonly tls: Dialing | undefined;
  readonly signal: AbortSignal;
}

const handoverPollMs = 250;
const statePrefix = recordKeys.state("");

export function leadVolumes(
  services: LeaderAccess,
  open: LeaderTask<VolumeOperations>["open"],
): LeaderCommands<VolumeOperations> {
  services.onLead((controller) => recordDrains(controller, services.modules));
  return services.addTask({
    name: "volumes",
    isNeededFor: (key, catalog) =>
      key.startsWith(recordKeys.volumes("")) ||
      isRunningDrain(key, catalog) ||
      (key.startsWith(statePrefix) && needsVolumeWork(key.slice(statePrefix.length), catalog)),
    open,
  });
}

function isRunningDrain(key: string, { registry }: Catalog): boolean {
  if (!key.startsWith(operationKeyPrefix)) return false;
  const { value } = recordIn<Operation>(registry.records, key);
  return value?.kind === "drain" && isActive(value);
}

function needsVolumeWork(service: string, catalog: Catalog): boolean {
  return (
    catalog.state(service)?.imageData !== undefined || latestSpec(service, catalog)?.standby !== undefined
  );
}

export class VolumeAccess {
  readonly leader: LeaderCommands<VolumeOperations>;
  readonly #modules: VolumeAccessModules;

  constructor(modules: VolumeAccessModules) {
    const { services, hosts } = modules;
    this.#modules = modules;
    this.leader = leadVolumes(services, async (controller) => {
      const { openOperations } = await import("./operations.ts");
      return openOperations(controller, { ...services.modules, hosts: await hosts() });
    });
  }

  /** Before a host's removal: resolves when no project with a standby runs on it, or with the reason to refuse. */
  async handOver(host: string, registry: Registry): Promise<string | null> {
    const { clock } = this.#modules.services.modules;
    const isPrimary = (owner: string): boolean => {
      const volumes = recordsOf(registry, owner);
      return Array.isArray(volumes) && volumes.some((each: Volume) => each.subvolume && each.host === host);
    };
    if (!namesUnder(volumeKeyPrefix, registry.records.keys()).some(isPrimary)) return null;
    const refusal = (cause: string): string =>
      `${host} has writes that its standby lacks, and cannot hand them over: ${cause}; try again, or pass --force to lose them`;
    try {
      for (const end = clock.now() + handoverMs; ; await sleep(clock, handoverPollMs)) {
        const waitsFor = await this.leader.send(volumeCommands.handOver, { body: { host } });
        if (waitsFor === null) return null;
        if (clock.now() > end) return refusal(`${waitsFor}. It stays drained`);
      }
    } catch (error) {
      if (error instanceof ServiceError) return refusal(error.message);
      throw error;
    }
  }

  async upload(task: number, tar: Readable): Promise<void> {
    const request = { method: "PUT", path: `/argosy/v1/volume-uploads/${task}`, stream: tar } as const;
    const response = await this.#stream(request, async (archives) => {
      await archives.upload(task, tar);
      return tar;
    });
    response.resume();
  }

  download(id: string, request: DownloadRequest): Promise<Readable> {
    const query = `stop=${request.stop}${request.copy === null ? "" : `&copy=${request.copy}`}`;
    const resource = request.at === undefined ? `archive?${query}` : `snapshots/${request.at}/archive`;
    const path = `/argosy/v1/volumes/${encodeURIComponent(id)}/${resource}`;
    return this.#stream({ method: "GET", path }, (archives) => archives.download(id, request));
  }

  async #stream(
    request: Pick<AgentRequest, "method" | "path" | "stream">,
    locally: (archives: Archives) => Promise<Readable>,
  ): Promise<Readable> {
    const { services, pass, tls, signal } = this.#modules;
    const { leader, clock } = services.modules;
    const remotely = (url: string): Promise<Readable> =>
      streamFromAgent(new URL(url).origin, { ...request, tls, pass, signal }).catch((error: unknown) => {
        throw leaderError(error);
      });
    const stream = await callLeader(leader, {
      locally: async () => {
        const operations = await this.leader.local();
        return (
          operations &&
          locally(operations.archives).catch((error: unknown) => {
            if (!operations.leader.signal.aborted) throw error;
            throw unavailable("the leader changed during the transfer; try again");
          })
        );
      },
      remotely,
      clock,
    });
    if (stream) return stream;
    throw unavailable("the cluster has no leader; check agent status");
  }
}

function leaderError(error: unknown): ServiceError {
  if (!(error instanceof StatusError))
    return unavailable(`the connection to the leader failed (${messageOf(error)}); see agent volume list`);
  const code = error.remoteCode(statusOfServiceError);
  if (code) return new ServiceError(code, `${error.remoteMessage}`);
  return unavailable(`the leader responded with status ${error.status}; upgrade all servers, or try again`);
}
