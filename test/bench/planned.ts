/** `npm run bench -- planned`: the longest time that a request to examples/wordpress waits during planned work. Needs root. */
import { Lab, until } from "../lab/hosts.ts";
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

// The last requests fail, because nothing holds them.
for (const service of ["wordpress.blog", "db.blog"]) {
  const [{ host, unit }] = (await blog.json(`service status ${service}`)).replicas;
  const own = blog.servers.find(({ name }) => name === host);
  const since = Date.now();
  await blog.during(() => own.must(["systemctl", "restart", unit]));
  const end = Date.now();
  const isServed = ({ startedAt, error }) => startedAt >= end && !error;
  await until("the client is served", () => blog.requests().some(isServed));
  const lastFailure = blog.requests().findLast(({ error }) => error);
  console.log(
    `${`systemctl restart of ${service}`.padEnd(40)} ${(Math.max(0, lastFailure?.endedAt - since) / 1000).toFixed(1).padStart(5)} s  until the last failed request`,
  );
}
