/** Outages over hours and days. test/simulation/alerts.test.ts has the changes of leader. */
import { test } from "tap";
import {
  advance,
  causeRanks,
  noOutages,
} from "../../../../../src/apps/monitoring/alerts/core/route-outages.ts";

const route = "shop.test";
const start = 1_800_000_000_000;
const hourMs = 3_600_000;

const host = (name: string, state: string, history = {}) => ({
  machine: name,
  name,
  state,
  since: start,
  history: { rates: [], spans: [], ...history },
  cause: { rank: causeRanks.host, text: `${name} went down` },
});

const span = {
  route,
  startedAt: start - 60_000,
  endedAt: start - 30_000,
  requests: 9,
  failures: 9,
  unavailable: 9,
  repeats: 0,
  isOver: true,
};

/** `factsAt` gets the time since the start. */
function follow({ forMs, stepMs }, factsAt) {
  let step = { record: noOutages, ongoing: [], ended: [] };
  const ended = [];
  for (let ms = 0; ms < forMs; ms += stepMs) {
    const common = { wallMs: start + ms, self: "h1", services: new Map([[route, "web.shop"]]) };
    step = advance(step.record, { ...common, causeOf: () => null, ...factsAt(ms) });
    ended.push(...step.ended);
  }
  return { ended, ongoing: step.ongoing };
}

test("the last report of a host that stays away is recorded once", async (t) => {
  const hosts = [host("h1", "reporting"), host("h2", "silent", { spans: [span] })];
  t.equal(follow({ forMs: 30 * hourMs, stepMs: hourMs / 4 }, () => ({ hosts })).ended.length, 1);
});

test("a service that was stopped has no outage, also once it runs again", async (t) => {
  const hosts = [host("h1", "reporting", { spans: [span] })];
  const stopped = { rank: causeRanks.stopped, text: "web.shop was stopped" };
  const factsAt = (ms) => ({ hosts, causeOf: () => (ms < 60_000 ? stopped : null) });
  t.same(follow({ forMs: 120_000, stepMs: 5000 }, factsAt), { ended: [], ongoing: [] });
});

test("a quiet route has no outage once its requests go to another host", async (t) => {
  const rate = 1 / 30;
  const dead = host("h2", "dead", { rates: [{ route, usual: rate, recent: 0 }] });
  const times = { forMs: hourMs, stepMs: 5000 };
  const takenOver = (ms) => {
    const rates = [
      { route, usual: rate * Math.min(1, ms / 300_000), recent: ms % 30_000 < 10_000 ? 0.1 : 0 },
    ];
    return { hosts: [host("h1", "reporting", { rates }), dead] };
  };
  const hosts = [host("h1", "reporting"), dead];
  const none = { ended: [], ongoing: [] };
  t.same(follow(times, takenOver), none);
  t.same(
    follow(times, () => ({ hosts, isAddressServed: true })),
    none,
  );
  t.equal(follow(times, () => ({ hosts })).ongoing.length, 1, "otherwise it has one");
});
