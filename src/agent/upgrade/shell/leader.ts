/** Performs the steps of core/plan.ts while this server leads. */
import { messageOf } from "../../../base/errors.ts";
import type { Logger } from "../../../base/ports.ts";
import { replaceFile } from "../../../host/replace-file.ts";
import { KvError } from "../../../store/state/kv.ts";
import { hostsToAsk, nextStep, progressOf, type Step, stop } from "../core/plan.ts";
import { isUnfinished, needsLeader, type Upgrade } from "../core/records.ts";
import { saveGuarded, upgradeFiles } from "../host/files.ts";
import { type HostsModules, observe, order } from "./hosts.ts";
import { updateUpgrade } from "./store.ts";

export interface LeaderModules extends HostsModules {
  readonly name: string;
  readonly dataDir: string;
  readonly signal: AbortSignal;
  readonly logger: Logger;
}

const pauseMs = { running: 500, stopped: 3000 } as const;

/** Returns a function that takes the next step. Its result is the time until the following one. */
export function upgradeSteps(modules: LeaderModules): () => Promise<number> {
  const { server, name, clock } = modules;
  let progress = { of: "", at: clock.now() };
  const decide = async (upgrade: Upgrade): Promise<Step | null> => {
    if (progress.of !== progressOf(upgrade)) progress = { of: progressOf(upgrade), at: clock.now() };
    const cluster = await observe(modules, hostsToAsk(upgrade, name));
    if (server.shell.role !== "leader") return null;
    const step = nextStep(upgrade, { ...cluster, leader: name, waitedMs: clock.now() - progress.at });
    return step.type === "snapshot" ? takeSnapshot(upgrade, modules) : step;
  };
  return async () => {
    const { step, state } = await updateUpgrade(modules, async (upgrade, write) => {
      const step = upgrade && needsLeader(upgrade) ? await decide(upgrade) : null;
      if (step?.type === "write") write(step.upgrade);
      return { step, state: upgrade?.state };
    });
    if (step) await perform(step, modules);
    if (step?.type === "write") return 0;
    return state === "stopped" ? pauseMs.stopped : pauseMs.running;
  };
}

async function perform(step: Step, modules: LeaderModules): Promise<void> {
  const { server, logger } = modules;
  if (step.type === "order") return order(modules, step.action, step.hosts);
  if (step.type === "hand-over") {
    const successor = server.store.members.list().find(({ name }) => name === step.to);
    logger.info({ to: step.to }, "handing over leadership for the upgrade");
    if (successor) await server.admin.call("MoveLeader", { targetID: successor.ID });
  }
  if (step.type !== "write") return;
  const { id, state } = step.upgrade;
  logger[state === "stopped" ? "warn" : "info"](
    { upgrade: id, state, step: step.reason },
    "upgrade progressed",
  );
  if (!isUnfinished(step.upgrade)) await order(modules, "finish");
}

async function takeSnapshot(
  upgrade: Upgrade,
  { server, name, dataDir, signal }: LeaderModules,
): Promise<Step> {
  const path = upgradeFiles(dataDir).snapshot;
  try {
    const size = { directory: dataDir, bytes: server.store.bytesTotal };
    await saveGuarded(size, server.admin.snapshot({ signal }), (chunks) =>
      replaceFile(
        path,
        async (file) => {
          for await (const { blob } of chunks) await file.writeFile(blob);
        },
        { mode: 0o600, directoryMode: 0o700 },
      ),
    );
  } catch (error) {
    if (error instanceof KvError) throw error;
    return stop(upgrade, `cannot save a snapshot on ${name}: ${messageOf(error)}`);
  }
  const saved = { ...upgrade, snapshot: { host: name, path }, problem: null };
  return { type: "write", upgrade: saved, reason: `saved a snapshot as ${path}` };
}
