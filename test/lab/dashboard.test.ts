/**
 * Chromium against `agent ui` on a secured cluster: every view and action, as admin and as viewer.
 * Set DASHBOARD_SCREENSHOTS to a directory to get a picture of each checked view.
 */

import tap, { test } from "tap";
import { accessibilityProblems, noBrowser, openPage } from "../support/browser.ts";
import { skipReason } from "./cluster.ts";
import { browserOn, deploy, formCluster, startUi, webService } from "./dashboard-cluster.ts";
import { Lab } from "./hosts.ts";
import { attempt, eventually, run } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(900_000);

const markup = "<img src=x onerror=alert(1)>";
const hostileKey = `/app/${markup}#?%2F\u202egnp.`;
const hostileUnit = "a:b@..\\x2f.service";

test("the dashboard", { skip: (await skipReason()) ?? noBrowser }, async (t) => {
  await using lab = await Lab.up(2);
  const [h1, h2] = lab.hosts;
  await formCluster(lab, ["worker"]);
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
      await page.screenshot({ path: `${process.env.DASHBOARD_SCREENSHOTS}/${name}.png`, fullPage: true });
    t.same(await accessibilityProblems(page), [], `${name} is accessible`);
    t.equal(await page.locator("main img[src=x]").count(), 0, "markup stays text");
  };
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
    await check(t, "service");
  });

  const routes = step("routes: state, certificate and requests", { needs: [web] }, async (t) => {
    await go("Routes");
    await see("No routes yet");
    await deploy(h1, "site", webService("Route=x.test:8080\nRoute=www.x.test redirect=https://x.test"));
    await row("https://www.x.test", "Redirects to https://x.test", "ready").waitFor();
    await eventually("the proxy responds", () =>
      run(h1, "curl -sk --resolve x.test:443:127.0.0.1 https://x.test/absent"),
    );
    await row("site", "ready", "private CA, expires in", / ms/).waitFor();
    await check(t, "routes");
    await click("link", "site");
    await page.getByRole("heading", { level: 2, name: "Routes" }).waitFor();
    t.match(await attempt(h1, "agent doctor"), {
      stdout: /passed +ingress .*\npassed +names .*\npassed +https /,
    });
  });

  const failing = step(
    "a replica that fits nowhere, a failing one, and its log",
    { needs: [web] },
    async (t) => {
      await deploy(h1, "huge", webService("Memory=4000G"), "--detach");
      const failing = `[Service]\nExecStart=/bin/sh -c 'while :; do printf "${markup} \\\\033[31m%%s\\\\n" $(date +%%s); sleep 0.3; done'\n`;
      await deploy(
        h1,
        "broken",
        `${failing}[X-Deploy]\nHealth=tcp 9\nOnFailure=pause\nHealthyFor=1s\nDeadline=3s\n`,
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
      await row("broken@")
        .getByRole("link", { name: /^Logs of/ })
        .click();
      const lines = page.getByRole("log").locator("div");
      await lines
        .filter({ hasText: `${markup} \\u001b[31m` })
        .first()
        .waitFor();
      await lines.nth((await lines.count()) + 1).waitFor();
      await click("button", "Pause");
      await check(t, "logs");
      await click("button", "Resume");
      await page.getByLabel("Filter lines").fill("absent");
      await see("No line matches");
    },
  );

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
    await go("Overview");
    await see("Unit picky.service is not placed");
    await see("Service broken is paused");
    await check(t, "overview");
  });

  step("machines: capacity, drain and undrain", { needs: [web] }, async (t) => {
    await agent(`machine metadata h2 'note=${markup}'`);
    await go("Machines");
    await row("h2", /0\.\d+ of \d/, "MiB of").waitFor();
    await check(t, "machines");
    await act("Drain", row("h2"));
    await row("h2", "draining").waitFor();
    t.match(await agent("machine list"), "argosy.draining=true");
    await click("link", "h2");
    await see(`note=${markup}`);
    await act("Undrain");
    await see(/^up$/);
    await check(t, "machine");
  });

  step("network: round trip, loss and path MTU", async (t) => {
    await go("Network");
    await row("h2", / ms/, / %/, "configured").waitFor();
    await click("button", "Check path MTU");
    await row("h2", "1450", "measured").waitFor();
    await check(t, "network");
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
    await page.getByLabel("Value").fill("one\nzwei \u00e4\nthree");
    await act("Save");
    t.equal(await agent(`get --print-value-only '${hostileKey}'`), "one\nzwei \u00e4\nthree");
    await page.locator(".removed", { hasText: markup }).waitFor();
    await check(t, "keys");

    await click("button", "Edit");
    await page.getByLabel("Value").fill("mine");
    await agent(`put '${hostileKey}' theirs`);
    await click("button", "Save");
    await click("button", "Save", dialog());
    await see("Another client changed this key");
    await click("button", "Cancel");
    await click("button", "Discard");
    await act("Delete");
    await see("This key does not exist");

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
    { needs: [units, routes] },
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
        ["Routes"],
        ["Units", "picky.service"],
        ["Machines"],
        ["Machines", "h1"],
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
        await check(t, `phone-${section}-${name ?? "list"}`);
        t.equal(
          await page.locator("main button:not([aria-expanded]), a[href^='#/logs']").count(),
          0,
          "no actions, no logs",
        );
      }
      await click("button", "Use the light theme");
      t.equal(await page.evaluate("getComputedStyle(document.documentElement).colorScheme"), "light");
      const token = await page.evaluate("localStorage['argosy.token']");
      const scale = `curl -s -H 'x-argosy-token: ${token}' -d '{"replicas":0}' ${new URL(page.url()).origin}/argosy/v1/services/web/scale`;
      t.match(await run(h1, scale), "permission denied", "the server enforces the role");
      await page.context().close();
    },
  );

  step("a host that fails, and a lost connection", async (t) => {
    ({ page, errors } = admin);
    await h2.powerOff();
    await go("Overview");
    await see(/h2 (is down|has stopped reporting)/);
    await attempt(h1, "systemctl stop argosy");
    await see("Disconnected");
    await check(t, "disconnected");
    await run(h1, "systemctl start argosy");
    await page.getByText("Disconnected").waitFor({ state: "detached" });
    t.same(
      errors.splice(0).filter((text) => !/status of 50[23]/.test(text)),
      [],
      "the browser logs only the failed requests",
    );
  });

  await steps.run(t);
});
