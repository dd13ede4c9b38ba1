/** `npm run screenshot`, as root: writes docs/dashboard.png, the README's picture of three projects on three lab hosts. */
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { openPage } from "../support/browser.ts";
import { browserOn, formCluster, startUi } from "./dashboard-cluster.ts";
import { Lab } from "./hosts.ts";
import { run } from "./secured-hosts.ts";

/** The charts show real history, which takes time. */
const loadSeconds = Number(process.argv[2] ?? 600);

const projects = {
  shop: {
    web: "Replicas=3\nRoute=shop.example.test:8080",
    api: "Replicas=2\nRoute=api.example.test:8080",
    db: "",
  },
  staging: { web: "Route=staging.example.test:8080", api: "", db: "" },
  wiki: { app: "Replicas=2\nRoute=wiki.example.test:8080", search: "" },
};

await using lab = await Lab.up(3);
const [h1] = lab.hosts;
await formCluster(lab, ["server", "server"]);
for (const [project, services] of Object.entries(projects)) {
  for (const [name, keys] of Object.entries(services))
    h1.write(
      `/root/${name}.service`,
      `[Service]\nExecStart=/bin/busybox httpd -f -p 8080 -h /etc\n[X-Deploy]\nHealthyFor=200ms\n${keys}\n`,
    );
  await run(
    h1,
    `agent deploy -p ${project} ${Object.keys(services)
      .map((name) => `${name}.service`)
      .join(" ")}`,
  );
}
h1.write(
  "/root/load",
  `while sleep 1; do for name in shop api wiki; do
    curl -sk --resolve $name.example.test:443:127.0.0.1 "https://$name.example.test/hostname?[1-$((RANDOM % 9 + 1))]"
  done; done >/dev/null`,
);
await run(h1, "systemd-run bash /root/load; agent credentials create alice --role operator");
await sleep(loadSeconds * 1000);

await using browser = await browserOn(h1);
const { page } = await openPage(browser, { viewport: { width: 1280, height: 760 }, deviceScaleFactor: 1.5 });
await page.goto(await startUi(h1, "ui", "--credentials alice.credentials"));
await page.getByLabel("Time range").selectOption("Last 10 min");
await page.getByText("Requests per second").waitFor();
await page.getByText("requests/s").first().waitFor();
await page.screenshot({ path: fileURLToPath(new URL("../../docs/dashboard.png", import.meta.url)) });
