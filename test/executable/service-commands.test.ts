/** `agent deploy`, `agent service` and `agent events` against the built executable, with the embedded driver and the host's network. */
import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { BuiltAgent, builtExecutable, notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { serviceCorpus } from "../support/service-corpus.ts";
import { until } from "../support/until.ts";
import { call } from "../unit/cli/fake-terminal.ts";

test("the life of a service and a job", { skip: notBuilt }, async (t) => {
  const agent = await BuiltAgent.create();
  const endpoint = `http://${agent.endpoint}`;
  // Only `deploy` needs the executable's own process, for its lazily loaded readers.
  const run = (line: string) => call(line, { AGENT_ENDPOINT: endpoint });
  const json = async (line: string) => JSON.parse((await run(`${line} -o json`)).out);
  t.teardown(async () => {
    await run("service remove web once");
    await agent.close();
  });
  await agent.start({ units: "auto", "unit-driver": "embedded" });
  await until("the machine has reported", async () => (await json("machine list")).length === 1);
  const deploy = (name: string, command: string, keys: string, flags = "") => {
    const text = `[Service]\nExecStart=${command}\n[X-Deploy]\nNetwork=host\nHealthyFor=200ms\nDrainFor=0\n${keys}\n`;
    writeFileSync(join(agent.directory, `${name}.service`), text);
    return agent.shell(`agent deploy ${name}.service ${flags}`);
  };
  const units = async () => (await json("service status web")).replicas.map(({ unit }) => unit);

  t.match(await deploy("web", "/bin/sleep 300", "Replicas=2", "--dry-run"), {
    code: 0,
    stdout: /\+ .*sleep 300.*2 replicas on a\n/s,
  });
  t.strictSame(await json("service list"), { services: [] }, "a dry run changes nothing");

  const follower = spawn(builtExecutable, ["events", "web", "-f", `--endpoint=${endpoint}`]);
  t.teardown(() => void follower.kill("SIGKILL"));
  let followed = "";
  follower.stdout.on("data", (chunk) => {
    followed += chunk;
  });

  t.match(await deploy("web", "/bin/sleep 300", "Replicas=2"), {
    code: 0,
    stdout: "version 1 is deployed, 2 of 2 replicas healthy",
  });
  const first = await units();
  t.match(await deploy("web", "/bin/sleep 300", "Replicas=2"), { code: 0, stdout: "no changes" });
  t.match(await run("service list"), { out: /web +1 +healthy +2\/2 +0/ });
  t.match(await run("service explain web"), { out: /web@1.service +a +placed/ });

  t.match(await deploy("web", `/bin/sh -c "echo cannot open config; exit 3"`, "Replicas=2"), {
    code: 1,
    stderr:
      /version 2 failed: web@3.service .*rolled back to version 1, 2 of 2 replicas healthy\n.*\n {2}cannot open config\n/,
  });
  t.strictSame(await units(), first, "the running version is untouched");

  t.match(await deploy("web", "/bin/sleep 301", "Replicas=2\nHealth=exec /bin/false", "--detach"), {
    code: 0,
  });
  t.match(await deploy("web", "/bin/sleep 302", "Replicas=2"), {
    code: 1,
    stderr: "has a rollout in progress",
  });
  t.match(await run("service rollback web"), { code: 0, out: "rolled back to version 1" });
  t.strictSame(await units(), first, "a rollback aborts the rollout");

  t.match(await run("service scale web 1"), { code: 0, out: "1 of 1 replicas healthy" });
  t.match(await json("service restart web"), {
    results: [{ failure: null, status: { version: 4, healthy: 1 } }],
  });
  t.notOk(first.includes((await units())[0]), "a restart replaces the replica");
  t.match(await run("service history web"), {
    out: /^4 .*current +restart.*\n3 .*failed.*\n2 .*failed.*\n1 .*superseded/m,
  });
  t.match(await run("service rebalance"), { code: 0, out: "No replica needs to move" });
  await until("the events have been followed", () => followed.includes("version 4 is deployed"));
  t.ok(followed.startsWith((await run("events web")).out.split("\n")[0]), "from the first one on");

  const trace = join(agent.directory, "trace");
  t.match(await deploy("once", `/bin/sh -c "echo ran >> ${trace}"`, "Mode=job"), { code: 0 });
  t.equal(readFileSync(trace, "utf8"), "ran\n");
  t.match(await run("service status once"), { out: /once@1.service +1 +1 +a +succeeded +0/ });

  t.match(await run("machine drain a --wait"), {
    code: 0,
    out: /web@\d+.service stays on \S+: no other host.*\n.* is drained/,
  });
  t.match(await run("service remove web once"), { code: 0, out: "web: removed\nonce: removed\n" });
  t.match(await run("service status web"), { code: 1, err: "not found" });
});

test("an agent accepts the files of the corpus that translate", { skip: notBuilt }, async (t) => {
  const { agent, must, directory } = await initializedCluster(t, ["--units=auto", "--unit-driver=embedded"]);
  writeFileSync(join(directory, "value"), "secret");
  await must("secret create db-password --file value");
  const accepted = serviceCorpus.filter(({ deploys }) => deploys);
  const { changes } = JSON.parse(
    await must(`deploy ${accepted.map(({ file }) => file).join(" ")} -p default --dry-run -o json`),
  );
  t.strictSame(
    changes.map(({ name }) => name),
    accepted.flatMap(({ words }) => words),
  );

  const refused = serviceCorpus.filter(({ deploys }) => !deploys);
  const { code, stderr } = await agent(`deploy ${refused.map(({ file }) => file).join(" ")}`);
  t.equal(code, 1);
  for (const { name, file } of refused) t.match(stderr, `agent: ${file}, line `, name);
});
