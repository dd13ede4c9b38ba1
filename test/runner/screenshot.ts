/** `npm run screenshot`. */
import { bringUpToDate } from "../../build/up-to-date.ts";
import { runTask } from "./task.ts";

const usage = `
npm run screenshot
    Write docs/dashboard.png, the README's picture of the dashboard. Requires root and Chromium.
`;
await runTask(usage, async () => {
  await bringUpToDate();
  await import("../lab/screenshot.ts");
});
