/** The store snapshots that a server keeps by itself. */
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { test } from "tap";
import { keepStoreSnapshots, surplusOf } from "../../../../../src/apps/data/backup/host/store-snapshots.ts";

const hourMs = 3_600_000;

test("it saves one every 12 hours, and keeps five that only root can read", async (t) => {
  const directory = `${t.testdir()}/snapshots`;
  async function* whole() {
    yield* ["sto", "re"].map((text) => ({ blob: Buffer.from(text) }));
  }
  async function* broken() {
    yield* whole();
    throw new Error("closed");
  }
  const at = (hours: number, snapshot = whole) =>
    keepStoreSnapshots({ directory, wallMs: hours * hourMs, signal: new AbortController().signal, snapshot });
  const times = () => readdirSync(directory).map((name) => name.slice(12, 17));

  t.same([await at(24), await at(29)], [12 * hourMs, 7 * hourMs]);
  const first = `${directory}/store-19700102T000000Z.db`;
  t.equal(readFileSync(first, "utf8"), "store");
  t.same([statSync(directory).mode & 0o777, statSync(first).mode & 0o777], [0o700, 0o600]);

  writeFileSync(`${first}.tmp`, "");
  for (const hours of [36, 48, 60, 72, 84]) await at(hours);
  await t.rejects(at(96, broken), /closed/);
  t.same(
    times(),
    ["02T12", "03T00", "03T12", "04T00", "04T12"],
    "a failure deletes none, and leaves nothing",
  );
  await at(0);
  t.same(times(), ["01T00", "03T00", "03T12", "04T00", "04T12"], "a clock that was set back stops nothing");
});

test("they take a tenth of the disk, but the newest always stays", (t) => {
  const saved = ["c", "b", "a"].map((name) => ({ name, bytes: 10 }));
  const surplus = (diskBytes: number) => surplusOf(saved, diskBytes).map(({ name }) => name);
  t.same([300, 200, 50, 0].map(surplus), [[], ["a"], ["b", "a"], []]);
  t.end();
});
