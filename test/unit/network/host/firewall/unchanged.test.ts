import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { test } from "tap";
import { whyNot } from "../netlink/overlay-pair.ts";

const skip = whyNot(["nft", "unshare"]);

test("a check runs nft only after a change, and needs no notification of it", { skip }, async (t) => {
  const helper = join(import.meta.dirname, "unchanged-host.ts");
  const { stdout } = await promisify(execFile)("unshare", ["-n", process.execPath, helper]);
  const quiet = { ranNft: false, repairs: 0, hasObstacle: false, masquerades: true };
  t.strictSame(JSON.parse(stdout), {
    nothing: quiet,
    forwardingOff: { ...quiet, repairs: 1 },
    flushed: { ...quiet, ranNft: true, repairs: 1 },
    newSubnet: { ...quiet, ranNft: true, repairs: 1 },
    otherFirewall: { ...quiet, ranNft: true, hasObstacle: true },
    stillThere: { ...quiet, ranNft: true, hasObstacle: true },
    failedListing: { ...quiet, ranNft: true, hasObstacle: true },
  });
});
