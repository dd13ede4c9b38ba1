/** The operations that set up the repository, verify it, and delete backups. Each has the repository to itself. */

import { randomUUID } from "node:crypto";
import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { OperationKind } from "../../../rollout/operations/core/records.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import type { BackupResult, RemovalIntent, SetupIntent, VerifyIntent } from "../core/operations.ts";
import { removableBackups } from "../core/removal.ts";
import { statusOf } from "../core/status.ts";
import type { SetupRequest } from "../core/views.ts";
import { BackupRun } from "./backup-run.ts";
import { type BackupLeader, leaderChanged } from "./leader.ts";
import { RunningReport } from "./report.ts";
import { checkSetup, setUp } from "./setup.ts";

type Work<Request> = (
  operation: RunningOperation<Request, BackupResult>,
  report: RunningReport,
) => Promise<void>;

const subject = "the backup repository";
const result: BackupResult = { backups: [], problems: [], runs: 0 };

export class RepositoryOperations {
  readonly #leader: BackupLeader;
  /** By key. They have the credentials, which no operation's record may hold, so a setup does not outlast its leader. */
  readonly #setups = new Map<string, SetupRequest>();

  constructor(leader: BackupLeader) {
    this.#leader = leader;
    this.#handle<SetupIntent>("set-up-backups", ({ record, signal }, report) => {
      const request = this.#setups.get(record.request.key);
      if (!request) throw conflict(leaderChanged);
      return setUp(request, leader, report, signal);
    });
    this.#handle<VerifyIntent>("verify", async ({ record, signal }, report) => {
      await report.countRun();
      await new BackupRun(leader, report, signal).verify(record.request.readsAll);
    });
    this.#handle<RemovalIntent>("remove-backups", (operation, report) => this.#remove(operation, report));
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
      async (operation: RunningOperation<Request, BackupResult>) => {
        const { signal } = operation;
        const report = new RunningReport(operation, leader);
        await report.run(() => leader.exclusively(report, () => work(operation, report), signal));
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
  async #remove(
    operation: RunningOperation<RemovalIntent, BackupResult>,
    report: RunningReport,
  ): Promise<void> {
    const leader = this.#leader;
    const { signal } = operation;
    const { request, result: earlier } = operation.record;
    report.add(earlier.backups);
    await report.countRun();
    const found = await leader.list(signal);
    const { catalog, wallMs } = leader.volumes.cluster;
    const existing = statusOf(catalog, wallMs).subjects.map(({ id }) => id);
    const removed = removableBackups(request.subject, found, existing).filter(({ snapshot }) =>
      request.snapshots.includes(snapshot),
    );
    const run = new BackupRun(leader, report, signal);
    await run.forget([...new Set(removed.map(({ snapshot }) => snapshot))]);
    // Before the long part, so that the result lists them after a cancellation or a change of leader too.
    report.add(removed);
    await report.save();
    await run.prune();
  }
}
