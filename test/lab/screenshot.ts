/** `npm run screenshot`, as root: writes docs/dashboard.png, the README's picture of a rollout on three lab hosts. */
import { fileURLToPath } from "node:url";
import { openPage } from "../support/browser.ts";
import { browserOn, deploy, formCluster, startUi } from "./dashboard-cluster.ts";
import { Lab } from "./hosts.ts";
import { run } from "./secured-hosts.ts";

const shop = (release: string, healthyFor: string) => `[Service]
ExecStart=/bin/busybox httpd -f -p 8080
Environment=RELEASE=${release}

[X-Deploy]
Replicas=3
Publish=80:8080
Health=tcp 8080
HealthyFor=${healthyFor}
DrainFor=0
`;

await using lab = await Lab.up(3);
const [h1] = lab.hosts;
await formCluster(lab, ["server", "server"]);
await deploy(h1, "shop", shop("2.3.0", "6s"));
await run(h1, "agent credentials create deploy --role operator");
await using browser = await browserOn(h1);
const { page } = await openPage(browser, { viewport: { width: 1280, height: 720 }, deviceScaleFactor: 1.5 });
const link = await startUi(h1, "ui", "--credentials deploy.credentials");
await page.goto(link);
await page.locator(".verdict").waitFor();
await page.goto(link.replace(/#.*/, "#/services/shop"));
await deploy(h1, "shop", shop("2.4.0", "6s"), "--detach");
await page.getByText("1 of 3 on version 2").waitFor();
await page.getByRole("row").nth(4).waitFor();
await page.screenshot({ path: fileURLToPath(new URL("../../docs/dashboard.png", import.meta.url)) });
