/**
 * Listing the repository takes longer than a request may, so the client fetches the result by ID. It is no operation: it changes nothing,
 * and its result is too large for the store.
 */
import { randomUUID } from "node:crypto";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { backupView } from "../core/operations.ts";
import type { BackupView, JobView } from "../core/views.ts";
import { type BackupLeader, leaderChanged } from "./leader.ts";

const listingLimits = { running: 16, runningForDeployers: 8, remembered: 64 } as const;

export class Listings {
  readonly #leader: BackupLeader;
  readonly #listings = new Map<string, JobView>();

  constructor(leader: BackupLeader) {
    this.#leader = leader;
  }

  /** Throws ServiceError if too many are running. */
  start(list: () => Promise<readonly BackupView[]>, isDeployers: boolean): JobView {
    const done = [...this.#listings.values()].filter(({ isDone }) => isDone);
    const running = this.#listings.size - done.length;
    if (running >= (isDeployers ? listingLimits.runningForDeployers : listingLimits.running))
      throw new ServiceError("services.busy", "too many lists of backups are being read; try again later");
    for (const { id } of done.slice(0, -listingLimits.remembered)) this.#listings.delete(id);
    const listing: JobView = {
      id: randomUUID(),
      isDone: false,
      step: "listing the backups",
      bytes: 0,
      notes: [],
      problems: [],
      backups: [],
      tasks: [],
    };
    this.#listings.set(listing.id, listing);
    void this.#finish(listing, list);
    return listing;
  }

  find(id: string): JobView {
    const listing = this.#listings.get(id);
    if (!listing) throw new ServiceError("services.not-found", leaderChanged);
    return listing;
  }

  async #finish(listing: JobView, list: () => Promise<readonly BackupView[]>): Promise<void> {
    let backups: BackupView[] = [];
    const problem = await this.#leader.attempt(async () => {
      backups = (await list()).map(backupView);
    });
    const problems = problem === null ? [] : [problem];
    this.#listings.set(listing.id, { ...listing, isDone: true, backups, problems });
    this.#leader.volumes.controller.operations.changes.notify();
  }
}
