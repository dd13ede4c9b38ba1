/** Follows a backup job. The leader does the work, so interrupting the command does not stop it. */
import type { JobView } from "../../apps/data/backup/core/views.ts";
import { operationLimits } from "../../apps/rollout/operations/core/records.ts";
import { escaping } from "../../base/printable.ts";
import { type CommandContext, continuesText, explainingInterrupt, progressOf } from "../operation/follow.ts";
import { forSteps } from "../output.ts";
import { throughOutage } from "../response-errors.ts";

/** Prints the job's progress and notes until it is done. */
export function followJob(first: JobView, context: CommandContext, isListing = false): Promise<JobView> {
  if (isListing) return watchJob(first, context, Boolean(context.terminal.progress));
  const text = first.operation
    ? continuesText(first.operation)
    : "the leader continues; see agent backup status";
  return explainingInterrupt(text, context.terminal, () => watchJob(first, context, true));
}

async function watchJob(
  first: JobView,
  { client, given, terminal }: CommandContext,
  showsProgress: boolean,
): Promise<JobView> {
  const steps = forSteps(given, terminal);
  const progress = progressOf(steps);
  for (let job = first, printed = 0; ; ) {
    for (const note of job.notes.slice(printed)) steps.out(escaping`${note}\n`);
    printed = job.notes.length;
    if (job.isDone) return job;
    if (showsProgress && job !== first && job.step !== "starting") progress(job.step, job.bytes);
    const query = { after: job.cursor, wait: operationLimits.waitMs };
    job = await throughOutage(() =>
      client.call("GET /argosy/v1/backup/jobs/:id", { params: { id: first.id }, query }),
    );
  }
}
