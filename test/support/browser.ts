/** The installed Chromium, driven by playwright-core. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { chromium } from "playwright-core";

const installed = (process.env.PATH ?? "")
  .split(":")
  .map((directory) => join(directory, "chromium"))
  .find(existsSync);

export const noBrowser = installed ? false : "needs Chromium on the path (Debian: chromium)";

/**
 * With `pid`, the browser's requests come from that process's network namespace. Only its network service runs there: the main process
 * would see each new interface of a container, and abort the open requests with ERR_NETWORK_CHANGED.
 */
export async function launchBrowser(pid?: number, hostRules = "MAP * ~NOTFOUND") {
  const directory = mkdtempSync(join(tmpdir(), "argosy-browser-"));
  const script = join(directory, "chromium");
  writeFileSync(script, `#!/bin/sh\nexec ${pid ? "unshare --net" : ""} ${installed} "$@"\n`, { mode: 0o755 });
  try {
    const args = [
      "--disable-gpu",
      "--disable-quic",
      "--no-proxy-server",
      `--host-resolver-rules=${hostRules}, EXCLUDE 127.0.0.1`,
      ...(pid ? [`--utility-cmd-prefix=nsenter --net --target ${pid}`] : []),
    ];
    return await chromium.launch({ executablePath: script, args, timeout: 180_000 });
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** A page in a fresh profile. `errors` collects its console errors and exceptions, and any alert that it opens. */
export async function openPage(browser, options = {}) {
  const context = await browser.newContext({
    viewport: { width: 1280, height: 800 },
    locale: "en-US",
    ...options,
  });
  context.setDefaultTimeout(Number(process.env.BROWSER_TIMEOUT_MS ?? 120_000));
  const page = await context.newPage();
  const errors: string[] = [];
  page.on(
    "console",
    (message) => message.type() === "error" && errors.push(`${message.text()} ${message.location().url}`),
  );
  page.on("pageerror", (error) => errors.push(String(error)));
  page.on("dialog", (dialog) => errors.push(`dialog: ${dialog.message()}`) && dialog.dismiss());
  return { page, errors };
}

/** Writes PREFIX-light-1280.png and the like, in both themes and at the widths of a laptop and of a phone. */
export async function saveScreenshots(page, prefix: string) {
  const size = page.viewportSize();
  const wasDark = await page.evaluate("matchMedia('(prefers-color-scheme: dark)').matches");
  for (const width of [1280, 390])
    for (const colorScheme of ["light", "dark"]) {
      await page.setViewportSize({ width, height: size.height });
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: `${prefix}-${colorScheme}-${width}.png`, fullPage: true });
    }
  await page.setViewportSize(size);
  await page.emulateMedia({ colorScheme: wasDark ? "dark" : "light" });
}

/** What axe-core finds on the page as it is now, and whether anything is cut off at the side. */
export async function accessibilityProblems(page) {
  if (!(await page.evaluate("'axe' in window")))
    await page.evaluate(readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8"));
  return page.evaluate(async () => {
    const { violations } = await axe.run({ preload: false, resultTypes: ["violations"] });
    const wide = [document.documentElement, ...document.querySelectorAll(".card")].filter(
      (box) => box.scrollWidth > box.clientWidth,
    );
    return [
      ...violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html.slice(0, 200)}`)),
      ...wide.map((box) => `too wide: ${box.textContent.slice(0, 60)}`),
    ];
  });
}
