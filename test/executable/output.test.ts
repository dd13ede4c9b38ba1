/** Command output is complete through pipes, and stored text cannot forge lines or drive the terminal. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { test } from "tap";
import { BuiltAgent, base64, builtExecutable, notBuilt } from "../support/built-agent.ts";
import { post } from "../support/gateway-client.ts";
import { withResetOutput } from "../support/reset-output.ts";
import { until } from "../support/until.ts";

test("output is never lost", { skip: notBuilt }, async (t) => {
  const agent = await BuiltAgent.create();
  t.teardown(() => agent.close());
  await agent.start();
  const value = base64("x".repeat(10_000));
  for (let i = 0; i < 50; i++) await agent.v3("kv/put", { key: base64(`/k/${i}`), value });
  const options = [{ section: "Unit", name: "Description", value: "d".repeat(1000) }];
  for (let i = 0; i < 80; i++)
    await agent.json("PUT", `/fleet/v1/units/u${i}.service`, { desiredState: "inactive", options });

  const commands = [
    "etcdctl get --prefix /k/",
    "agent get --prefix /k/ -w json",
    "ETCDCTL_API=2 etcdctl -o json ls -r --sort /k",
    "fleetctl list-unit-files --fields=unit,desc",
  ];
  for (const command of commands) {
    // dd's small reads keep the pipe full until the command has printed everything.
    const { code, stdout } = await agent.shell(
      `${command} >file && ${command} | dd bs=16 status=none | cmp - file && wc -c <file`,
    );
    t.equal(code, 0, command);
    t.ok(Number(stdout) > 65_536, "more than a pipe holds");
  }

  const nonBlocking = `perl -MFcntl -e 'fcntl(STDOUT, F_SETFL, O_NONBLOCK); exec @ARGV'`;
  const get = commands[0];
  t.match(
    await agent.shell(`${get} >file; ${nonBlocking} ${get} | dd bs=16 status=none | cmp - file`),
    { code: 0 },
    "a non-blocking pipe",
  );
  t.match(
    await agent.shell(`${get} | head -1`),
    { code: 0, stdout: "/k/0\n", stderr: /^$/ },
    "a reader that leaves",
  );
  const failed = { code: 1, stderr: /^etcdctl: cannot write to standard output: E/ };
  t.match(await agent.shell(`${get} >/dev/full`), failed, "a full disk");
  t.match(await agent.shell(`${withResetOutput} ${get}`), failed, "a reset connection");
  t.match(await agent.shell(`trap '' XFSZ; ulimit -f 100; ${get} >file`), failed, "a short write");
});

test("a watch with a stalled reader stops reading from the server", { skip: notBuilt }, async (t) => {
  const agent = await BuiltAgent.create();
  t.teardown(() => agent.close());
  await agent.start();
  const watchers = async (name: string) => {
    const { text } = await post(agent.endpoint, "/metrics", "", { method: "GET" });
    return Number(new RegExp(`^etcd_debugging_mvcc_${name}_total (\\d+)`, "m").exec(text)![1]);
  };
  const before = await watchers("watcher");
  const count = 80;
  const watch = agent.shell(`mkfifo go out
    etcdctl watch big >out &
    { read <go; head -${3 * count} | wc -c; } <out; kill $!`);
  await until("the watch exists", async () => (await watchers("watcher")) > before);
  const value = base64("x".repeat(1_000_000));
  for (let i = 0; i < count; i++) await agent.v3("kv/put", { key: base64("big"), value });
  await until("the server holds events back", async () => (await watchers("slow_watcher")) === 1);
  await agent.shell("echo >go");
  t.equal(
    Number((await watch).stdout),
    count * "PUT\nbig\n\n".length + count * 1_000_000,
    "and misses nothing",
  );
});

test("stored text stays text", { skip: notBuilt }, async (t) => {
  const text = "\x1b[2J\u009b\nFORGED";
  const agent = await BuiltAgent.create();
  t.teardown(() => agent.close());
  const logs = [join(agent.directory, "one.log"), join(agent.directory, "two.log")];
  await agent.start({ "log-format": "text", "log-outputs": ["stderr", ...logs].join(",") });
  const { ID } = await agent.v3("lease/grant", { TTL: 600 });
  await agent.v3("kv/put", { key: base64(`/d/${text}`), value: base64(text), lease: ID });
  await agent.v3("auth/user/add", { name: text, password: "p" });
  await agent.v3("auth/user/add", { name: "u", password: "p" });
  for (const name of [text, "r"]) await agent.v3("auth/role/add", { name });
  await agent.v3("auth/user/grant", { user: "u", role: text });
  await agent.v3("auth/role/grant", { name: "r", perm: { key: base64(text), range_end: base64("z") } });
  const options = [{ section: "Unit", name: "Description", value: "a\x1b[2Jb" }];
  await agent.json("PUT", "/fleet/v1/units/u.service", { desiredState: "inactive", options });

  const escaped = [
    "etcdctl user list",
    "etcdctl user get u",
    "etcdctl user get u --detail",
    "etcdctl role list",
    "etcdctl role add $'new\\e[2J\\nFORGED'",
    "etcdctl role get r",
    `etcdctl lease timetolive --keys ${BigInt(ID).toString(16)}`,
    "ETCDCTL_API=2 etcdctl ls /d",
    "ETCDCTL_API=2 etcdctl user list",
    "ETCDCTL_API=2 etcdctl role list",
    "fleetctl list-unit-files --fields=desc",
    "script -qec 'agent unit cat u' /dev/null",
    "agent unit cat $'\\e[2J\\nFORGED' 2>&1",
  ];
  for (const command of escaped) {
    const { stdout } = await agent.shell(command);
    t.match(stdout, "\\u001b[2J", command);
    t.notOk(
      ["\x1b", "\u009b", "\nFORGED"].some((raw) => stdout.includes(raw)),
      "nothing is raw",
    );
  }
  t.equal((await agent.shell("etcdctl get --prefix /d/")).stdout, `/d/${text}\n${text}\n`, "get is raw");
  t.match((await agent.shell("agent unit cat u")).stdout, "=a\x1b[2Jb\n", "and so is cat into a pipe");
  for (const log of logs) t.match(readFileSync(log, "utf8"), "ready to serve", "each log output is written");

  const name = `$(touch pwned) "x`;
  const added =
    await agent.shell(`eval "$(etcdctl member add '${name}' --learner --peer-urls http://127.0.0.1:1 | grep ^ETCD_)"
    echo "$ETCD_NAME"; test ! -e pwned`);
  t.match(added, { code: 0, stdout: `${name}\n` }, "member add prints assignments that are safe for a shell");
});

test("a dump that its reader did not take is a failure", { skip: notBuilt }, async (t) => {
  const backups = [{ kind: "dump", volume: "db/data", time: 1, snapshot: "a".repeat(64) }];
  const job = { id: "1", isDone: true, problems: [], notes: [], backups };
  let sendDump = (response) => response.end(Buffer.alloc(3_000_000));
  const server = createServer(({ url }, response) => {
    response.setHeader("content-type", "application/json");
    if (url.includes("/dumps/")) sendDump(response);
    else response.end(JSON.stringify(job));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const agent = await BuiltAgent.create();
  t.teardown(() => Promise.all([agent.close(), server[Symbol.asyncDispose]()]));
  const dump = `${builtExecutable} backup dump db/data --endpoint http://127.0.0.1:${server.address().port}`;
  t.match(await agent.shell(`${dump} | wc -c`), { code: 0, stdout: "3000000" });
  backups.unshift({ ...backups[0], kind: "files", time: 60_000 });
  t.match(await agent.shell(`${dump} | wc -c`), { code: 0, stderr: /newer.*--at 1970-01-01T00:01:00Z/ });
  t.match(await agent.shell(`${dump} | head -c 1`), { code: 1, stderr: /cannot write the dump/ });
  sendDump = (response) => {
    const timer = setInterval(() => response.write("row\n"), 20);
    response.once("close", () => clearInterval(timer));
  };
  t.match(
    await agent.shell(`${dump} | head -c 1`),
    { code: 1, stderr: /cannot write the dump/ },
    "a slow dump ends early",
  );
});
