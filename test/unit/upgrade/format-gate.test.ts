/** While an upgrade is unfinished, a host uses only the formats of its previous executable. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "tap";
import { watchOffer } from "../../../src/apps/replicas/host/offer.ts";
import { settingFeatures } from "../../../src/apps/spec/settings.ts";
import { MemberId } from "../../../src/base/ids.ts";
import { systemClock as clock } from "../../../src/host/clock.ts";
import { formatGate, heldFormatsPath } from "../../../src/host/format-gate.ts";
import { answerFeatures, Features } from "../../../src/server/features.ts";
import { metaRowVersions } from "../../../src/storage/level/meta-row.ts";
import { formatVersion } from "../../../src/storage/wal/record-body.ts";
import { supportedFormats } from "../../../src/upgrade/formats.ts";

/** Plays an upgrade from a release without `format`. Returns the function that ends it. */
function hold(dataDir: string, format: string): () => void {
  const path = heldFormatsPath(dataDir);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, supportedFormats.filter((each) => each !== format).join("\n"));
  return () => rmSync(path);
}

test("a file format", async (t) => {
  const dataDir = t.testdir();
  const end = hold(dataDir, "database:2");
  t.same(["database:1", "database:2"].map(formatGate(dataDir)), [true, false]);
  end();
  t.ok(formatGate(dataDir)("database:2"));
});

test("a kind of log entry is off while this member or another holds it back", async (t) => {
  const directory = t.testdir();
  const [own, peer] = [MemberId(1n), MemberId(2n)];
  const gateOf = (id: MemberId) => () => formatGate(`${directory}/${id}`);
  const features = new Features({
    peers: () => [peer],
    call: (_to, method) => answerFeatures(method, gateOf(peer))!,
    own: { id: own, gate: gateOf(own) },
    clock,
  });
  const [endOwn, endPeer] = [own, peer].map((id) => hold(`${directory}/${id}`, "large-requests"));
  t.same(await features.lacking("large-requests"), [own, peer]);
  t.same(await features.lacking("txn-over-quota"), [], "older features stay on");
  endPeer();
  t.same(await features.lacking("large-requests"), [own]);
  endOwn();
  t.same(await features.lacking("large-requests"), []);
});

test("a service setting is not offered while it is held back", async (t) => {
  const dataDir = t.testdir();
  const offered = (): string[] => {
    const options = { dataDir, runDirectory: dataDir, driver: "embedded" } as const;
    let features: readonly string[] = [];
    watchOffer(options, { clock, overlay: Promise.resolve(null) }, (offer) => {
      features = offer.features;
    })();
    return settingFeatures.filter((feature) => features.includes(feature));
  };
  const end = hold(dataDir, settingFeatures[0]);
  t.same(offered(), settingFeatures.slice(1));
  end();
  t.same(offered(), settingFeatures);
});

test("the list has the version of each file format", async (t) => {
  const versionIn = (file: string) =>
    /^const (?:formatV|v)ersion = (\d+);/m.exec(
      readFileSync(new URL(`../../../src/storage/${file}`, import.meta.url), "utf8"),
    )![1];
  const formats = [
    `wal:${formatVersion}`,
    `snapshot:${versionIn("snapshot/format.ts")}`,
    `member-file:${versionIn("data-dir/member-file.ts")}`,
    ...Object.values(metaRowVersions).map((version) => `database:${version}`),
  ];
  t.same(
    formats.filter((format) => !supportedFormats.includes(format)),
    [],
  );
});
