/** The tasks of test/operator/tasks.md as tests, with whatever programs are called `etcd` and `etcdctl`. */
import tap from "tap";
import { readTasks } from "./page.ts";
import { noOwnNetwork, noProgram, type Programs, runTask } from "./shell.ts";

const page = new URL("./tasks.md", import.meta.url);

/** `network` is the second number of the 127.x.y.z that the tasks use. ONLY=WORD in the environment selects tasks by their titles. */
export function testTasks(programs: Programs, network: number, missing: string | false): void {
  const { shared, tasks } = readTasks(page);
  const only = process.env.ONLY ?? "";
  tap.equal(tasks.length, 60, "tasks on the page");
  tap.jobs = 4;
  for (const [at, task] of tasks.entries()) {
    if (!task.title.includes(only)) continue;
    const skip = missing || noProgram || (task.needsOwnNetwork && noOwnNetwork);
    tap.test(task.title, { skip }, async (t) => {
      const prefix = `127.${network}.${at + 1}`;
      const failure = await runTask(task, shared, { programs, prefix });
      t.equal(failure, null, "all that the page says came true");
    });
  }
}
