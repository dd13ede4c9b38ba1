/** Commands through a stand-in for `ssh -W`. The month test uses OpenSSH itself. */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { test } from "tap";
import { attempt } from "../lab/command.ts";
import { builtExecutable, notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { until } from "../support/until.ts";

const ssh = `#!${process.execPath}
if (process.argv[2] === "-G") process.exit();
const [target, , destination] = process.argv.slice(-3);
if (destination !== "ci@known") {
  console.error("Host key verification failed.");
  process.exit(255);
}
require("fs").writeFileSync("ssh.pid", String(process.pid));
const [host, port] = target.split(":");
process.stdin.pipe(require("net").connect(port, host)).on("close", () => process.exit()).pipe(process.stdout);
`;

test("credentials with an ssh route", { skip: notBuilt, timeout: 120_000 }, async (t) => {
  const { directory, address, must, read } = await initializedCluster(t);
  writeFileSync(`${directory}/ssh`, ssh, { mode: 0o755 });
  const laptop = [
    "env",
    "-i",
    "-C",
    directory,
    `HOME=${directory}`,
    `PATH=${directory}`,
    "AGENT_ADMIN_SOCKET=none",
  ];
  const agent = (line: string, ...variables: string[]) =>
    attempt([...laptop, ...variables, builtExecutable, ...line.split(" ")]);
  const saved = (): string => read(".config/argosy/contexts/shop");
  await must(`credentials create me --role admin --ssh ci@known,${address(2)}=ci@unknown`);
  const original = read("me.credentials");
  writeFileSync(`${directory}/stale`, original.replace("# endpoints: ", `$&https://${address(2)}:2379,`));
  await agent("context add shop stale");

  t.match(await agent("put a b"), { code: 0 }, "gRPC fails over");
  t.match(await agent("token list"), { code: 0 }, "HTTP fails over");
  t.equal(saved(), original, "the file has the current servers");
  t.match(await agent("member list", `AGENT_CREDENTIALS_DATA=${original}`, "HOME=/none"), { stdout: /s1/ });
  for (const line of ["status", "get a", "member list"])
    t.match(await agent(line, "AGENT_SSH=ci@unknown"), { code: 1, stderr: /accept the host key/ }, line);
  t.match(await agent("machine remove s1 --reset"), {
    code: 1,
    stderr: /Using the cluster shop .*\n.*only server/,
  });
  t.match(await agent("del none"), { stdout: /^0\s*$/, stderr: /^Using the cluster shop / });

  const watch = spawn("env", [...laptop.slice(1), builtExecutable, "watch", "a", "--rev=1"]);
  t.teardown(() => void watch.kill());
  let events = "";
  watch.stdout.on("data", (chunk) => {
    events += chunk;
  });
  await until("the watch runs", () => events.includes("PUT"));
  process.kill(Number(read("ssh.pid")));
  await must("put a later");
  await until("the watch resumes after ssh has ended", () => events.includes("later"));
  watch.kill();

  await agent("credentials renew me");
  t.not(saved(), original, "renewed in place");
  t.equal(saved().split("-----")[0], original.split("-----")[0]);
  await must("credentials revoke me");
  t.match(await agent("status"), { code: 1, stderr: /revoked/ });
});
