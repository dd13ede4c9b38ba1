/** The leader's loop against a model CA, in virtual time. */
import { test } from "tap";
import { rejected, unavailable } from "../../../../../src/apps/traffic/certificates/core/errors.ts";
import { accountIn, caIn } from "../../../../../src/apps/traffic/certificates/core/records.ts";
import {
  isServedSecret,
  servedCertificates,
  thumbprintIn,
} from "../../../../../src/apps/traffic/certificates/core/served.ts";
import { ModelCa, rateLimited } from "../../../../support/model-ca.ts";
import { HostClock, rest, VirtualClock } from "../../../../support/virtual-clock.ts";
import { certificateWorld } from "./world.ts";

const [second, minute, hour, day] = [1000, 60_000, 3_600_000, 86_400_000];
const [a, b] = ["a.example.com", "b.example.com"];
const refusing = () => {
  throw rejected("validation failed");
};

async function start(t, options?) {
  const time = new VirtualClock();
  const clock = new HostClock(time, { rate: 1, offsetMs: 0 });
  const ca = new ModelCa(clock);
  const world = await certificateWorld(t, clock, ca.ports(clock), options);
  /** Jumps from timer to timer. */
  async function pass(ms: number) {
    for (const end = time.now() + ms; time.now() < end; ) {
      await rest();
      time.agenda.runUntil(Math.min(end, time.agenda.nextAt ?? end));
    }
    await rest();
  }
  const upload = (names, lifetimeMs) =>
    world.call(
      "upload",
      `${JSON.stringify({ names, key: "k", issuer: "own", notBefore: clock.wallMs(), notAfter: clock.wallMs() + lifetimeMs })}\nk`,
    );
  return { ...world, ca, clock, pass, upload };
}

test("each HTTPS name is ordered once, and private names never reach the CA", async (t) => {
  const w = await start(t);
  await w.route([]);
  await w.route([
    a,
    { host: a, path: "/api" },
    { host: "plain.example.com", http: "only" },
    "db.internal",
    { host: b, privateCertificate: true },
  ]);
  t.match(w.view(a), { state: "pending", error: null });
  await w.pass(2 * second);
  t.match(w.ca.orders, { length: 1, 0: { host: a, challenge: "http-01" } });
  t.strictSame(
    (await w.call("list")).map(({ names, source, state }) => `${names} ${source} ${state}`),
    [`${a} acme valid`, `${b} private valid`, "db.internal private valid"],
  );
  const [served] = servedCertificates(w.records(), [a], w.clock.wallMs());
  t.ok(isServedSecret(w.records(), served));
  for (const secret of [
    { ...served, version: served.version + 100 },
    { name: ".acme-account", version: accountIn(w.records()).version },
    { name: ".private-ca", version: caIn(w.records()).version },
    { name: `.order-key.${a}`, version: served.version },
  ])
    t.notOk(isServedSecret(w.records(), secret), secret.name);
});

test("the loop starts with the first route", async (t) => {
  const w = await start(t);
  await w.pass(second);
  t.notOk(w.isRunning());
  await w.route([a]);
  await w.pass(second);
  t.ok(w.isRunning());
});

test("a backdated certificate of a minute is renewed every 40 s, and only two versions are kept", async (t) => {
  const w = await start(t);
  w.ca.lifetimeMs = minute;
  await w.route([a]);
  await w.pass(170 * second);
  t.equal(w.ca.orders.length, 5);
  t.equal(w.ca.orders[4].replaces, "3");
  t.strictSame(await w.secretNames(), [".acme-account", `.certificate.${a}`, `.certificate.${a}`]);
});

test("the CA's window decides the renewal, and one in the past causes no loop", async (t) => {
  const w = await start(t);
  w.ca.lifetimeMs = 6 * day;
  w.ca.window = (notAfter) => [notAfter - 3 * day, notAfter - 2 * day];
  await w.route([a]);
  await w.pass(2 * second);
  t.equal(w.view(a).renewAt, w.view(a).expiresAt - 2.5 * day);
  w.ca.window = () => [0, 1];
  await w.pass(8.5 * hour);
  t.equal(w.ca.orders.length, 4, "at the next poll after six hours, and then hourly");
});

test("a failed name check is retried without writes or orders", async (t) => {
  const w = await start(t);
  w.ca.nameProblem = () => ({ message: "no DNS record", isPartial: false });
  await w.route([a]);
  await w.pass(2 * second);
  t.equal(w.view(a).state, "pending", "the proxies may still be starting");
  await w.pass(2 * second);
  t.match(w.view(a), { state: "failed", error: "no DNS record" });
  const revision = w.revision(a);
  await w.pass(10 * minute);
  t.strictSame([w.revision(a), w.ca.orders.length, w.ca.checks], [revision, 0, 16]);
  w.ca.nameProblem = () => null;
  await w.pass(minute);
  t.match(w.view(a), { state: "valid", error: null });
});

