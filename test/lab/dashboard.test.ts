/**
 * Chromium against `agent ui` on three servers: every view and action, as admin and as viewer, and the loss of the leader and of the majority.
 * Set DASHBOARD_SCREENSHOTS to a directory to get pictures of each checked view, in both themes and at both widths.
 */

import tap, { test } from "tap";
import {
  accessibilityProblems,
  clippedContent,
  noBrowser,
  openPage,
  saveScreenshots,
} from "../support/browser.ts";
import { poolSkipReason } from "../support/pools.ts";
import { skipReason } from "./cluster.ts";
import { browserOn, deploy, formCluster, startUi, webService } from "./dashboard-cluster.ts";
import { sharedPath } from "./host-script.ts";
import { Lab } from "./hosts.ts";
import { installImage, podmanSkipReason } from "./podman.ts";
import { attempt, call, eventually, run } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_200_000);

const markup = "<img src=x onerror=alert(1)>";
const hostileKey = `/app/${markup}#?%2F\u202egnp.`;
const hostileUnit = "a:b@..\\x2f.service";

const onFirstHost = "[X-Fleet]\nMachineMetadata=first=yes\n";

const shop = `name: shop
services:
  storefront:
    image: localhost/box
    command: [httpd, -f, -p, "8080"]
    environment: {TOKEN: swordfish}
    volumes: [uploads:/uploads]
    stop_grace_period: 1s
    deploy: {placement: {constraints: [node.hostname == h1]}}
    x-argosy: {Route: "shop.example.test:8080", HealthyFor: 200ms}
volumes: {uploads: {x-argosy: {Sharing: per-replica}}}
`;

const notes = `name: notes
x-argosy: {Standby: 1G}
services:
  app:
    image: localhost/box
    command: [httpd, -f, -p, "8080"]
    stop_signal: SIGKILL
    ports: ["8090:8080"]
    volumes: [data:/data]
    deploy: {placement: {constraints: [node.hostname != h1]}}
    x-argosy: {HealthyFor: 200ms, DrainFor: 0}
volumes: {data: }
`;

