/** The operations that set up the repository, verify it, and delete backups. Each has the repository to itself. */

import { randomUUID } from "node:crypto";
import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { OperationKind } from "../../../rollout/operations/core/records.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import type { RemovalIntent, Report, SetupIntent, VerifyIntent } from "../core/operations.ts";
import { removableBackups } from "../core/removal.ts";
import { statusOf } from "../core/status.ts";
import type { SetupRequest } from "../core/views.ts";
import { BackupRun } from "./backup-run.ts";
import { type BackupLeader, leaderChanged } from "./leader.ts";
import { RunningReport } from "./report.ts";
import { checkSetup, setUp } from "./setup.ts";

type Work<Request> = (request: Request, report: RunningReport, signal: AbortSignal) => Promise<void>;

const subject = "the backup repository";
const result: Report = { backups: [], problems: [] };

export class RepositoryOperations {
  readonly #leader: BackupLeader;
  /** By key. They have the credentials, which no operation's record may hold, so a setup does not outlast its leader. */
  readonly #setups = new Map<string, SetupRequest>();

  constructor(leader: BackupLeader) {
    this.#leader = leader;
    this.#handle<SetupIntent>("set-up-backups", ({ key }, report, signal) => {
      const request = this.#setups.get(key);
      if (!request) throw conflict(leaderChanged);
      return setUp(request, leader, report, signal);
    });
    this.#handle<VerifyIntent>("verify", ({ readsAll }, report, signal) =>
      new BackupRun(leader, report, signal).verify(readsAll),
    );
    this.#handle<RemovalIntent>("remove-backups", (...work) => this.#remove(...work));
  }

  /** This and the next two return the operation's ID. */
  async beginSetup(setup: SetupRequest, user: string | undefined): Promise<number> {
    const leader = this.#leader;
    checkSetup(setup, leader.modules.clock.wallMs());
    // Rejects on a cluster without secrets.
    await leader.modules.secrets.list();
    await leader.assertKeySaved("agent backup setup");
    const request: SetupIntent = { key: randomUUID() };
    this.#setups.set(request.key, setup);
    const begun = leader.begin(() => ({ kind: "set-up-backups", subject, user, request, result }), false);
    void this.#forgetSetup(request.key, begun);
    return begun;
  }

  beginVerification(request: VerifyIntent, user: string | undefined): Promise<number> {
    return this.#leader.begin(() => ({ kind: "verify", subject, user, request, result }));
  }

  beginRemoval(request: RemovalIntent, user: string | undefined): Promise<number> {
    return this.#leader.begin(() => ({ kind: "remove-backups", subject, user, request, result }));
  }

  #handle<Request>(kind: OperationKind, work: Work<Request>): void {
    const leader = this.#leader;
    leader.volumes.controller.operations.handle(
      kind,
      async (operation: RunningOperation<Request, Report>) => {
        const { record, signal } = operation;
        const report = new RunningReport(operation, leader);
        await report.run(() =>
          leader.exclusively(report, () => work(record.request, report, signal), signal),
        );
        await report.save();
        report.assertSucceeded();
      },
    );
  }

  /** Drops the credentials when their operation has ended, or could not begin. */
  async #forgetSetup(key: string, begun: Promise<number>): Promise<void> {
    const { operations } = this.#leader.volumes.controller;
    await this.#leader.attempt(async () => {
      const id = await begun;
      await operations.changes.until(() => operations.find(id)?.finishedAt !== null);
    });
    this.#setups.delete(key);
  }

  /** It checks again which backups may go, because a volume may have returned since the user confirmed them. */
  async #remove(request: RemovalIntent, report: RunningReport, signal: AbortSignal): Promise<void> {
    const leader = this.#leader;
    const found = await leader.list(signal);
    const { catalog, wallMs } = leader.volumes.cluster;
    const existing = statusOf(catalog, wallMs).subjects.map(({ id }) => id);
    const removed = removableBackups(request.subject, found, existing).filter(({ snapshot }) =>
      request.snapshots.includes(snapshot),
    );
    await new BackupRun(leader, report, signal).forget([...new Set(removed.map(({ snapshot }) => snapshot))]);
    report.add(removed);
  }
}
