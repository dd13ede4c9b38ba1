/** Retention, the choice of backups, the schedule, and the parsing of locations, errors and times. */
import { test } from "tap";
import { defaults } from "../../../../../src/apps/data/backup/core/records.ts";
import { checkAccess, locationOf, resticError } from "../../../../../src/apps/data/backup/core/repository.ts";
import { afterAttempt, dueRun, overdueSince } from "../../../../../src/apps/data/backup/core/schedule.ts";
import {
  backupsOf,
  chooseBackups,
  commitTags,
  pendingTag,
  snapshotsToForget,
} from "../../../../../src/apps/data/backup/core/snapshots.ts";
import { partToRead } from "../../../../../src/apps/data/backup/core/verification.ts";
import { atOf } from "../../../../../src/cli/backup/flags.ts";
import { Arguments } from "../../../../../src/cli/command.ts";

const [minute, hour, day] = [60_000, 3_600_000, 86_400_000];
/** A Monday. */
const start = Date.UTC(2026, 0, 5);
const none = { last: 0, hourly: 0, daily: 0, weekly: 0, monthly: 0 };

function snapshot(volume, days, generation = 0) {
  const tags = [
    ...commitTags("c", start + days * day),
    "kind=files",
    `volume=${volume}`,
    `generation=${generation}`,
  ];
  return { id: `${volume}${days}`, time: "", tags };
}
const daily = (volume, from, to, generation = 0) =>
  Array.from({ length: to - from + 1 }, (_, index) => snapshot(volume, from + index, generation));

function kept(snapshots, keep) {
  const forgotten = snapshotsToForget(snapshots, { ...none, ...keep });
  return snapshots.flatMap(({ id }) => (forgotten.includes(id) ? [] : id)).join(" ");
}

test("a deployer's backups displace no others", async (t) => {
  const own = [2, 3].map((days) => snapshot("db/a", days));
  for (const { tags } of own) tags.push("deployer");
  t.equal(kept([snapshot("db/a", 1), ...own], { last: 1 }), "db/a1 db/a3");
});

test("an image stays for as long as a backup of the store needs it", async (t) => {
  const of = (kind, days, images) => ({
    id: `${kind}${days}`,
    tags: [
      ...commitTags("c", start + days * day),
      `kind=${kind}`,
      ...[...images].map((each) => `image=${each}`),
    ],
  });
  // b is lost after the second day, and the run of that day ends after midnight.
  const runs = [
    ...[of("store", 0, "a"), of("images", 0.1, "a"), of("store", 1.9, "bc"), of("images", 2.1, "bc")],
    ...[of("store", 2.5, "bc"), of("images", 2.6, "c"), of("store", 3, "bc"), of("images", 3.1, "c")],
  ];
  t.equal(kept(runs, { daily: 1 }), "images2.1 store3 images3.1");
  t.equal(kept(runs, { daily: 4 }), "store0 images0.1 store1.9 images2.1 store2.5 store3 images3.1");
  t.equal(kept([...runs, of("store", 4, "")], { daily: 1 }), "store4");
});

test("retention", async (t) => {
  t.equal(kept(daily("a", 0, 9), { last: 2 }), "a8 a9");
  t.equal(kept(daily("a", 0, 30), { daily: 2, weekly: 3, monthly: 2 }), "a20 a26 a27 a29 a30");
  t.equal(kept([snapshot("a", 0.1), snapshot("a", 0.2), snapshot("a", 1.1)], { daily: 2 }), "a0.2 a1.1");
  t.equal(
    kept([...daily("a", 0, 2), ...daily("b", 400, 402)], { daily: 2 }),
    "a1 a2 b401 b402",
    "a lost volume keeps its backups",
  );
  t.equal(
    kept([...daily("a", 0, 2), ...daily("a", 3, 9, 1)], { last: 1 }),
    "a2 a9",
    "an empty start keeps what it replaced",
  );
  t.equal(
    kept([...daily("a", 0, 3), ...daily("b", 0, 1)], { last: 1 }),
    "a1 a3 b1",
    "one replica's volumes stay together",
  );
  const others = [
    { id: "own" },
    { id: "later", tags: ["argosy", "kind=new"] },
    { id: "live", tags: [pendingTag] },
  ];
  t.equal(kept(others, { last: 1 }), "own later", "of other snapshots, only pending ones go");
});

test("the choice of a backup", async (t) => {
  const pending = { id: "pending", tags: [pendingTag, ...snapshot("a", 9).tags.slice(1)] };
  const backups = backupsOf([...daily("a", 0, 3), ...daily("b", 1, 2), snapshot("a", 1.000001), pending]);
  const chosen = (volumes, at = null) =>
    chooseBackups(backups, volumes, at)
      ?.map(({ snapshot }) => snapshot)
      .join(" ");
  t.equal(chosen(["a"]), "a3");
  t.equal(chosen(["a", "b"]), "a2 b2");
  t.equal(chosen(["a"], start + day), "a1.000001", "a printed time finds its backup");
  t.equal(chosen(["a"], start + day - 1), "a0");
  t.equal(chosen(["a", "b"], start), undefined);
});