test("the dashboard", { skip: (await skipReason()) ?? podmanSkipReason() ?? noBrowser }, async (t) => {
  await using lab = await Lab.up(3);
  const [h1, h2, h3] = lab.hosts;
  for (const host of lab.hosts) await installImage(host);
  await formCluster(lab, ["server", "server"]);
  await run(h1, "agent machine metadata h1 first=yes");
  await using browser = await browserOn(h1);
  const link = await startUi(h1, "ui");
  const admin = await openPage(browser);
  let { page, errors } = admin;

  const agent = (words: string, input = "") => run(h1, `agent ${words}`, input);
  const see = (text) => page.getByText(text).first().waitFor();
  const row = (...texts) =>
    texts.reduce((rows, hasText) => rows.filter({ hasText }), page.getByRole("row")).first();
  const click = (role: string, name, within = page) =>
    within.getByRole(role, { name, exact: true }).first().click();
  const go = (section: string) => click("link", section, page.getByRole("navigation"));
  // By role, a closed dialog would count as detached before the page has handled its close event.
  const dialog = () => page.locator("dialog");
  const confirm = async (label: string) => {
    await click("button", label, dialog());
    await dialog().waitFor({ state: "detached" });
  };
  const act = async (label: string, within = page) => {
    await click("button", label, within);
    await confirm(label);
  };
  const check = async (t, name: string) => {
    await page.getByLabel("Loading").first().waitFor({ state: "detached" });
    if (process.env.DASHBOARD_SCREENSHOTS)
      await saveScreenshots(page, `${process.env.DASHBOARD_SCREENSHOTS}/${name}`);
    t.same(await accessibilityProblems(page), [], `${name} is accessible`);
    t.same(await clippedContent(page), [], `nothing of ${name} is cut off`);
    t.equal(await page.locator("main img[src=x]").count(), 0, "markup stays text");
  };
  const focused = () =>
    page.evaluate(() => document.activeElement.ariaLabel ?? document.activeElement.textContent);
  const open = (path: string) => page.goto(link.replace(/#.*/, `#/${path}`));
  const status = () => call(h1, "/argosy/v1/status");
  /** Failed requests are expected in these steps, but exceptions are not. */
  const ignoreFailedRequests = () =>
    errors.splice(0, errors.length, ...errors.filter((text) => !/status of (40[09]|50[234])/.test(text)));
  const request = (name: string) =>
    eventually("the proxy responds", async () => {
      const { code } = await attempt(h1, `curl -sk --resolve ${name}:443:127.0.0.1 https://${name}/absent`);
      return code === 0;
    });
  const steps = new Steps();
  const inBrowser = (body) => async (t) => {
    await body(t).catch(async (error) =>
      t.fail(error.message, { page: await page.locator("body").textContent() }),
    );
    t.same(errors.splice(0), [], "no console errors");
  };
  const setup = (name: string, body) => steps.setup(name, inBrowser(body));
  const step = (name: string, ...rest) => steps.add(name, ...rest.with(-1, inBrowser(rest.at(-1))));

  setup("the link logs in once, and an empty cluster says what to do", async (t) => {
    await page.goto(link);
    await see("Everything is healthy");
    await see("No applications yet");
    t.notMatch(page.url(), "login", "the code leaves the address bar");
    await go("Services");
    await see("No services yet");
    await check(t, "empty");
    const other = await openPage(browser);
    await other.page.goto(link);
    await other.page.getByText("This link has been used or has expired.").waitFor();
    t.same(await accessibilityProblems(other.page), []);
    await other.page.context().close();
  });

  const web = step("services: live list, scale, restart, versions and roll back", async (t) => {
    await deploy(h1, "web", webService("Replicas=2\nCPU=0.25\nMemory=64M", "first"));
    await deploy(h1, "web", webService("Replicas=2\nCPU=0.25\nMemory=64M", markup));
    await row("web", "healthy", "2 of 2").waitFor();
    await click("link", "web");
    await page.locator(".added", { hasText: markup }).first().waitFor();
    await click("button", "Scale");
    await page.getByLabel("Replicas", { exact: true }).and(page.locator("input")).fill("3");
    await check(t, "scale");
    await page.keyboard.press("Escape");
    await dialog().waitFor({ state: "detached" });
    t.match(JSON.parse(await agent("service status web -o json")), { wanted: 2 }, "Escape changes nothing");
    // The focus has returned to the button, so the keyboard is enough.
    await page.keyboard.press("Enter");
    await page.keyboard.press("ArrowUp");
    await dialog().locator("button[type=submit]:enabled").waitFor();
    await page.keyboard.press("Enter");
    await see(/^3 of 3$/);
    const settled = (version: number) =>
      eventually(`version ${version} is deployed`, async () => {
        const { rollout } = JSON.parse(await agent("service status web -o json"));
        return rollout.version === version && rollout.phase === "deployed";
      });
    await act("Roll back", page.locator(".version", { has: page.getByText("Version 1", { exact: true }) }));
    await settled(1);
    await act("Restart");
    await settled(3);
    await page.locator(".version", { hasText: "Version 3" }).getByText("current", { exact: true }).waitFor();
    await page.locator(".version", { hasText: "restart by root" }).waitFor();
    t.match(
      await page.locator(".settings").textContent(),
      /\[X-Deploy\]\nReplicas=3\nHealth=tcp 8080\nCPU=0.25\n/,
    );
    await row("web@", /MiB of 64/).waitFor();
    await check(t, "service");
  });

  const routes = step("routes: state, certificate and requests", { needs: [web] }, async (t) => {
    await go("Routes");
    await see("No routes yet");
    await deploy(h1, "site", webService("Route=x.test:8080\nRoute=www.x.test redirect=https://x.test"));
    await row("https://www.x.test", "Redirects to https://x.test", "ready").waitFor();
    await request("x.test");
    await row("site", "ready", "private CA, expires in", / ms/).waitFor();
    await page.getByRole("table", { name: "certificates" }).getByText("valid").first().waitFor();
    const address = h1.ip.replace(/\d+$/, "100");
    await agent(`ingress set --address ${address}`);
    await row(address, "ready").waitFor();
    await check(t, "routes");
    await agent("ingress set --address=");
    await click("link", "site");
    await page.getByRole("heading", { level: 2, name: "Routes" }).waitFor();
    t.match(await attempt(h1, "agent doctor"), {
      stdout: /passed +ingress .*\npassed +names .*\npassed +https /,
    });
  });

  const project = step(
    "a Compose project: URL, usage, settings, volume, backup, image and secret",
    async (t) => {
      await agent("image push localhost/box");
      await agent("credentials create olga --role operator");
      await agent("secret create stripe-key", "sk_hunter2");
      h1.write("/root/compose.yaml", shop);
      const drawn = await run(
        h1,
        "TERM=xterm script -qec 'agent deploy --credentials olga.credentials' /dev/null",
      );
      t.match(
        drawn,
        /shop: release 1\r\n.*0 of 1 done.*\[Kstorefront.shop {2}is healthy\r\n.*Release 1 is live/s,
        "a terminal gets a board",
      );
      await go("Overview");
      const card = page.locator(".project", { hasText: "storefront" });
      await card.getByRole("link", { name: "https://shop.example.test" }).waitFor();
      await card.getByText(/^no: it needs h1/).waitFor();
      await card.getByText(/CPUs .* [KM]iB/).waitFor();
      await page.getByLabel("Time range").selectOption("Last 10 min");
      await page
        .locator(".chart", { hasText: "Memory" })
        .getByText(/^ of .*iB$/)
        .waitFor();
      await click("link", "shop");
      await row("storefront.shop/uploads", "in use").waitFor();
      await request("shop.example.test");
      await see("Requests per second");
      await check(t, "project");
      await click("link", "storefront.shop");
      await see("deploy by olga");
      t.match(await page.locator(".settings").textContent(), "TOKEN=(hidden)");
      await click("button", "Show passwords");
      await see("TOKEN=swordfish");
      t.match(
        await page.locator(".settings").textContent(),
        /^storefront:\n {2}image: .*environment:\n {4}- TOKEN=swordfish/s,
      );
      await check(t, "compose-service");
      for (const [replicas, outcome] of [
        ["0", "No longer used, not deleted"],
        ["1", "Kept"],
      ]) {
        await click("button", "Scale");
        await dialog().locator("input").fill(replicas);
        await dialog().getByText(`${outcome}: storefront.shop/uploads at /uploads on h1`).waitFor();
        const { wanted } = await call(h1, "/argosy/v1/services/storefront.shop");
        t.not(wanted, Number(replicas), "the consequence is shown before the change");
        await check(t, "data");
        await confirm("Scale");
      }
      await see(/^1 of 1$/);

      await go("Volumes");
      await see("Backups are not set up");
      h1.write("/root/restic.txt", "battery staple");
      await run(
        h1,
        `mkdir ${sharedPath}/backups; agent recovery-key >/dev/null; agent backup setup ${sharedPath}/backups --password-file restic.txt`,
      );
      await agent("volume backup storefront.shop/uploads");
      await see("Next run");
      await row("uploads", /\d+s ago/).waitFor();
      await check(t, "volumes");
      await click("link", "storefront.shop/uploads");
      await page.getByRole("table", { name: "backups" }).getByText("files").first().waitFor();
      await check(t, "volume");
      await go("Images");
      await row("box:latest", "pushed", "in use", "storefront.shop").waitFor();
      await check(t, "images");
      await go("Secrets");
      await row("stripe-key").waitFor();
      t.notMatch(await page.content(), "hunter2");
      await check(t, "secrets");
      await go("Operations");
      await row("deploy shop", "succeeded").first().waitFor();
      await check(t, "operations");
      await page
        .getByRole("link", { name: /deploy shop/ })
        .first()
        .click();
      await see(/^Ended$/);
      await row("storefront.shop", "h1").waitFor();
      await see(/release 1 is live/);
      await check(t, "operation");
    },
  );

  step("the plan of a new slot", { needs: [project] }, async (t) => {
    await open("services/storefront.shop");
    await click("button", "Scale");
    await dialog().locator("input").fill("2");
    await dialog()
      .getByText(/^New and empty: storefront.shop\/uploads@2/)
      .waitFor();
    await check(t, "new-slot");
    await click("button", "Cancel");
    t.match(await call(h1, "/argosy/v1/services/storefront.shop"), { wanted: 1 });
  });

  step("a project's releases: changes, a rollback, a job, and a failure that is acknowledged", async (t) => {
    const deployTools = (level: string) => {
      h1.write(
        "/root/tools/report.service",
        "[Service]\nExecStart=/bin/true\n[X-Deploy]\nMode=job\nSchedule=yearly\n",
      );
      h1.write("/root/tools/api.service", webService("", level));
      return run(h1, `agent deploy -p tools -m '${markup}' tools/*.service`);
    };
    await deployTools("first");
    h1.write("/root/tools/extra.service", webService("Replicas=all"));
    await deployTools("second");
    await open("services/extra.tools");
    await page.getByRole("button", { name: "Restart" }).waitFor();
    t.equal(await page.getByRole("button", { name: "Scale" }).count(), 0, "Replicas=all cannot be scaled");
    await go("Overview");
    await click("link", "tools");
    await row("Release 2", "live", "ExecStart changed", markup).waitFor();
    await check(t, "releases");
    await click("button", "Roll back", row("Release 1"));
    await dialog().getByText("extra: REMOVES the service").waitFor();
    t.match(await call(h1, "/argosy/v1/projects/tools"), { release: { number: 2 }, operation: null });
    await check(t, "rollback");
    await confirm("Roll back");
    await row("Release 1", "live").waitFor();
    await act("Run now");
    await eventually(
      "the job has run",
      async () => JSON.parse(await agent("service status report.tools -o json")).runs.length > 0,
    );

    h1.write(
      "/root/tools/api.service",
      "[Service]\nExecStart=/bin/sh -c 'echo no such table; exit 1'\n[X-Deploy]\nHealthyFor=1s\nDeadline=3s\n",
    );
    await attempt(h1, "agent deploy -p tools tools/api.service tools/report.service");
    await click("link", "Steps and log", row("Release 3", "failed"));
    await page.getByRole("log").getByText("no such table").first().waitFor();
    await check(t, "failed-release");
    await go("Overview");
    const problem = page.locator(".finding", { hasText: "tools" });
    await problem.getByRole("button", { name: "Acknowledge" }).first().waitFor();
    const { problems } = await call(h1, "/argosy/v1/problems");
    const { id, advice } = problems.find(
      ({ project, canAcknowledge }) => project === "tools" && canAcknowledge,
    );
    t.match((await problem.first().textContent()).toLowerCase(), advice.replaceAll("`", "").toLowerCase());
    await check(t, "problem");
    await act("Acknowledge", problem.first());
    t.notOk((await call(h1, "/argosy/v1/problems")).problems.some((each) => each.id === id));
    await agent("project remove tools");
  });

  step("terminal: loaded on demand, typing, colours, resizing and exit", { needs: [project] }, async (t) => {
    const isLoaded = () => page.evaluate("customElements.get('adopted-style') !== undefined");
    t.notOk(await isLoaded());
    await go("Services");
    await click("link", "storefront.shop");
    await click("link", "Terminal");
    await see(/^connected$/);
    const screen = page.locator(".xterm-rows");
    const enter = (line: string) => page.keyboard.type(`${line}\n`);
    await enter(`echo -e "\\e[38;2;255;200;0m$TOKEN\\e[0m \u00e4 ${markup}"`);
    const colored = screen.getByText("swordfish", { exact: true });
    t.equal(
      await colored.evaluate((span) => getComputedStyle(span).color),
      "rgb(255, 200, 0)",
      "the policy blocks no style",
    );
    await check(t, "terminal");
    await page.setViewportSize({ width: 390, height: 760 });
    await enter("while sleep 0.2; do busybox stty size; done");
    await screen
      .getByText(/^\d\d 4\d\s*$/)
      .first()
      .waitFor();
    await page.keyboard.press("Control+c");
    await screen.getByText("^C").waitFor();
    await page.setViewportSize({ width: 1280, height: 800 });
    await enter("exit 3");
    await see("The shell exited with status 3.");
    await click("button", "Reconnect");
    await see(/^connected$/);
    await enter("sleep 4321");
    const isRunning = async () => (await attempt(h1, "pgrep -fx 'sleep 4321'")).code === 0;
    await eventually("the command runs", isRunning);
    await page.keyboard.press("Shift+Tab");
    t.equal(await page.locator("textarea:focus").count(), 0, "the keyboard is not trapped");
    await go("Services");
    await eventually("leaving the page ends it", async () => !(await isRunning()));
    await open("terminal/absent");
    await page.getByRole("alert").getByText('"absent" not found').waitFor();
  });

  const failing = step(
    "a replica that fits nowhere, a failing one, and its log",
    { needs: [web] },
    async (t) => {
      await deploy(h1, "huge", webService("Memory=4000G"), "--detach");
      const failing = `[Service]\nExecStart=/bin/sh -c 'while :; do printf "${markup} \\\\033[31m\\\\033[2J%%s\\\\n" $(date +%%s); sleep 0.3; done'\n`;
      await deploy(
        h1,
        "broken",
        `${failing}${onFirstHost}[X-Deploy]\nHealth=tcp 9\nOnFailure=pause\nHealthyFor=1s\nDeadline=3s\n`,
        "--detach",
      );
      await go("Services");
      await click("link", "huge");
      await see("Why a replica is not placed");
      await row("h1", "h2", /memory/i).waitFor();
      await check(t, "unplaced");
      const lateAbort =
        "curl -s --unix-socket /run/argosy/agent.sock --json '{\"abort\":3}' http://localhost/argosy/v1/services/web/rollback";
      t.match(
        await run(h1, lateAbort),
        "has ended; nothing was changed",
        "a late abort does not revert a finished deploy",
      );
      await act("Abort rollout");
      await see("Version 1 failed (rolled back)");
      await go("Services");
      await row("broken", "paused").waitFor();
      await check(t, "services");
      await click("link", "broken");
      await see("Version 1 failed");
      await page.getByRole("log", { name: "Last log lines" }).getByText(markup).waitFor();
      await check(t, "failing");
      await row("broken@")
        .getByRole("link", { name: /^Logs of/ })
        .click();
      const lines = page.getByRole("log", { name: "Log lines", exact: true }).locator("div");
      await lines
        .filter({ hasText: `${markup} \\u001b[2J` })
        .first()
        .waitFor();
      await lines.nth((await lines.count()) + 1).waitFor();
      await click("button", "Pause");
      await check(t, "logs");
      await click("button", "Resume");
      await page.getByLabel("Filter lines").fill("absent");
      await see("No line matches");
      const long = "[Service]\nExecStart=/bin/sh -c 'echo An Early Line; seq 300; sleep 1000'\n";
      await deploy(h1, "long", `${long}[X-Deploy]\nHealthyFor=200ms\n`);
      await open("logs/long");
      await see("The last 200 lines");
      await page.getByLabel("Filter lines").fill(" early line");
      await lines.getByText("An Early Line").waitFor();
      await agent("service remove long");
    },
  );

  step("a week of charts, and the events and logs of a period", { needs: [web] }, async (t) => {
    await go("Services");
    await click("link", "web");
    await page.getByLabel("Time range").selectOption("Last 7 days");
    const plot = page.locator(".chart", { hasText: "Memory" }).locator(".plot");
    await plot.locator(".mark.busy").waitFor({ state: "attached" });
    await plot.scrollIntoViewIfNeeded();
    const { x, y, width } = await plot.boundingBox();
    await page.mouse.move(x + width * 0.8, y + 20);
    await page.mouse.down();
    await page.mouse.move(x + width + 5, y + 20, { steps: 3 });
    await page.mouse.up();
    await page.getByLabel("Events of the period").getByText("deploy of version 1 started by root").waitFor();
    await page.getByRole("log").locator("time").first().waitFor();
    await check(t, "period");
    await page.getByLabel("Search the logs").fill("no such line");
    await page.keyboard.press("Enter");
    await see("No lines in this period.");
    await page.getByLabel("Until").fill("2020-01-01T00:00");
    await see("No events in this period");
    await page.getByLabel("Time range").selectOption("Last 1 h");
  });

  step("a job runs on request", async (t) => {
    await deploy(h1, "backup", "[Service]\nExecStart=/bin/true\n[X-Deploy]\nMode=job\n");
    await go("Services");
    await click("link", "backup");
    await act("Run again");
    await row("backup@2", "succeeded").waitFor();
    await check(t, "job");
  });

  const units = step("units: one status each, stop and start", { needs: [failing] }, async (t) => {
    h1.write(`/root/${hostileUnit}`, `[Unit]\nDescription=${markup}\n[Service]\nExecStart=/bin/sleep 1000\n`);
    h1.write("/root/picky.service", "[Service]\nExecStart=/bin/true\n[X-Fleet]\nMachineMetadata=gpu=yes\n");
    await agent(`unit start --no-block '${hostileUnit}' picky.service`);
    await go("Units");
    await row(hostileUnit, "running").waitFor();
    await row("picky", "not placed").waitFor();
    t.equal(await row("web@").count(), 0, "replicas are listed under their service");
    await check(t, "units");
    await click("link", hostileUnit);
    await see(`Description=${markup}`);
    await act("Stop");
    await see(/^stopped$/);
    await act("Start");
    await see(/^running$/);
    await go("Units");
    await click("link", "picky.service");
    await row("h1", "gpu").waitFor();
    await check(t, "unit");
    h1.write("/root/typo.service", `[Service]\nExecStart=/opt/typo\n${onFirstHost}`);
    await agent("unit start --no-block typo.service");
    await open("units/typo.service");
    await see("the program is missing or not executable");
    await check(t, "failed-unit");
    await act("Stop");
    await see(/^stopped$/);
    await act("Start");
    await see(/^failed$/);
    await run(h1, "printf '#!/bin/sh\\nsleep 1000' >/opt/typo; chmod +x /opt/typo");
    await act("Restart");
    await see(/^running$/);
    await agent("unit destroy typo.service");
    await go("Overview");
    await see("Unit picky.service is not placed");
    await page
      .locator(".verdict")
      .getByRole("link", { name: /broken/ })
      .first()
      .waitFor();
    await check(t, "overview");
  });

  step("machines: capacity, drain and undrain", { needs: [web, project] }, async (t) => {
    await agent(`machine metadata h2 'note=${markup}'`);
    await go("Hosts");
    await row("h2", /\d of \d/, "iB of").waitFor();
    await check(t, "machines");
    await act("Drain", row("h2"));
    await row("h2", "drained", "may be switched off").waitFor();
    await click("link", "h2");
    await see(`note=${markup}`);
    await check(t, "drained");
    await page.getByRole("link", { name: /^Operation \d/ }).click();
    await see(/^succeeded$/);
    await check(t, "drain-operation");
    await page.goBack();
    await click("button", "Undrain");
    await dialog().getByText("move some back").waitFor();
    await confirm("Undrain");
    await see(/^up$/);

    await go("Hosts");
    await click("link", "h1");
    await click("button", "Drain");
    await dialog()
      .getByText(/storefront.* stays: its volume is on this host/)
      .waitFor();
    await confirm("Drain");
    await row("storefront", "its volume is on this host").waitFor();
    const { drain } = (await status()).hosts.find(({ name }) => name === "h1");
    t.equal(drain.maySwitchOff, false);
    await check(t, "drain");
    await act("Undrain");
    await see(/^up$/);
    await see("CPUs reserved");
    await check(t, "machine");
    await go("Raft");
    await row("leader").waitFor();
    await check(t, "raft");
  });

  step("network: round trip, loss and path MTU", async (t) => {
    await go("Network");
    await row("h2", / ms/, / %/, "configured").waitFor();
    await click("button", "Check path MTU");
    await row("h2", "1450", "measured").waitFor();
    await row("h3", "1450", "measured").waitFor();
    await check(t, "network");
    t.match(await agent("net leases"), /vxlan +h2 /);
    t.match(await agent("net check h2"), / ok .* h2$/);
  });

  step("keys: create, edit, history, conflict, search, lease, secrets and delete", async (t) => {
    await go("Keys");
    await see(/^live$/);
    await click("button", "New key");
    await dialog().getByLabel("Key").fill(hostileKey);
    await dialog().getByLabel("Value").fill(`one\n${markup}\nthree`);
    const shownName = hostileKey.replace("\u202e", "\\u202e");
    // The feed keeps only a few changes, and the agents' own writes displace this one.
    await Promise.all([
      page.locator(".feed li", { hasText: "created" }).getByText(shownName).waitFor(),
      confirm("Create"),
    ]);
    await page.getByRole("heading", { name: shownName }).waitFor();
    await click("button", "Edit");
    t.equal(await focused(), "Value");
    await page.getByLabel("Value").fill("one\nzwei \u00e4\nthree");
    await act("Save");
    t.equal(await focused(), "Edit");
    t.equal(await agent(`get --print-value-only '${hostileKey}'`), "one\nzwei \u00e4\nthree");
    await page.locator(".removed", { hasText: markup }).waitFor();
    await check(t, "keys");

    await click("button", "Edit");
    await page.getByLabel("Value").fill("mine");
    await click("button", "Save");
    await agent(`put '${hostileKey}' theirs`);
    await click("button", "Save", dialog());
    await see("Another client changed this key");
    await click("button", "Cancel");
    await page.locator(".conflict .added", { hasText: "theirs" }).waitFor();
    await check(t, "key-conflict");
    await click("button", "Continue with my draft");
    await act("Save");
    t.equal(await agent(`get --print-value-only '${hostileKey}'`), "mine");
    await act("Delete");
    await see("This key does not exist");
    await page.locator(".card:focus").waitFor();

    const large = "x".repeat(117_781);
    await click("button", "New key");
    await dialog().getByLabel("Key").fill("/caf\u00e9");
    await dialog().getByLabel("Value").focus();
    await page.keyboard.insertText(large);
    await confirm("Create");
    t.equal((await agent("get --print-value-only /caf\u00e9")).length, large.length);
    await agent(`put /caf\u00e9 '{"psk":"not the overlay"}'`);
    await go("Raft");
    await open("keys//caf\u00e9");
    await page.locator(".card > .code").getByText("not the overlay").waitFor();

    await page.getByLabel("Search keys").fill(" CAF\u00c9 ");
    await see("1 match");
    const setHidden = (value: boolean) =>
      page.evaluate((value) => {
        Object.defineProperty(document, "hidden", { value, configurable: true });
        return new Promise((resolve) => {
          document.dispatchEvent(new Event("visibilitychange"));
          requestAnimationFrame(() => setTimeout(() => requestAnimationFrame(resolve)));
        });
      }, value);
    await setHidden(true);
    await agent("put /caf\u00e9/menu tea");
    await setHidden(false);
    await page.locator(".feed").getByText("/caf\u00e9/menu").waitFor();
    await see("2 matches");
    await setHidden(true);
    for (const drink of ["coffee", "water"]) await agent(`put /caf\u00e9/menu ${drink}`);
    await agent(`compaction ${(await status()).cluster.revision}`);
    await setHidden(false);
    await see("Changes are missing here, because the store has compacted them.");

    const lease = (await agent("lease grant 600")).split(" ")[1];
    await agent(`put --lease ${lease} /app/locks/worker-1 held`);
    await agent("secret create password", "hunter2");
    await page.getByLabel("Search keys").fill("locks/wor");
    await click("link", "/app/locks/worker-1", page.locator(".tree"));
    const remaining = await page.getByText(/^expires in/).textContent();
    await page.getByText(remaining).waitFor({ state: "detached" });
    await see(/^expires in/);
    await page.getByLabel("Search keys").fill("");
    for (const folder of ["/_argosy/", "secrets/", "values/", "password/"]) await click("button", folder);
    await page.locator(".tree ul ul ul ul ul a").click();
    await see("its value is never shown");
    t.equal(
      (await page.locator(".code").count()) +
        (await page.getByRole("button", { name: /Edit|Delete/ }).count()),
      0,
    );
  });

  step(
    "a viewer, on a phone and in the dark, sees the cluster and is offered no change",
    { needs: [units, routes, project] },
    async (t) => {
      await agent("credentials create vera --role viewer");
      const viewer = await openPage(browser, { viewport: { width: 390, height: 760 }, colorScheme: "dark" });
      ({ page, errors } = viewer);
      await page.goto(await startUi(h1, "viewer-ui", "--credentials vera.credentials"));
      await see("viewer on h1");
      const views = [
        ["Overview"],
        ["Services"],
        ["Services", "web"],
        ["Overview", "shop"],
        ["Services", "storefront.shop"],
        ["Services", "broken"],
        ["Routes"],
        ["Volumes"],
        ["Volumes", "storefront.shop/uploads"],
        ["Images"],
        ["Secrets"],
        ["Operations"],
        ["Raft"],
        ["Units", "picky.service"],
        ["Hosts"],
        ["Hosts", "h1"],
        ["Network"],
        ["Keys"],
      ];
      for (const [section, name] of views) {
        await go(section);
        if (name) await click("link", name);
        await page.getByRole("heading", { level: 1, name: name ?? section }).waitFor();
        if (section === "Keys") {
          await click("button", "/coreos.com/network/");
          await click("link", "config");
          await see('"Network"');
        }
        await check(t, `phone-${section}-${name?.replace("/", "-") ?? "list"}`);
        t.notMatch(await page.content(), "swordfish", "no variable's value");
        t.equal(await page.getByText("Cannot load this data").count(), 0);
        t.equal(
          await page
            .locator("main button:not([aria-expanded]), a[href^='#/logs'], a[href^='#/terminal'], .log")
            .count(),
          0,
          "no actions, logs or terminal",
        );
      }
      await page.goto(page.url().replace(/#.*/, "#/terminal/web"));
      await see("Your role may not open a terminal");
      await click("button", "Use the light theme");
      t.equal(await page.evaluate("getComputedStyle(document.documentElement).colorScheme"), "light");
      const token = await page.evaluate("localStorage['argosy.token']");
      const scale = `curl -s -H 'x-argosy-token: ${token}' -d '{"replicas":0}' ${new URL(page.url()).origin}/argosy/v1/services/web/scale`;
      t.match(await run(h1, scale), "permission denied", "the server enforces the role");
      await page.context().close();
    },
  );

  step("a lost connection", async (t) => {
    ({ page, errors } = admin);
    await go("Overview");
    await page.locator(".verdict").waitFor();
    await attempt(h1, "systemctl stop argosy");
    await see("Disconnected");
    await see("The state of the cluster is unknown");
    await page.evaluate("scrollTo(0, document.body.scrollHeight)");
    t.ok((await page.locator(".banner").boundingBox()).y >= 0, "the banner stays in view");
    await page.evaluate("scrollTo(0, 0)");
    await check(t, "disconnected");
    await run(h1, "systemctl start argosy");
    await page.locator(".banner").waitFor({ state: "detached" });
    ignoreFailedRequests();
  });

  /** It loses power. With a standby, it is that project's primary. */
  let victim = h3;
  const standby = step(
    "a standby, and a project with only a published port",
    { needs: [project], skip: poolSkipReason() },
    async (t) => {
      h1.write("/root/notes.yaml", notes);
      await agent("deploy notes.yaml");
      const primary = await eventually("the standby is current", async () => {
        const { standby } = await call(h1, "/argosy/v1/projects/notes");
        return standby?.state === "current" && standby.primary;
      });
      victim = primary === "h2" ? h2 : h3;
      await go("Overview");
      const card = page.locator(".project", { hasText: "notes" });
      await card.getByRole("link", { name: `http://${h1.ip}:8090` }).waitFor();
      await card.getByText(/^yes/).waitFor();
      await check(t, "overview-standby");
      await click("link", "notes");
      await see("Last drill");
      await check(t, "project-standby");
      await click("link", "app.notes/data");
      await page.locator(".card", { hasText: "Standby" }).getByText("current", { exact: true }).waitFor();
      await check(t, "volume-standby");
    },
  );

  const lostLeader = step("a lost leader", { needs: [routes] }, async (t) => {
    const stays = `[X-Fleet]\nMachineMetadata=victim=yes\n`;
    await agent(`machine metadata ${victim.name} victim=yes`);
    await deploy(h1, "tied", webService(`Route=tied.test:8080\n${stays}`));
    await request("tied.test");
    const { members } = await status();
    const next = members.find(({ name }) => name === victim.name);
    const leader = lab.hosts.find(({ name }) => name === members.find((each) => each.leader).name);
    if (leader !== victim) await run(leader, `agent move-leader ${next.id}`);
    await eventually("it leads", async () => (await status()).cluster.leader === next.id);
    await go("Overview");
    await run(
      h1,
      "systemd-run --unit visitor sh -c 'while sleep 0.5; do curl -sk -m 5 --resolve tied.test:443:127.0.0.1 https://tied.test/; done'",
    );
    await victim.powerOff();
    const lost = page
      .locator(".verdict")
      .getByRole("link", { name: new RegExp(`${victim.name} (is down|has)`) });
    await lost.first().waitFor();
    t.equal(await page.locator(".banner").count(), 0, "there is a new leader");
    t.equal(await page.locator(".project").getByText(/^yes/).count(), 0, "no project survives a second loss");
    await check(t, "lost-leader");
    await lost.first().click();
    await see("Last contact");
    await page.locator(".card", { hasText: "Problems" }).locator(".finding p").first().waitFor();
    await check(t, "lost-host");
    await open("services/tied");
    await page.locator(".failure").waitFor();
    await check(t, "lost-service");
    t.equal(await page.getByText("has printed nothing").count(), 0);
    await go("Network");
    await row(victim.name, "unreachable").waitFor();
    await check(t, "lost-network");
    await go("Overview");
    await page
      .locator(".card", { hasText: "Recent outages" })
      .getByText(/tied\.test/)
      .first()
      .waitFor();
    await check(t, "outage");
    await run(h1, "systemctl stop visitor");
    ignoreFailedRequests();
  });

  step("the page of a failover", { needs: [standby, lostLeader], skip: poolSkipReason() }, async (t) => {
    await go("Operations");
    await row("failover notes", "succeeded").getByRole("link").click();
    await see("To host");
    await page.getByLabel("Events of the period").getByText(`from ${victim.name}`).first().waitFor();
    t.notMatch(await page.locator("main").textContent(), /\dT\d\d:\d\d:\d\dZ/, "times are local");
    await check(t, "failover");
    ignoreFailedRequests();
  });

  step("a lost majority", { needs: [lostLeader] }, async (t) => {
    await agent("put /app/flag old");
    await go("Overview");
    await page.locator(".project .badge").first().waitFor();
    const repair = await lab.cut(1, victim === h2 ? 3 : 2);
    await page
      .locator(".banner")
      .getByText(/no leader/)
      .waitFor();
    await page
      .locator(".banner")
      .getByText(/h1 cannot reach h2, h3\..*The data is from \d+s ago/)
      .waitFor();
    const claimsNothing = async (name: string) => {
      await check(t, `no-leader-${name.toLowerCase()}`);
      t.equal(
        await page.locator("main :is(.good, .meter):not(.chart *)").count(),
        0,
        `nothing in ${name} is green`,
      );
      t.notMatch(await page.locator("main").textContent(), /healthy, |No \w+ yet|Nothing|No changes/);
    };
    await claimsNothing("Overview");
    for (const section of ["Services", "Routes", "Volumes", "Operations", "Logs", "Hosts", "Units"]) {
      await go(section);
      await page.getByRole("heading", { level: 1, name: section }).waitFor();
      await claimsNothing(section);
    }
    await open("keys//app/flag");
    await see("This value may be outdated");
    await claimsNothing("Keys");
    await click("button", "Edit");
    await page.getByLabel("Value").fill("new");
    await click("button", "Save");
    await dialog().getByText("The cluster has no leader").waitFor();
    t.ok(await dialog().getByRole("button", { name: "Save" }).isDisabled());
    await repair();
    await confirm("Save");
    t.equal(await agent("get --print-value-only /app/flag"), "new");
    await page.locator(".banner").waitFor({ state: "detached" });
    ignoreFailedRequests();
  });

  await steps.run(t);
});
