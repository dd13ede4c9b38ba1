/**
 * `npm run bench -- dashboard`: the page against one real server with 1,000 machines, 10,000 units and a million keys. The machines
 * are reports that this script sends, and run nothing.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { launchBrowser, openPage } from "../support/browser.ts";
import { BuiltAgent, base64 } from "../support/built-agent.ts";
import { median } from "./network/lab.ts";

const [machines, units, keys, keysPerTxn] = [1000, 10_000, 1_000_000, 5000];

const agent = await BuiltAgent.create();
await agent.start({ "max-txn-ops": `${keysPerTxn}`, "agent-ttl": "1h" });
const browser = await launchBrowser();
const base = `http://${agent.endpoint}/ui/`;

async function forEach(count: number, work: (number: number) => Promise<unknown>) {
  const numbers = Array(count).keys();
  await Promise.all(
    Array.from({ length: 8 }, async () => {
      for (const number of numbers) await work(number);
    }),
  );
}

function report(number: number) {
  const id = number.toString(16).padStart(32, "0");
  const offer = { cpuMillis: 8000, memoryBytes: 2 ** 34, features: [] };
  const machine = {
    id,
    name: `host-${number}`,
    primaryIp: `198.18.${number >> 8}.${number & 255}`,
    metadata: {},
    draining: false,
    offer,
  };
  const body = {
    machine,
    incarnation: id,
    challenged: false,
    revision: 0,
    ttlMs: 3_600_000,
    session: 0,
    sequence: 1,
    since: 0,
    units: [],
    gone: [],
  };
  return agent.json("POST", `/argosy/v1/machines/${id}/report`, body);
}

/** From the start of the navigation to the first frame with the verdict, in a fresh profile. */
async function firstPaintMs() {
  const { page } = await openPage(browser);
  await page.goto("about:blank");
  await sleep(1000);
  await page.addInitScript(() => {
    window.painted = new Promise((resolve) => {
      const look = () =>
        document.querySelector(".verdict")
          ? setTimeout(() => resolve(performance.now()))
          : requestAnimationFrame(look);
      look();
    });
  });
  await page.goto(base, { waitUntil: "commit" });
  const ms = await page.evaluate("painted");
  await page.context().close();
  return ms;
}

async function medianPaint() {
  const samples = [];
  for (let run = 0; run < 5; run++) samples.push(await firstPaintMs());
  return median(samples).toFixed(0);
}

try {
  console.log(`First paint with the verdict, empty cluster: ${await medianPaint()} ms`);
  await forEach(keys / keysPerTxn, (txn) => {
    const key = (at: number) => `/${txn % 2 ? "flat" : `tree/${txn}`}/key-${txn * keysPerTxn + at}`;
    return agent.v3("kv/txn", {
      success: Array.from({ length: keysPerTxn }, (_, at) => ({
        request_put: { key: base64(key(at)), value: base64("value") },
      })),
    });
  });
  await forEach(machines, report);
  const unit = {
    desiredState: "launched",
    options: [{ section: "Service", name: "ExecStart", value: "/bin/true" }],
  };
  await forEach(units, (number) => agent.json("PUT", `/fleet/v1/units/unit-${number}.service`, unit));
  await forEach(machines, report);
  const status = await agent.json("GET", "/argosy/v1/status");
  console.log(
    `The same with ${status.machines.length} machines and ${status.units.length} units: ${await medianPaint()} ms`,
  );

  const { page, errors } = await openPage(browser);
  // The browser reports only tasks of more than 50 ms.
  await page.addInitScript(() => {
    window.tasks = [];
    new PerformanceObserver((list) =>
      tasks.push(...list.getEntries().map(({ duration }) => duration)),
    ).observe({ type: "longtask" });
  });
  const type = (text: string) => page.locator("input[type=search]").pressSequentially(text, { delay: 100 });
  const uses = {
    "": () => page.locator(".verdict").waitFor(),
    units: () => type("unit-99"),
    logs: () => type("unit-99"),
    machines: () => type("host-9"),
    keys: async () => {
      for (const name of ["/flat/", "/tree/"]) await page.locator(".tree button", { hasText: name }).click();
      await page.locator(".tree a").first().click();
      await type("key-999999");
      await page.locator(".tree p", { hasText: "1 match" }).waitFor();
    },
  };
  for (const [view, use] of Object.entries(uses)) {
    await page.goto(`${base}#/${view}`);
    await use();
    await sleep(6000);
    const longest = Math.max(0, ...(await page.evaluate("tasks.splice(0)")));
    console.log(`Longest task in ${view || "overview"}: ${longest ? longest.toFixed(0) : "under 50"} ms`);
  }
  for (const error of errors) console.log(`Console error: ${error}`);
} finally {
  await browser.close();
  await agent.close();
}
