/** Backup jobs on a server that cannot wait for a change. */
import { setTimeout as sleep } from "node:timers/promises";
import type { JobView } from "../../apps/backup/core/views.ts";
import { CliError } from "../errors.ts";
import type { CommandContext } from "../operation/follow.ts";
import { completeTask, type TaskResult } from "../volume/task.ts";

const pollMs = 200;

export async function pauseIfPolling({ cursor, isDone }: JobView): Promise<void> {
  if (cursor === undefined && !isDone) await sleep(pollMs);
}

/** Follows the tasks of a restore together, because a service may become healthy only when another one's volume is back. */
export function completeRestores({ tasks }: JobView, context: CommandContext): Promise<TaskResult[]> {
  return Promise.all(
    tasks.map((task) =>
      completeTask(task, `restored on ${task.host}`, context).catch((error: unknown) => {
        if (!(error instanceof CliError)) throw error;
        return { ...task, results: [], problems: [error.message] };
      }),
    ),
  );
}
