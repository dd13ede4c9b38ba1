/** `npm start` on a lab host, with and without root and systemd: every command that it suggests works, and no problem is reported. */
import process from "node:process";
import tap, { type Test, test } from "tap";
import { root } from "../../build/platform.ts";
import { type Host, Lab, skipReason, until } from "../lab/hosts.ts";
import { notBuilt } from "../support/built-agent.ts";

tap.setTimeout(600_000);
const skip = notBuilt || ((await skipReason()) ?? false);

const asUser = "setpriv --reuid 65534 --regid 65534 --clear-groups";
const withoutSystemd = `unshare --mount sh -c 'mount -t tmpfs tmpfs /run/systemd; exec "$@"' -`;
const start = `${process.execPath} build/run.mjs start`;
const setConfig = `dist/agent net config set '{"Network":"10.5.0.0/16"}'`;

const inCheckout = (script: string): string => `cd ${root}; export HOME=/tmp no_proxy='*'; ${script}`;
const networkOf = (host: Host): Promise<string> =>
  host.must("ip -brief link; nft list ruleset; cat /proc/sys/net/ipv4/ip_forward");

/** Runs `command` with a new data directory until the result is disposed of. `output` is what it has printed when it is `ready`. */
async function launch(
  host: Host,
  command: string,
  ready: string,
): Promise<AsyncDisposable & { output: string }> {
  const directory = (await host.must("d=$(mktemp -d); chmod 777 $d; touch $d/log; echo $d")).trim();
  const script = `echo $$ >${directory}/pid; AGENT_DATA_DIR=${directory}/data exec ${command} >${directory}/log 2>&1`;
  host.spawn(inCheckout(script), host.consolePath);
  await until(`${command} prints ${ready}`, () => host.read(`${directory}/log`).includes(ready));
  return {
    output: host.read(`${directory}/log`),
    async [Symbol.asyncDispose]() {
      await host.must(`kill $(cat ${directory}/pid)`);
      await until(
        "it has ended",
        async () => (await host.exec(`kill -0 $(cat ${directory}/pid)`)).code !== 0,
      );
    },
  };
}

test("npm start", { skip }, async (t) => {
  await using lab = await Lab.up(1);
  const host = lab.host(1);
  // The other user must reach the checkout and read its commit, or it would build the executable again.
  await host.must(
    `git config --system safe.directory '*'; d=${root}; while [ $d != / ]; do chmod o+x $d; d=$(dirname $d); done`,
  );
  const untouched = await networkOf(host);
  const sh = (script: string): Promise<string> => host.must(inCheckout(script));
  const failsCheck = (problem: RegExp): Promise<boolean> =>
    until(`the check fails with ${problem}`, async () => {
      const { code, stdout } = await host.exec(inCheckout("dist/agent status --check-all"));
      return code === 1 && problem.test(stdout);
    });

  /** Runs the suggested commands for the store, a unit and the API, and returns those for the overlay. */
  async function followHint(t: Test, output: string, prefix: string): Promise<string[]> {
    t.notMatch(output, /problem|"warn"/);
    const commands = output.match(/(?<=^ {2})(dist\/agent|curl) .*/gm)!;
    const overlay = commands.filter((command) => command.startsWith("dist/agent net "));
    let printed = await sh(`${prefix} dist/agent status --check-all`);
    for (const command of commands.filter((each) => !overlay.includes(each)))
      printed += await sh(`${prefix} ${command}`);
    t.match(printed, "greeting\nhello\n");
    const logs = `${prefix} ${commands.find((command) => command.startsWith("dist/agent logs "))}`;
    await until("the unit's output is shown", async () => (await sh(logs)).includes("Hello from h1"));
    t.match(printed, `"value":"${btoa("hello")}"`);
    t.notMatch(printed, "problem:");
    await sh(`${prefix} dist/agent status --check-all && dist/agent unit destroy hello.service`);
    t.equal(await networkOf(host), untouched, "devices and the firewall are unchanged");
    return overlay;
  }

  await t.test("without root", async (t) => {
    await using agent = await launch(host, `${asUser} ${start}`, "curl ");
    t.same(await followHint(t, agent.output, asUser), []);
    t.match(await sh("dist/agent status"), /^the overlay network is off .*CAP_NET_ADMIN/m);
    await sh(setConfig);
    await failsCheck(/^problem: network: .*CAP_NET_ADMIN/m);
  });

  await t.test("agent run without root has a problem once a unit is submitted", async (t) => {
    await using _ = await launch(host, `${asUser} dist/agent run`, "ready to serve");
    const passes = () => sh("dist/agent status --check-all").catch(() => null);
    t.match(await until("the check passes", passes), /^units are off .*requires root/m);
    await sh("dist/agent unit submit examples/hello.service");
    await failsCheck(/^problem: units: .*requires root/m);
  });

  await t.test("flags that cannot work are problems", async (t) => {
    await using _ = await launch(
      host,
      `${asUser} ${start} --unit-driver systemd --iface lo`,
      "agent started",
    );
    await t.resolves(failsCheck(/^problem: units: .*requires root.*\nproblem: network: .*CAP_NET_ADMIN/m));
  });

  await t.test("as root without systemd", async (t) => {
    await using agent = await launch(host, `${withoutSystemd} ${start}`, "curl ");
    t.match(agent.output, '"driver":"embedded"');
    t.equal((await followHint(t, agent.output, ""))[0], setConfig);
  });

  await t.test("as root with systemd", async (t) => {
    await using agent = await launch(host, start, "curl ");
    t.match(agent.output, '"driver":"systemd"');
    const [configure, status] = await followHint(t, agent.output, "");
    t.match(await sh("dist/agent status"), /^the overlay network is off .*no network is configured/m);
    await sh(configure!);
    t.match(await until("the overlay is up", () => sh(status!).catch(() => null)), "flannel.1");
    t.notMatch(await sh("dist/agent status --check-all"), " off ");
  });
});
