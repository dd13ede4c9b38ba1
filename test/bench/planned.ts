/** `npm run bench -- planned`: the longest time that a request to examples/wordpress waits during planned work. Needs root. */
import { Lab } from "../lab/hosts.ts";
import { Blog, plannedSkipReason } from "../lab/planned.ts";

const skip = await plannedSkipReason();
if (skip) throw new Error(`bench planned ${skip}`);
await using lab = await Lab.up(4, { drives: [1, 2, 3] });
const blog = new Blog(lab);
await blog.start(200);

async function measure(what: string, work: () => Promise<unknown>): Promise<void> {
  const { count, failures, longestMs } = await blog.during(work);
  console.log(
    `${what.padEnd(40)} ${(longestMs / 1000).toFixed(1).padStart(5)} s  ${failures.length} of ${count} requests failed`,
  );
  for (const failure of failures) console.log(JSON.stringify(failure));
}

for (let number = 1; number <= 10; number++)
  await measure(`Release ${number}${number % 5 === 0 ? ", with the database" : ""}`, () =>
    blog.release(number),
  );
await measure("A release that crashes", () => blog.crashingRelease());
await measure("Adding the standby", () => blog.addStandby());
const primary = await blog.standbyIsCurrent();
await measure("A drain", () => blog.agent(`machine drain ${primary} --wait`));
await blog.agent(`machine undrain ${primary}`);
await blog.standbyIsCurrent();
await measure("A reboot of all hosts", () => blog.rebootAll());
