/** More notifications than the kernel keeps: that is heard, and so is what comes after. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { test } from "tap";
import { whyNot } from "./overlay-pair.ts";

test("notifications go on after an overrun", { skip: whyNot() }, async (t) => {
  const helper = fileURLToPath(new URL("overrun-host.ts", import.meta.url));
  const options = { env: { ...process.env, NODE_OPTIONS: "" }, timeout: 600_000 };
  const { stdout } = await promisify(execFile)("unshare", ["-n", process.execPath, helper], options);
  t.match(JSON.parse(stdout), { list: "neighbours", present: false, entry: { address: "10.5.7.1" } });
});