test("the schedule", async (t) => {
  const settings = { schedule: "daily", since: start + hour };
  t.equal(dueRun(settings, null, start + day - 1), null);
  const now = start + 3 * day + hour;
  const run = dueRun(settings, null, now);
  t.match(run, { startedAt: now }, "missed runs become one");
  t.equal(dueRun(settings, run, now + minute), run, "a new leader continues it");
  t.equal(dueRun(settings, afterAttempt(run, false, now), now + 22 * hour), null);
  let [failed, time] = [run, now];
  for (const delay of [5 * minute, 35 * minute]) {
    failed = afterAttempt(failed, true, time);
    time += delay;
    t.same([dueRun(settings, failed, time - 1), dueRun(settings, failed, time)], [null, failed]);
  }
  t.equal(
    dueRun(settings, afterAttempt(failed, true, time), time + 20 * hour),
    null,
    "then it waits for the next",
  );
  t.equal(dueRun({ ...settings, schedule: null }, run, now + day), null);

  t.equal(overdueSince(settings, 0, start + day + 6 * hour), null);
  t.equal(overdueSince(settings, 0, start + day + 7 * hour), start + day);
  t.equal(
    overdueSince({ ...settings, schedule: "hourly" }, start + day, start + day + 2 * hour + 1),
    start + day + hour,
  );
});

test("32 verifications read every pack, while the repository changes its size", async (t) => {
  const reads = Array.from({ length: 32 }, (_, index) => partToRead(7 + index, [300, 700, 1e6][index % 3]));
  const firstBytes = Array.from({ length: 256 }, (_, byte) => byte);
  t.ok(firstBytes.every((byte) => reads.some(({ part, parts }) => byte % parts === part - 1)));
  t.same(partToRead(7, 0), { part: 1, parts: 1 });
});

test("locations", async (t) => {
  t.same(locationOf("sftp://u@nas:2222//srv/r"), { type: "sftp", destination: "u@nas", port: "2222" });
  t.same(locationOf("sftp:nas:r"), { type: "sftp", destination: "nas", port: null });
  t.same(locationOf("s3:s3.example.com/bucket/path"), { type: "s3" });
  for (const text of [
    "",
    "backups",
    "s3:https://k:s@host/b",
    "s3:https://host",
    "sftp://u:pw@nas/r",
    "sftp:-oX=y:r",
    "rclone:x",
  ])
    t.throws(() => locationOf(text), /^invalid repository/, text);
  const access = { image: defaults.image, credentials: { password: "p" } };
  t.throws(() => checkAccess({ ...access, repository: "s3:host/b" }), /needs keys/);
  t.throws(() => checkAccess({ ...access, repository: "sftp:nas:r" }), /needs --ssh-key-file/);
});

test("restic's errors", async (t) => {
  const access = {
    repository: "/r",
    credentials: { password: "correct horse", s3AccessKey: "AKIA12345678" },
  };
  const retried = (cause) =>
    `Stat(<config/>) returned error, retrying after 1.2s: ${cause}\nFatal: timed out`;
  const cases = [
    [retried("Stat: The specified bucket does not exist"), /no restic repository/],
    [retried("Stat: The signature does not match"), /\(Stat: The signature does not match: timed out\)/],
    [
      "Fatal: unable to open config file: Stat: The specified key does not exist.\nIs there a repository?",
      /no restic repository/,
    ],
    [
      "Fatal: unable to open config file: Stat: Access Denied.\nIs there a repository?",
      /restic failed.*Access Denied/,
    ],
    [
      '{"message_type":"exit_error","code":12,"message":"Fatal: wrong password or no key found"}',
      /^wrong password/,
    ],
    ["repository is already locked exclusively by PID 7 on h2 by root", /locked by PID 7 on h2/],
    [
      "Fatal: unable to save snapshot: write /r/data/x: no space left on device",
      /^the disk is full \(.*\/r\/data/,
    ],
    ["Fatal: dial tcp 10.0.0.9:80: connect: connection refused", /unreachable.*connection refused/],
    ["pack 4ee5: does not exist\nFatal: timed out after 180 s without progress", /found damage: pack 4ee5/],
    ["pack 4ee5 contains 2 errors: [blob 321b]\nFatal: repository contains errors", /found damage/],
    [
      "dial tcp: connection refused\npack 4ee5: does not exist\nFatal: repository contains errors",
      /unreachable/,
    ],
    ["download error: 503 Slow Down\nFatal: repository contains errors", /^restic failed/],
    ["Fatal: bad key AKIA12345678 or correct horse", /bad key \*\*\* or \*\*\*$/],
  ];
  for (const [text, expected] of cases) t.match(resticError(text, access).message, expected);
});

test("--at", async (t) => {
  const at = (text) => atOf(new Arguments({ at: text }), start);
  t.equal(at("2026-01-05"), start + day - 1000);
  t.equal(at("2026-01-05 01:00"), start + hour);
  t.equal(at("2026-01-05T02:00:00+01:00"), start + hour);
  t.equal(at("90m"), start - 90 * minute);
  t.equal(at("7d"), start - 7 * day);
  for (const text of ["", "yesterday", "2026-02-30", "2026-13-01", "-1h", "1790000000"])
    t.throws(() => at(text), /--at/, text);
});
