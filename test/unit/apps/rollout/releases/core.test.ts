import { test } from "tap";
import { planOf } from "../../../../../src/apps/rollout/releases/core/plan.ts";
import {
  assertNoBuildMissing,
  promotedPins,
} from "../../../../../src/apps/rollout/releases/core/promotion.ts";
import {
  lastFailure,
  liveNumber,
  releaseLimits,
  withFailure,
  withLive,
  withRelease,
  withRollback,
  withValidReleases,
} from "../../../../../src/apps/rollout/releases/core/release.ts";
import { toRelease } from "../../../../../src/apps/rollout/releases/core/rollback.ts";
import { releaseListOf } from "../../../../../src/apps/rollout/releases/core/views.ts";
import { blockOf } from "../../../../../src/apps/spec/model/proxy-labels.ts";
import { readSpec } from "../../../../../src/apps/spec/model/spec.ts";

const pin = (letter, source = "pushed") => ({ digest: `sha256:${letter.repeat(64)}`, source });
const spec = (more = {}, name = "web") =>
  readSpec({ name, container: { image: "localhost/app:1" }, ...more }, name);
const deployed = (more = {}, letter = "a") => ({ spec: spec(more), secretVersions: {}, image: pin(letter) });
const release = (number, more = {}) => ({ number, result: "succeeded", services: [], plan: [], ...more });

test("the plan", async (t) => {
  const route = { host: "shop.test", port: 3000 };
  const variable = (value) => ({
    container: { image: "localhost/app:1", environment: [{ name: "TOKEN", value }] },
  });
  const standby = { volumes: [{ source: "data", target: "/d" }], standby: { sizeBytes: 2 ** 30 } };
  const cases = [
    [deployed(), deployed({}, "b"), ["new image bbbbbbbb"]],
    [{ ...deployed(), image: undefined }, deployed({}, "b"), ["pins its image to bbbbbbbb"]],
    [deployed(variable("tulip")), deployed(variable("rose")), ["TOKEN changed"]],
    [deployed(), deployed({ replicas: 3 }), ["replicas: 1 -> 3"]],
    [
      deployed({ routes: [route] }),
      deployed({ routes: [{ ...route, port: 300 }] }),
      ["route shop.test: port 3000 -> 300"],
    ],
    [deployed({ routes: [route] }), deployed(), ["REMOVES the route shop.test"]],
    [
      deployed({ routes: [{ ...route, basicAuth: "users" }] }),
      deployed({ routes: [route] }),
      ["REMOVES the password of shop.test"],
    ],
    [deployed({ publish: [{ hostPort: 81, port: 80 }] }), deployed(), ["REMOVES the published port 81/tcp"]],
    [deployed(standby), deployed({ volumes: standby.volumes }), [/^REMOVES the standby/]],
    [
      deployed({ routes: [route, blockOf({ host: "shop.test", path: "/admin" })] }),
      deployed({ routes: [route] }),
      ["REMOVES the block of shop.test/admin"],
    ],
    [deployed(), undefined, [/^REMOVES the service/]],
    [deployed(), deployed({}, "b"), ["new image bbbbbbbb", "so it is down while it restarts"], "stop-first"],
  ];
  for (const [before, after, texts, order = null] of cases) {
    const plan = planOf([{ name: "web", before, after, order, data: [] }]);
    t.match(
      plan.map(({ text }) => text),
      texts,
    );
    t.equal(plan.length, texts.length);
    for (const { text, isLoss = false } of plan) t.equal(isLoss, text.startsWith("REMOVES"));
  }
  const pruned = { name: "web", before: deployed(standby), after: undefined, order: null, data: [] };
  t.equal(planOf([pruned], [spec(standby, "db")]).length, 1, "the standby stays with the other service");
  const moved = planOf([
    { name: "old", before: deployed({ routes: [route] }), after: deployed(), order: null, data: [] },
    { name: "new", before: deployed(), after: deployed({ routes: [route] }), order: null, data: [] },
  ]);
  t.same(moved, [{ kind: "route", service: "new", text: "takes over the route shop.test" }]);
});

test("the record stays small, and keeps the live release", async (t) => {
  for (const more of [{}, { message: "x".repeat(20_000) }]) {
    let history = withLive(withRelease({ latest: 1 }, release(1)), 1);
    for (let number = 2; number < 40; number++)
      history = withRelease(history, release(number, { ...more, result: "failed" }));
    t.ok(
      history.releases.length <= releaseLimits.count &&
        JSON.stringify(history.releases).length <= releaseLimits.bytes,
    );
    t.same([history.releases[0].number, history.releases.at(-1).number], [39, 1]);
  }
  t.equal(withValidReleases({ latest: 1, releases: [null] }).releases, undefined);
});

