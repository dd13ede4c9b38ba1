/** Sessions with the replicas of a program, under the embedded driver. Containers and other hosts are in test/lab/month.test.ts. */
import { spawn, spawnSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { buffer, text } from "node:stream/consumers";
import tap, { test } from "tap";
import { WebSocket } from "ws";
import { BuiltAgent, builtExecutable, notBuilt } from "../support/built-agent.ts";
import { withResetOutput } from "../support/reset-output.ts";
import { until } from "../support/until.ts";
import { call } from "../unit/cli/fake-terminal.ts";

tap.setTimeout(600_000);

const digest = (bytes) => createHash("sha256").update(bytes).digest("hex");
/** Sleeps whose argument tells them from those of other tests. */
const nap = (number) => `sleep ${process.pid}.${number}`;
const count = (command) => Number(spawnSync("pgrep", ["-cxf", command]).stdout);

test("sessions", { skip: notBuilt }, async (t) => {
  const agent = await BuiltAgent.create();
  const endpoint = `http://${agent.endpoint}`;
  const env = { ...process.env, AGENT_ENDPOINT: endpoint };
  const run = (line) => call(line, env);
  const settings = { units: "auto", "unit-driver": "embedded" };
  t.teardown(async () => {
    await run("service remove web job");
    await agent.close();
  });
  function start(...words) {
    const child = spawn(builtExecutable, words, { env });
    child.stdin.on("error", () => {});
    t.teardown(() => void child.kill("SIGKILL"));
    const ended = Promise.all([once(child, "exit"), text(child.stderr)]).then(([[code], stderr]) => ({
      code,
      stderr,
    }));
    return Object.assign(child, { ended });
  }
  const script = (line) => start("exec", "web", "--", "sh", "-c", line);
  const runs = (command, times = 1) =>
    until(`${command} runs ${times} times`, () => count(command) === times);
  const healthy = () =>
    until("web is healthy", async () =>
      /"status": ?"healthy"/.test((await run("service status web -o json")).out),
    );

  await agent.start(settings);
  const deploy = "[X-Deploy]\nNetwork=host\nHealthyFor=0\nDrainFor=0\n";
  writeFileSync(
    join(agent.directory, "web.service"),
    `[Service]\nExecStart=/bin/sleep 300\nEnvironment=A=1\n${deploy}`,
  );
  writeFileSync(
    join(agent.directory, "job.service"),
    `[Service]\nExecStart=/bin/sh -c "echo ran; exit 3"\n${deploy.replace(/Health.*/s, "")}Mode=job\nSchedule=2099-01-01\n`,
  );
  await until("the machine has reported", async () =>
    (await run("machine list -o json")).out.includes('"id"'),
  );
  t.match(await agent.shell("agent deploy web.service job.service"), { code: 0 });

  await t.test("bytes, words and the exit status pass unchanged", async (t) => {
    const bytes = randomBytes(9 * 2 ** 20);
    const child = start(
      "exec",
      "web",
      "-e",
      "B=x=y",
      "--",
      "sh",
      "-c",
      'cat; echo "$A $B $0" >&2; exit 7',
      "--help *",
    );
    child.stdin.end(bytes);
    t.equal(digest(await buffer(child.stdout)), digest(bytes));
    t.same(await child.ended, { code: 7, stderr: "1 x=y --help *\n" });
    t.match(await agent.shell("agent exec web -n -- missing"), { code: 127 });
    t.match(await agent.shell("agent exec web -n -- echo a >/dev/full"), { code: 125, stderr: /ENOSPC/ });
    t.match(await agent.shell("agent exec none -- true"), { code: 125, stderr: /"none" not found/ });
    t.match(await agent.shell("agent exec web -t -n -- sh -c 'tty; stty size'"), {
      stdout: /pts.*\n24 80\r\n/s,
    });
  });

  await t.test("a background process neither holds the session nor cuts its output short", async (t) => {
    const child = script("head -c 2500000 /dev/zero; while echo >&2; do sleep 0.05; done & exit 3");
    // The command ends while its last output still waits behind the window.
    await until("the command has written all", () => spawnSync("pgrep", ["-xf", "sleep 0.05"]).status === 0);
    t.equal((await buffer(child.stdout)).length, 2_500_000);
    t.equal((await child.ended).code, 3);
    t.match(await agent.shell("printf hi | agent exec web -t -- wc -c"), { code: 0, stdout: /2\r\n$/ });
  });

  await t.test("a command that closes its terminal is not hung up on", async (t) => {
    const outcome = await agent.shell(
      "true | agent exec web -t -- sh -c 'exec <&- >&- 2>&-; sleep 0.3; exit 4'",
    );
    t.equal(outcome.code, 4);
  });

  await t.test("a client that stops reading stops the command, and a closed pipe ends it", async (t) => {
    const command = `yes ${process.pid}`;
    const child = script(`exec ${command}`);
    await runs(command);
    const pid = Number(spawnSync("pgrep", ["-xf", command]).stdout);
    let last = -1;
    const written = () => Number(/wchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, "utf8"))[1]);
    await until(
      "the command is blocked",
      () => {
        const before = last;
        last = written();
        return last > 2 ** 21 && last === before;
      },
      { everyMs: 300 },
    );
    t.ok(last < 8 * 2 ** 20, `${last} bytes are on their way`);
    child.stdout.destroy();
    t.same(await child.ended, { code: 141, stderr: "" });
    t.match(
      await agent.shell(`${withResetOutput} agent exec web -n -- ${command}`),
      { code: 141 },
      "a reset socket",
    );
    await runs(command, 0);
  });

  await t.test("a signal overtakes input that the command does not read", async (t) => {
    const child = script(`trap 'exit 9' TERM; echo ready; ${nap(1)} & wait`);
    child.stdin.write(Buffer.alloc(16 * 2 ** 20));
    await once(child.stdout, "data");
    await runs(nap(1));
    child.kill("SIGTERM");
    t.equal((await child.ended).code, 9);
    await runs(nap(1), 0);
  });

  await t.test("no process outlives a client that is killed", async (t) => {
    const child = script(`(setsid ${nap(2)} &); trap '' HUP; env -i ${nap(2)}; true`);
    await runs(nap(2), 2);
    child.kill("SIGKILL");
    await runs(nap(2), 0);
    t.pass();
  });

  await t.test("or a replica that stops", async (t) => {
    const child = script(nap(3));
    await runs(nap(3));
    await run("service restart web");
    t.match(await child.ended, { code: 125, stderr: /web@1.service on a stopped during the session/ });
    await runs(nap(3), 0);
  });

  await t.test("or an agent that is killed", async (t) => {
    const child = script(`trap '' HUP PIPE; ${nap(4)}`);
    await runs(nap(4));
    await agent.stop("SIGKILL");
    t.match(await child.ended, { code: 125, stderr: /lost the connection/ });
    await agent.start(settings);
    await runs(nap(4), 0);
    await healthy();
  });

  await t.test("a stopping agent does not end a command's input", async (t) => {
    const mark = join(agent.directory, "committed");
    const child = script(`trap '' HUP; echo ready; cat; touch ${mark}`);
    await once(child.stdout, "data");
    await agent.stop();
    t.match(await child.ended, { code: 125, stderr: /is stopping/ });
    await agent.start(settings);
    await healthy();
    t.notOk(existsSync(mark));
  });

  await t.test("service run", async (t) => {
    t.match(await agent.shell("agent service run web -n -- sh -c 'echo $A; exit 4'"), {
      code: 4,
      stdout: "1\n",
    });
    await until("the one-off is removed", async () =>
      /its command has ended/.test((await run("events web")).out),
    );
    await agent.shell(`agent service run web -n -- sh -c '${nap(7)} >/dev/null 2>&1 &'`);
    await runs(nap(7), 0);
    t.match(await agent.shell("agent service run job"), { code: 3, stdout: "ran\n" });
  });

  await t.test("port-forward keeps a half-closed connection, and reports a closed port", async (t) => {
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      const hash = createHash("sha256");
      socket.on("data", (chunk) => hash.update(chunk)).on("end", () => socket.end(hash.digest("hex")));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const child = start("port-forward", "web", `0:${server.address().port}`, "-o", "json");
    const [{ localPort }] = JSON.parse((await once(child.stdout, "data"))[0]).ports;
    const bytes = randomBytes(5 * 2 ** 20);
    t.equal(await text(connect(localPort, "127.0.0.1").end(bytes)), digest(bytes));
    await once(server.close(), "close");
    await t.rejects(text(connect(localPort, "127.0.0.1")), { code: "ECONNRESET" });
    child.kill("SIGINT");
    t.match(await child.ended, { code: 0, stderr: /nothing listens there/ });
  });

  await t.test(
    "the WebSocket refuses other sites, a pipelined request, and input beyond the window",
    async (t) => {
      const url = `${endpoint}/argosy/v1/services/web/session`;
      t.match((await once(new WebSocket(url, { origin: "http://example.com" }), "error"))[0].message, /403/);
      const get = (path, headers = "") => `GET ${path} HTTP/1.1\r\nHost: a\r\n${headers}\r\n`;
      const pipelined = connect(Number(new URL(endpoint).port), "127.0.0.1").resume();
      pipelined.write(get("/health") + get("/argosy/x", "Connection: Upgrade\r\nUpgrade: websocket\r\n"));
      await once(pipelined, "close");
      const socket = new WebSocket(url);
      await once(socket, "open");
      socket.send(JSON.stringify({ type: "exec", command: nap(5).split(" ") }));
      await once(socket, "message");
      const messages = [];
      socket.on("message", (data) => messages.push(JSON.parse(data)));
      for (let i = 0; i < 64; i++) socket.send(Buffer.alloc(100_000));
      const error = await until("the session fails", () => messages.find(({ type }) => type === "error"));
      t.match(error.text, /more data than the window allows/);
      socket.terminate();
      await runs(nap(5), 0);
    },
  );

  await t.test("a session ends when its user loses the role", async (t) => {
    const users = "agent user add root:r; agent user add ann:a; agent user grant-role root root";
    t.match(await agent.shell(`${users}; agent user grant-role ann root; agent auth enable`), { code: 0 });
    t.match(await agent.shell("agent exec web -- true"), { code: 125, stderr: /requires authentication/ });
    const child = start("exec", "web", "--user", "ann:a", "--", ...nap(6).split(" "));
    await runs(nap(6));
    await agent.shell("agent user revoke-role ann root --user root:r");
    t.match(await child.ended, { code: 125, stderr: /no longer allow/ });
    await runs(nap(6), 0);
    await agent.shell("agent auth disable --user root:r");
  });
});
