/** The Standby line of a Compose file, and which snapshots a pool keeps. test/simulation/standby.test.ts has the leader's part. */
import { writeFileSync } from "node:fs";
import { test } from "tap";
import {
  calmAfter,
  pruningOf,
  snapshotsOfVolume,
} from "../../../../../src/apps/data/volumes/standby/core/history.ts";
import { promotionWarnings, wantedSize } from "../../../../../src/apps/data/volumes/standby/core/pool.ts";
import { readServiceFiles } from "../../../../../src/apps/spec/formats/read.ts";

const db = '  db: { image: box, volumes: ["data:/data"] }';

test("the line", async (t) => {
  const path = `${t.testdir()}/compose.yaml`;
  const read = (line: string, services = db) => {
    writeFileSync(path, `x-argosy: ${line}\nvolumes: { data, other }\nservices:\n${services}\n`);
    return readServiceFiles([path], { environment: { SIZE: "3G" } }).then(
      ({ specs, notes }) =>
        [
          ...specs.flatMap(({ name, standby }) =>
            standby ? `${name} ${standby.sizeBytes / 2 ** 30} ${standby.failover}` : [],
          ),
          ...notes,
        ].join(", "),
      (error) => error.message,
    );
  };
  const line = "{ Standby: 1G }";
  const cases = [
    ["{ Standby: 20G }", db, /^db 20 automatic$/],
    ["{ Standby: 1.5 GiB, Failover: manual }", db, /^db 1.5 manual$/],
    ["{ Standby: $SIZE }", db, /^db 3 automatic$/],
    ["&common { HealthyFor: 1s }", db, /^$/],
    ["{ Standby: 20 }", db, /line 1: .*expected a size from 1G to 16T/],
    ["{ Standby: off }", db, /^$/],
    ["{ Standby: false }", db, /^$/],
    [`{ Standby: "\${STANDBY:-off}", Failover: manual }`, db, /^$/],
    ["{ Standby: true }", db, /expected a size from 1G/],
    ["{ standby: 20G }", db, /did you mean Standby/],
    ["{ Standby:20G }", db, /with a space after the colon/],
    ["Standby=20G", db, /expected a mapping/],
    ["[Standby: 20G]", db, /expected a mapping/],
    ["{ Replication: async }", db, /it needs Standby/],
    ["{ Standby: 1G, Replication: true }", db, /sync.* async/],
    ["{ Standby: 1G, replication: async }", db, /did you mean Replication/],
    ["{ Failover: manual }", db, /it needs Standby/],
    ["{ Standby: 1G, Failover: never }", db, /automatic.* manual/],
    [
      line,
      `${db}\n  web: { image: box }\n  files: { image: box, volumes: ["./uploads:/srv"] }`,
      /^db 1 automatic, files 1 automatic/,
    ],
    [line, "  web: { image: box }", /Standby has no effect/],
    [
      line,
      '  db: { image: box, volumes: ["/srv/db:/data"] }',
      /line 4: .*cannot copy the host path \/srv\/db/,
    ],
    [
      line,
      '  db: { image: box, volumes: ["data:/data", "/etc/ssl:/ssl:ro", "/run/a.sock:/a.sock"] }',
      /^db 1 automatic/,
    ],
    [line, '  db: { image: box, scale: 2, volumes: ["data:/data"] }', /only one can use the volume data/],
    [
      line,
      `  db: { image: box, scale: 3, volumes: ["data:/data"], x-argosy: { Primary: tcp 1 } }
  exporter: { image: box, volumes: ["data:/data:ro"] }
  web: { image: box, volumes: ["other:/srv"] }`,
      /^web 1 automatic$/,
    ],
  ];
  for (const [text, services, expected] of cases) t.match(await read(text, services), expected, text);
});

test("retention", async (t) => {
  const [minute, hour] = [60_000, 3_600_000];
  const wallMs = 100 * hour + 30_000;
  const keptOf = (
    times: number[],
    { freeBytes = 50, deploys = [], needed = [], marks = [], skewMs = 0 } = {},
  ) => {
    const snapshots = times.map((time) => `1-${time}`);
    const { names: expired } = pruningOf(
      { snapshots, freeBytes, sizeBytes: 100 },
      { wallMs: wallMs + skewMs, skewMs, since: 0, deploys, marks, needed },
    );
    return times.filter((time) => !expired.includes(`1-${time}`));
  };
  const busy = Array.from({ length: 30 * 120 }, (_, index) => wallMs - 1000 - index * 30_000);
  const kept = keptOf(busy);
  t.equal(kept.length, 1 + 61 + 23);
  for (const [ago, gap] of [
    [10 * minute, minute],
    [23.5 * hour, hour],
  ])
    t.ok(wallMs - ago - Math.max(...kept.filter((time) => time <= wallMs - ago)) <= gap);
  t.same(keptOf([hour, 2 * hour, wallMs - 1]), [2 * hour, wallMs - 1], "the state of a long idle time stays");
  t.same(keptOf([hour, 2 * hour, 3 * hour], { deploys: [hour + 1] }), [hour, 3 * hour]);
  let left = kept;
  for (let round = 0; round < 20; round++) left = keptOf(left, { freeBytes: 10, needed: [`1-${kept[5]}`] });
  t.same(left, [kept[0], kept[5]], "without space, only the newest and the base of the next transfer stay");
  left = kept;
  for (let round = 0; round < 20; round++)
    left = keptOf(left, { freeBytes: 10, marks: [kept.at(-1)], deploys: [kept[9]] });
  t.same(left, [kept[0], kept[9], kept.at(-1)], "the states before a deploy and a large change go last");
  for (const skewMs of [-48 * hour, 2 * hour, 48 * hour])
    t.same(keptOf(kept, { skewMs }), kept, "a step of the clock deletes nothing");
  t.match(snapshotsOfVolume({ snapshots: ["1-5000"] }, { createdAt: 0 }, 2000), [
    { name: "1-5000", time: 7000 },
  ]);
});

test("the snapshots before a large change", async (t) => {
  let calm: ReturnType<typeof calmAfter> | undefined;
  const results = [100, 100, 101, 130, 160, 200, 200].map((used, index) => {
    calm = calmAfter(calm, { sizeBytes: 1000, freeBytes: 1000 - used, snapshots: [`1-${index}`] });
    return calm.precedesLargeChange && `${calm.times}`;
  });
  t.same(results, [false, false, false, false, "1,2", "1,2", false]);
});

test("a pool grows into free disk space, up to twice its setting", async (t) => {
  for (const [sizeBytes, freeBytes, spareBytes, wanted] of [
    [100, 30, 1000, 100],
    [100, 20, 1000, 150],
    [100, 20, 90, 100],
    [180, 0, 1000, 200],
    [200, 0, 1000, 100],
  ])
    t.equal(wantedSize({ sizeBytes, freeBytes, spareBytes }, 100), wanted);
});

test("a promotion says what it undoes", async (t) => {
  const name = { owner: "db", name: "data" };
  for (const [copied, kind, hasData, wanted] of [
    [5, "restore", true, /^$/],
    [4, "restore", true, /undoes the restore of db\/data/],
    [4, "reset", false, /undoes the reset/],
    [4, "failover", true, /has earlier data/],
    [null, "import", true, /starts empty/],
  ] as const) {
    const directories = copied === null ? [] : [{ ...name, generation: copied }];
    const volume = { ...name, generation: 5, hasData, task: { id: 5, kind } };
    t.match(promotionWarnings({ directories }, [volume]).join(), wanted);
  }
});