test("a deploy under an earlier leader ends what the record says", async (t) => {
  const first = withLive(withRelease({ latest: 5 }, release(1)), 1);
  const running = withRelease(first, release(2, { result: "running", operation: 7 }));
  const failed = withFailure(running, 2, "it crashed");
  t.same([liveNumber(failed), lastFailure(failed)], [1, 2]);
  const later = { ...failed, latest: 9 };
  t.same([liveNumber(later), lastFailure(later)], [undefined, undefined]);
  t.match(releaseListOf(running, [7]).releases, [{ state: "running" }, { state: "live" }]);
  t.match(releaseListOf(running, []).releases, [{ state: "unknown" }, { state: "live" }]);
});

test("a rollback over several deploys returns each service to its oldest state", async (t) => {
  const version = (number) => ({ version: number, createdAt: number });
  const history = {
    latest: 30,
    releases: [release(4, { result: "failed" }), release(3), release(2), release(1)],
    deploys: [
      {
        id: 30,
        previous: 2,
        undo: [
          { name: "web", version: version(2) },
          { name: "cron", isNew: true },
          { name: "new", replicas: 1 },
        ],
      },
      {
        id: 20,
        previous: 1,
        undo: [
          { name: "web", version: version(1), replicas: 2 },
          { name: "cron", version: version(1), isPruned: true },
          { name: "new", isNew: true },
        ],
      },
    ],
  };
  t.same(toRelease("shop", 1, history, []), { release: 1, undoes: [30, 20], undo: history.deploys[1].undo });
  const afterNoChange = { ...history, releases: [release(7, { deploy: 20 })] };
  t.match(
    toRelease("shop", 7, afterNoChange, []),
    { undoes: [30] },
    "a release without a rollout is on the way",
  );
  t.throws(() => toRelease("shop", 4, history, []), /has not succeeded/);
  t.throws(() => toRelease("shop", 9, history, []), /is not recorded/);
});

test("--images-from takes builds under any name, and a registry's image only under the same", async (t) => {
  const named = (name, image) => spec({ container: { image } }, name);
  const specs = [
    named("web", "localhost/shop-web"),
    named("cron", "localhost/shop-web"),
    named("db", "postgres:15"),
    named("cache", "redis:7"),
  ];
  const images = [
    { service: "web.staging", name: "localhost/staging-web", pin: pin("a") },
    { service: "db.staging", name: "postgres:16", pin: pin("b", "registry") },
    { service: "cache.staging", name: "redis:7", pin: pin("c", "registry") },
  ];
  const promotion = { source: "staging", sourceImages: images, ownImages: [], built: [] };
  t.same(Object.fromEntries(promotedPins(specs, promotion)), {
    web: pin("a"),
    cron: pin("a"),
    cache: pin("c", "registry"),
  });
  const withData = spec(
    { container: { image: "redis:7" }, volumes: [{ source: "data", target: "/d" }] },
    "cache",
  );
  t.notOk(promotedPins([specs[0], withData], promotion).has("cache"), "a database keeps its image");
  t.throws(
    () => promotedPins(specs, { ...promotion, source: "typo", sourceImages: [] }),
    /typo has deployed none/,
  );

  const ofOperator = [named("web", "shop-app"), specs[3]];
  t.notOk(promotedPins(ofOperator, promotion).has("web"), "a name alone may be that of a registry's image");
  t.same(promotedPins(ofOperator, { ...promotion, built: ["web"] }).get("web"), pin("a"));

  const check = (services, ownImages) => () => {
    const given = { ...promotion, ownImages, built: ["web", "app"] };
    assertNoBuildMissing(services, promotedPins(services, given), given);
  };
  const app = named("app", "localhost/shop-app");
  const ownBuild = [{ service: "app.shop", name: "localhost/shop-app", pin: pin("d") }];
  t.doesNotThrow(check([specs[0], app], ownBuild), "a service that only this project has keeps its build");
  t.throws(check([specs[0], app], []), /staging runs no build for app; deploy app to staging first/);
  t.throws(check([specs[3], app], ownBuild), /no service would get the build of web.staging/);
});

test("a release that a rollback has undone is listed as rolled back, and can be live again", async (t) => {
  const states = (history) => releaseListOf(history, []).releases.map(({ state }) => state);
  const rollBack = (history, number) => withLive(withRollback(history, number), number);
  const releases = [release(4), release(3, { result: "failed" }), release(2), release(1)];
  const start = withLive({ latest: 1, releases, deploys: [] }, 4);
  const back = rollBack(start, 1);
  t.same(states(back), ["rolled-back", "failed", "rolled-back", "live"]);
  t.same(states(rollBack(start, undefined)), ["rolled-back", "failed", "succeeded", "succeeded"]);
  t.match(toRelease("shop", 4, back, []), { release: 4 });
  const later = withLive(withRelease(rollBack(back, 4), release(5)), 5);
  t.same(states(later), ["live", "succeeded", "failed", "rolled-back", "succeeded"]);
});
