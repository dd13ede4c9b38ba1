import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "tap";
import { watchOffer } from "../../../../../src/apps/replicas/driver/host/offer.ts";
import { OverlayAttacher } from "../../../../../src/network/shell/cni/attacher.ts";
import { until } from "../../../../support/until.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";

const skip = process.geteuid() !== 0 && "only root offers the overlay";

test("a host offers the overlay as soon as it has a subnet, without a timer", { skip }, async (t) => {
  const dataDir = t.testdir();
  const subnetFile = `${dataDir}/run/subnet.env`;
  const overlay = Promise.resolve(new OverlayAttacher({ subnetFile }, {}));
  const offers = [];
  const options = { dataDir, runDirectory: dataDir, driver: "embedded" };
  const stop = watchOffer(options, { clock: new VirtualClock(), overlay }, (offer) => offers.push(offer));
  const hasOverlay = () => offers.at(-1).features.includes("overlay");
  await overlay;
  t.notOk(hasOverlay());
  mkdirSync(`${dataDir}/run`);
  writeFileSync(subnetFile, "");
  await t.resolves(until(hasOverlay));
  stop();
});