for (const [settings, isPartial, challenge] of [
  [{}, true, "http-01"],
  [{ skipNameCheck: true }, false, "http-01"],
  [{ dnsCommand: "/bin/dns" }, false, "dns-01"],
])
  test(`an order despite a failed check: ${JSON.stringify({ ...settings, isPartial })}`, async (t) => {
    const w = await start(t);
    w.ca.nameProblem = () => ({ message: "port 80 is closed", isPartial });
    await w.set(settings);
    await w.route([a]);
    await w.pass(20 * second);
    t.match(w.ca.orders, { length: 1, 0: { challenge } });
  });

test("the backoff survives leader changes, and ends with renew or new settings", async (t) => {
  const w = await start(t);
  w.ca.onRequest = (step) => step === "complete" && refusing();
  await w.route([a]);
  for (let leaders = 0; leaders < 30; leaders++) {
    await w.pass(2 * minute);
    await w.replaceLeader();
  }
  t.equal(w.ca.orders.length, 4, "fewer than five failed validations in an hour");
  t.match(w.view(a), { state: "failed", error: "validation failed", retryAt: Number });
  await w.call("renew", a);
  await w.pass(2 * second);
  t.equal(w.ca.orders.length, 5);
  w.ca.onRequest = () => {};
  await w.set({ acmeEmail: "ops@example.com" });
  await w.pass(2 * second);
  t.equal(w.view(a).state, "valid");
  t.notOk((await w.secretNames()).some((name) => name.startsWith(".order-key")));
});

for (const isAccountWide of [false, true])
  test(`Retry-After holds against renew, settings and a new leader (account-wide: ${isAccountWide})`, async (t) => {
    const w = await start(t);
    w.ca.onRequest = (step) => {
      if (step === "order") throw rateLimited(hour, isAccountWide);
    };
    await w.route([a]);
    await w.pass(2 * second);
    w.ca.onRequest = () => {};
    await w.route([a, b]);
    t.match(await w.call("renew", a), { error: "rate limited", retryAt: Number });
    await w.set({ acmeEmail: "ops@example.com" });
    await w.replaceLeader();
    await w.pass(59 * minute);
    t.strictSame(
      w.ca.orders.map(({ host }) => host),
      isAccountWide ? [] : [b],
    );
    await w.pass(2 * minute);
    t.strictSame([w.view(a).state, w.view(b).state], ["valid", "valid"]);
  });

test("a CA that is down costs no attempt", async (t) => {
  const w = await start(t);
  w.ca.onRequest = () => {
    throw unavailable("cannot reach the CA");
  };
  await w.route([a, b]);
  await w.pass(hour);
  t.match(w.view(b), { state: "failed", error: "cannot reach the CA" });
  t.equal(w.record(a), undefined);
  w.ca.onRequest = () => {};
  await w.pass(11 * minute);
  t.match([w.view(a), w.view(b)], [{ state: "valid", error: null }, { state: "valid" }]);
});

test("a new leader resumes the order, and the deposed one changes nothing", async (t) => {
  const w = await start(t);
  const stuck = Promise.withResolvers();
  w.ca.onRequest = (step, host) => step === "complete" && host === a && stuck.promise;
  await w.route([a, b]);
  await w.pass(2 * second);
  t.strictSame([w.view(a).state, w.view(b).state], ["pending", "valid"], "a stuck name delays no other");
  w.ca.onRequest = () => {};
  await w.replaceLeader({ isUnaware: true });
  await w.pass(2 * second);
  const [revision, served] = [w.revision(a), await w.served(a)];
  stuck.resolve();
  await w.pass(minute);
  t.strictSame([w.ca.orders.length, w.revision(a), await w.served(a)], [2, revision, served]);
});

for (const tamper of [{ key: "other" }, { names: [b] }, { notAfter: 1 }])
  test(`a bad certificate does not replace a valid one: ${JSON.stringify(tamper)}`, async (t) => {
    const w = await start(t);
    await w.route([a]);
    await w.pass(2 * second);
    const served = await w.served(a);
    w.ca.tamper = tamper;
    await w.call("renew", a);
    await w.pass(2 * second);
    t.match(w.view(a), { state: "valid", error: /unusable certificate/ });
    t.equal(await w.served(a), served);
  });

test("a new directory replaces the certificates and keeps the account key", async (t) => {
  const w = await start(t);
  await w.set({ acmeDirectory: "https://staging.example.com/dir" });
  await w.route([a]);
  await w.pass(2 * second);
  const thumbprint = thumbprintIn(w.records());
  await w.set({ acmeDirectory: "https://ca.example.com/dir" });
  await w.pass(2 * second);
  t.match(w.ca.orders[1], { directory: "https://ca.example.com/dir", replaces: undefined, chain: String });
  t.equal(thumbprintIn(w.records()), thumbprint);
});

