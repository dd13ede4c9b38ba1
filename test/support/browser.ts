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

/** Writes PREFIX-light.png, PREFIX-dark-narrow.png and the like, in both themes and at the widths of a laptop and of a phone. */
export async function saveScreenshots(page, prefix: string) {
  const size = page.viewportSize();
  const wasDark = await page.evaluate("matchMedia('(prefers-color-scheme: dark)').matches");
  for (const width of [1280, 390])
    for (const colorScheme of ["light", "dark"]) {
      await page.setViewportSize({ width, height: size.height });
      // On a phone, the menu is fixed to the bottom, and would cover the middle of the picture.
      if (width === 390)
        await page.setViewportSize({
          width,
          height: await page.evaluate("document.documentElement.scrollHeight"),
        });
      await page.emulateMedia({ colorScheme });
      await page.screenshot({
        path: `${prefix}-${colorScheme}${width === 390 ? "-narrow" : ""}.png`,
        fullPage: true,
      });
    }
  await page.setViewportSize(size);
  await page.emulateMedia({ colorScheme: wasDark ? "dark" : "light" });
}

/** What axe-core finds on the page as it is now. */
export async function accessibilityProblems(page) {
  if (!(await page.evaluate("'axe' in window")))
    await page.evaluate(readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8"));
  return page.evaluate(async () => {
    const { violations } = await axe.run({ preload: false, resultTypes: ["violations"] });
    return violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html.slice(0, 200)}`));
  });
}

/** What is cut off, or needs scrolling sideways, at the widths of a laptop and of a phone. */
export async function clippedContent(page): Promise<string[]> {
  const size = page.viewportSize();
  const found: string[] = [];
  for (const width of [1280, 390]) {
    await page.setViewportSize({ width, height: size.height });
    const texts = await page.evaluate(() => {
      const boxes = document.querySelectorAll("html, .card, .facts, .table, .notice, .log, .tree, dialog");
      const tooWide = [...boxes].filter((box) => box.scrollWidth > box.clientWidth + 1);
      const leftOut = [...document.querySelectorAll("td")].filter(
        (cell) => cell.textContent !== "" && !cell.checkVisibility(),
      );
      return [...tooWide, ...leftOut].map((box) => `${box.tagName}: ${box.textContent.slice(0, 80)}`);
    });
    found.push(...texts.map((text) => `at ${width} px, ${text}`));
  }
  await page.setViewportSize(size);
  return found;
}
