/** `agent logs` with the embedded driver and plain units. */

import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { ApiClient } from "../../src/cli/client.ts";
import { lastLogLines } from "../../src/cli/logs/last-lines.ts";
import { BuiltAgent, builtExecutable, notBuilt } from "../support/built-agent.ts";
import { rawRequest } from "../support/raw-request.ts";
import { until } from "../support/until.ts";

test("the logs of a unit", { skip: notBuilt }, async (t) => {
  const agent = await BuiltAgent.create();
  t.teardown(() => agent.close());
  await agent.start({ units: "auto", "unit-driver": "embedded" });
  const endpoint = `http://${agent.endpoint}`;
  const client = new ApiClient(endpoint);
  const start = async (name: string, script: string): Promise<void> => {
    const path = join(agent.directory, `${name}.sh`);
    writeFileSync(path, script);
    const options = [{ section: "Service", name: "ExecStart", value: `/bin/sh ${path}` }];
    await agent.json("PUT", `/fleet/v1/units/${name}.service`, { desiredState: "launched", options });
  };
  const gate = join(agent.directory, "gate");
  await start(
    "talk",
    `printf 'one\\ntwo \\033[2J\\n'; timeout 60 sh -c 'until [ -e ${gate} ]; do sleep 0.1; done'; echo three`,
  );
  await until("the unit has written", async () => (await lastLogLines(client, "talk.service")).length === 2);
  t.strictSame(await lastLogLines(client, "talk.service", 1), ["two \\u001b[2J"]);
  t.strictSame(await lastLogLines(client, "none.service"), []);

  const follower = spawn(builtExecutable, ["logs", "talk", "-f", "-n", "1", `--endpoint=${endpoint}`]);
  t.teardown(() => void follower.kill("SIGKILL"));
  const seen = { stdout: "", stderr: "" };
  for (const stream of ["stdout", "stderr"] as const)
    follower[stream].on("data", (chunk) => {
      seen[stream] += chunk;
    });
  await until("the earlier line is shown", () => seen.stdout.includes("two"));
  writeFileSync(gate, "");
  await until("the new line is shown", () => seen.stdout.includes("three"));
  t.match(seen.stdout, /^\S+Z talk a \| two \\u001b\[2J\n\S+Z talk a \| three\n$/);

  const json = await agent.shell("agent logs talk.service --since 1h -o json");
  t.match(
    json.stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line)),
    ["one", "two \x1b[2J", "three"].map((text) => ({ unit: "talk.service", host: "a", text, time: Number })),
  );
  t.match(
    (await agent.shell("agent logs talk --grep 'WO \x1b[' --until 0s")).stdout,
    /^\S+ talk a \| two [^\n]*\n$/,
  );
  t.equal((await agent.shell("agent logs talk --since 7d --until 1h")).stdout, "");
  t.match(await agent.shell("agent logs ssh"), { code: 1, stderr: /no service or unit named "ssh"/ });
  for (const [path, status] of [
    ["host-logs/ssh.service", 404],
    ["host-logs/*.service", 404],
    ["host-logs/talk?machine=other", 409],
    ["logs/talk?lines=10001", 400],
  ] as const)
    t.equal((await rawRequest(endpoint, "GET", `/argosy/v1/${path}`)).status, status, path);
  t.match(await agent.shell("echo x | agent secret create a"), {
    code: 1,
    stderr: /need a cluster created by agent init/,
  });

  await agent.stop();
  await until("the follower has ended", () => follower.exitCode === 1 && seen.stderr !== "");
  t.match(seen.stderr, /closed the log stream/);
});