test("a wildcard needs a DNS command, and then covers its names", async (t) => {
  const w = await start(t);
  await w.route(["*.example.com", a]);
  await w.pass(2 * second);
  t.match(w.view("*.example.com"), { state: "failed", error: /--dns-command/ });
  t.match(w.view(a), { state: "valid", names: [a] });
  await w.set({ dnsCommand: "/bin/dns" });
  await w.route(["*.example.com", a, b, "x.y.example.com"]);
  await w.pass(2 * second);
  await w.route(["*.example.com", a, b, "c.example.com"]);
  await w.pass(2 * second);
  t.notOk(w.ca.orders.some(({ host }) => host === "c.example.com"));
  t.match(w.view(a), { names: ["*.example.com"], state: "valid" });
  t.match(w.view("x.y.example.com"), { names: ["x.y.example.com"] }, "a wildcard matches one label");
});

test("an unrouted certificate stays until it expires", async (t) => {
  const w = await start(t);
  w.ca.lifetimeMs = hour;
  await w.route([a, b]);
  await w.pass(2 * second);
  await t.rejects(w.call("remove", b), { message: /a route uses/ });
  await w.route([]);
  await w.call("remove", b);
  await w.pass(59 * minute);
  t.match(await w.call("list"), { length: 1, 0: { names: [a], state: "unused", renewAt: null } });
  await t.rejects(w.call("renew", a), { message: /no HTTPS route/ });
  await w.pass(2 * minute);
  t.strictSame([await w.call("list"), await w.secretNames(), w.ca.orders.length], [[], [".acme-account"], 2]);
});

test("an upload wins while it is valid, and gets a successor in time", async (t) => {
  const w = await start(t);
  t.match(await w.upload(["*.example.com"], 3 * hour), { state: "unused" });
  await w.route([a]);
  await w.pass(1.9 * hour);
  t.strictSame([w.view(a).source, w.ca.orders.length], ["uploaded", 0]);
  await t.rejects(w.call("renew", a), { message: /was uploaded/ });
  await w.pass(hour);
  t.strictSame([w.view(a).source, w.ca.orders.length], ["uploaded", 1]);
  await w.pass(0.2 * hour);
  t.match(await w.call("list"), [
    { source: "uploaded", state: "expired", error: null },
    { source: "acme", state: "valid" },
  ]);
  t.match(w.records().get("certificates/uploads").value, /"expired":true/, "hosts see a change");
  await w.call("remove", "*.example.com");
  t.strictSame(await w.secretNames(), [".acme-account", `.certificate.${a}`]);
});

test("certificates are replaced after all secrets were deleted", async (t) => {
  const w = await start(t);
  await w.upload([b], day);
  await w.route([a, b, "db.internal"]);
  await w.pass(2 * second);
  const thumbprint = thumbprintIn(w.records());
  await w.deleteSecrets();
  await w.replaceLeader();
  await w.pass(3 * second);
  for (const name of [a, b, "db.internal"]) t.ok(await w.served(name), name);
  t.not(thumbprintIn(w.records()), thumbprint);
  t.match(
    (await w.call("list")).find(({ source }) => source === "uploaded"),
    { state: "failed", error: /upload/ },
  );
});

test("a write with an unknown outcome loses no certificate", async (t) => {
  for (let delayMs = 0; delayMs < 800; delayMs += 100) {
    const w = await start(t);
    await w.route([a]);
    await w.pass(delayMs);
    const { txn } = w.kv;
    let left = 2;
    w.kv.txn = (request, options) => {
      if (options?.signal && left-- > 0) w.kv.fail({ code: "kv.timeout", method: "txn", happens: true });
      return txn.call(w.kv, request, options);
    };
    await w.pass(3 * minute);
    t.ok(await w.served(a), `after ${delayMs} ms`);
    t.equal(w.ca.orders.filter(({ chain }) => chain).length, 1);
  }
});

test("a burst of names stays within the CA's limit for new orders", async (t) => {
  const w = await start(t);
  w.ca.latencyMs = () => 0;
  await w.route(Array.from({ length: 270 }, (_, index) => `n${index}.example.com`));
  await w.pass(10 * second);
  await w.replaceLeader();
  await w.pass(30 * second);
  t.equal(w.ca.orders.length, 251);
});

test("the reason is shown when nothing can be ordered", async (t) => {
  const w = await start(t);
  await w.set({ later: true });
  await w.route([a]);
  await w.pass(minute);
  t.match(await w.call("list"), [{ state: "failed", error: /settings are damaged/ }]);
  t.equal(w.ca.checks, 0);
  const plain = await start(t, { hasClusterKey: false });
  await plain.route([a]);
  await plain.pass(second);
  t.match(plain.view(a), { state: "failed", error: /agent init/ });
});

test("removing an unused certificate keeps the upload that took its place", async (t) => {
  const w = await start(t);
  await w.route([b]);
  await w.pass(2 * second);
  await w.upload([a, b], 90 * day);
  t.match(await w.call("remove", b), { source: "acme", state: "unused" });
  t.match(w.view(b), { source: "uploaded", state: "valid" });
});
