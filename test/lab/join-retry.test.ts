/** `agent join` on a host whose agent has been crashing. */
import tap, { test } from "tap";
import { executable, skipReason } from "./cluster.ts";
import { Lab } from "./hosts.ts";
import { attempt, dataDir, run, shareMounts, statusOf } from "./secured-hosts.ts";

tap.setTimeout(300_000);

/** Delays the agent until `agent join` has checked the service's state and found no failure. */
const slowStart = `[Service]
ExecStart=
ExecStart=/bin/sh -c 'until grep -q Waiting: /root/join.log; do sleep 0.1; done; exec ${executable} run --data-dir ${dataDir}'
`;

test("a failed join can be repeated", { skip: (await skipReason()) ?? false }, async (t) => {
  await using lab = await Lab.up(2);
  const [server, worker] = lab.hosts;
  // This unit refers to argosy.service, so systemd keeps the restart count when the service is removed.
  await shareMounts(worker);
  await run(server, "agent init");
  const join = `agent join ${await run(server, "agent token create --role worker")}`;

  worker.write("/etc/default/argosy", "AGENT_TTL=soon\n");
  t.match(await attempt(worker, join), {
    code: 1,
    stderr: /Undid the join.*argosy.service failed.*"soon" is not a duration/s,
  });

  await run(worker, "rm /etc/default/argosy; mkdir /etc/systemd/system/argosy.service.d");
  worker.write("/etc/systemd/system/argosy.service.d/slow.conf", slowStart);
  const { code } = await attempt(worker, `${join} 2>join.log`);
  t.equal(code, 0, "earlier crashes do not count", { log: worker.read("/root/join.log") });
  t.match(
    (await statusOf(server)).hosts.find(({ name }) => name === worker.name),
    { state: "up" },
  );
});
