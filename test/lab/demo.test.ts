/** `npm run demo` and its commands, as docs/guide/demo.md describes them. A network namespace stands for the reader's machine. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempDisposableSync, readdirSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import tap, { test } from "tap";
import { root } from "../../build/platform.ts";
import { missingPrograms } from "../demo/requirements.ts";
import { poolSkipReason } from "../support/pools.ts";
import { inTime } from "../support/until.ts";
import { skipReason } from "./cluster.ts";
import { attempt, killGroup, must } from "./command.ts";
import { until } from "./hosts.ts";

tap.setTimeout(1_200_000);

const skip = (await skipReason()) ?? poolSkipReason() ?? missingPrograms();

test("the demo names the missing programs, and the command that installs them", { skip }, async (t) => {
  const hide = "mount -t tmpfs none /usr/sbin; mount -t tmpfs none /sbin";
  const script = `${hide}; cd ${root}; npm run --silent demo`;
  t.match(await attempt(["unshare", "--mount", "sh", "-c", script]), {
    code: 1,
    stdout: /^$/,
    stderr: /missing: .*nft.*\n\n {2}apt-get update && apt-get install .* nftables\n$/,
  });
});

test("the demo", { skip }, async (t) => {
  using scratch = mkdtempDisposableSync(join(tmpdir(), "argosy-demo-"));
  const directory = join(scratch.path, "argosy-demo");
  const holder = spawn("unshare", ["--net", "sh", "-c", "ip link set lo up; echo; read line"]);
  t.teardown(() => holder.kill());
  await once(holder.stdout, "data");
  const settings = `cd ${root}; export ARGOSY_DEMO_DIR=${scratch.path} AGENT_CREDENTIALS=${directory}/credentials`;
  const onMachine = (script) => [
    "nsenter",
    "-t",
    `${holder.pid}`,
    "-n",
    "sh",
    "-ec",
    `${settings}\n${script}`,
  ];
  const run = (script) => must(onMachine(script));
  const demo = (words) => run(`npm run --silent demo -- ${words}`);

  async function start() {
    const [program, ...words] = onMachine("exec npm run demo");
    const child = spawn(program, words, { detached: true, stdio: ["ignore", "pipe", "pipe"] });
    t.teardown(() => killGroup(child));
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (output += chunk));
    const closed = once(child, "close");
    await until("the demo has started", () => child.exitCode !== null || output.includes("Press Ctrl-C"));
    if (child.exitCode !== null) throw new Error(output);
    const lab = /argosy-lab-\d+/.exec(await run("ip -o link show argosy-demo"))[0];
    return { child, closed, lab, output: () => output };
  }

  async function remainsOf(lab) {
    const isOurs = (text) => new RegExp(`${lab}\\b`).test(text);
    const cgroups = /(\S+) cgroup2 /.exec(readFileSync("/proc/mounts", "utf8"))?.[1];
    return [
      ...["/tmp", "/run/netns", cgroups ?? []].flat().flatMap((path) => readdirSync(path)),
      ...(await must(["sh", "-c", "cat /proc/mounts; losetup --all"])).split("\n"),
    ].filter(isOurs);
  }

  await run("nft add table inet mine");
  const network = () =>
    run("nft list ruleset; ip -brief address; ip route; ss --listening --tcp --no-header");
  const [networkBefore, rulesBefore] = [await network(), await run("nft list ruleset")];

  const killed = await start();
  killGroup(killed.child);
  await inTime("the demo is killed", killed.closed);
  await t.rejects(demo("off"), /no demo is running/);
  const running = await start();
  await until(
    "the next run has removed the killed one",
    async () => (await remainsOf(killed.lab)).length === 0,
  );
  t.notSame(await remainsOf(running.lab), [], "the search for remains finds a running demo");

  const url = /Guest book +(\S+)/.exec(running.output())[1];
  const dashboard = /Dashboard +(\S+)/.exec(running.output())[1];
  const curl = (words) => run(`curl --silent --show-error --fail --noproxy '*' ${words}`);
  t.equal(url, "http://localhost:8080");
  t.match(await curl(dashboard), "<title>Argosy");
  t.equal(await run("nft list ruleset"), rulesBefore, "the machine's firewall is unchanged");
  t.match(await run("dist/agent status --check-all"), /HOST.*MEMBER.*MACHINE.*UNIT.*web\.guestbook.*SUBNET/s);
  t.match(await run("echo agent doctor | npm run --silent demo -- shell h2"), " 0 failed");
  await run("dist/agent put greeting hello");

  await curl(`-d 'text=<b>hello' ${url}`);
  t.match(await curl(`-H 'Accept: text/html' ${url}`), "&lt;b>hello");
  const report = await demo("off");
  const [, primary, successor] =
    /Cut the power of (h\d).*is back after \d+ s, on (h\d)\.\nIt has confirmed \d\d+ entries, and has lost 0 /s.exec(
      report,
    ) ?? [];
  t.not(primary, successor, report);
  t.match(await curl(`-d text=later ${url}`), /started\n.* <b>hello\n(.* visitor .*\n)+.* later\n$/);
  t.equal(await run("dist/agent get --print-value-only greeting"), "hello\n");
  await t.rejects(demo("off"), /cannot lose another server/);
  await t.rejects(demo("off h4"), /there is no host "h4"/);

  t.match(await demo("on"), new RegExp(`${primary} has booted.*--copy 1 .*reports no problems`, "s"));

  t.match(await demo("dashboard"), /^http:.*login=/);
  const interrupted = t.rejects(demo("off"), /the demo has stopped/);
  await until("the power is cut again", () => running.output().match(/ is off\./g).length === 2);
  killGroup(running.child, "SIGINT");
  await interrupted;
  await inTime("the demo ends after Ctrl-C", running.closed);
  t.match(running.output(), "The demo has been removed");
  t.same(await remainsOf(running.lab), []);
  t.notOk(existsSync(directory));
  await until("the machine's network is as before", async () => (await network()) === networkBefore);
});
