/** Runs wire.ts in a network namespace of its own. */
import { fileURLToPath } from "node:url";
import { test } from "tap";
import { whyNot } from "../netlink/overlay-pair.ts";

test("the udp backend's wire format", { skip: whyNot(["ip", "unshare"]) }, async (t) => {
  const program = fileURLToPath(new URL("wire.ts", import.meta.url));
  await t.spawn(
    "unshare",
    ["--net", process.execPath, program],
    { timeout: 600_000, env: { ...process.env, NODE_OPTIONS: "", TAP_TIMEOUT: "600" } },
    "captured packets",
  );
});
