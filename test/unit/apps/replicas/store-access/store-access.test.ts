import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import { delaysRevocation, nextStep } from "../../../../../src/apps/replicas/store-access/core/lifetime.ts";
import { CredentialFiles } from "../../../../../src/apps/replicas/store-access/host/credential-files.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { TrustError } from "../../../../../src/cluster/trust/core/errors.ts";
import { costOfPuts } from "../../../../../src/cluster/trust/core/service-access.ts";
import {
  issue,
  newAuthority,
  newClusterKey,
  newKeyPair,
  pinOf,
} from "../../../../../src/cluster/trust/host/ca.ts";
import { HostLink } from "../../../../../src/cluster/trust/shell/host-link.ts";
import { HandClock } from "../../../../support/hand-clock.ts";

test("the lifetime of access and keys", async (t) => {
  const service = { name: "db", created: 5, volumes: ["a", "b"] };
  const removed = { created: 0, needsAccess: false };
  for (const [name, change, expected] of [
    ["unchanged", {}, ""],
    ["a new volume", { volumes: ["a", "b", "c"] }, "update"],
    ["all volumes replaced while it exists", { volumes: ["c"] }, "update"],
    ["the setting removed", { needsAccess: false, volumes: [] }, "revoke"],
    ["removed, with a volume left", { ...removed, volumes: ["b"] }, "revoke"],
    ["removed with its volumes", { ...removed, volumes: [] }, "revoke delete"],
    ["deployed again on a kept volume", { created: 9, volumes: ["a", "c"] }, "revoke grant"],
    ["deployed again on new volumes", { created: 9, volumes: ["c"] }, "revoke delete grant"],
    ["deployed again without the setting", { created: 9, needsAccess: false }, "revoke update"],
  ]) {
    const facts = { ...service, needsAccess: true, ...change };
    const steps = [];
    let step = nextStep({ ...service, id: "old" }, facts, "new");
    while (step && steps.push(step.type) < 9)
      step = nextStep(step.type === "delete" ? undefined : step.record, facts, "new");
    t.equal(steps.join(" "), expected, name);
  }
});

test("stopping replicas delay a revocation, but not a new service", async (t) => {
  const catalog = { hasStopping: () => true };
  t.ok(delaysRevocation({ needsAccess: false }, 0, catalog));
  t.notOk(delaysRevocation({ needsAccess: false }, 120_000, catalog));
  t.notOk(delaysRevocation({ needsAccess: true }, 0, catalog));
});

test("the size of a service's keys", async (t) => {
  const pair = (key, bytes = 0) => ({ key: Buffer.from(`${key}`), value: Buffer.alloc(bytes) });
  const many = Array.from({ length: 1001 }, (_, key) => pair(key));
  t.ok(costOfPuts(many.slice(2), [pair("a")]).fits);
  t.notOk(costOfPuts(many.slice(1), [pair("a")]).fits);
  t.ok(costOfPuts(many, [pair(1, 9)]).fits, "an existing key can be written above the limit");
  t.notOk(costOfPuts([pair("a", 1e6)], [pair("a"), pair("b", 1e6)]).fits);
  t.equal(costOfPuts([pair("a", 99)], [{ ...pair("a"), ignore_value: true }]).bytes, 100);
});

test("a host reports the previous CA until its replicas are renewed", async (t) => {
  const runDirectory = mkdtempSync(join(tmpdir(), "argosy-store-"));
  t.teardown(() => rmSync(runDirectory, { recursive: true }));
  const read = (name) => readFileSync(join(runDirectory, "db@1.service/store", name), "utf8");
  const clock = new HandClock();
  const pass = async (ms) => {
    for (let passed = 0; passed < ms; passed += 250) await clock.advance(250);
  };
  const key = newClusterKey();
  const [current, previous] = [1, 2].map(() => newAuthority(key, clock.wallMs()));
  const order = { identity: { kind: "worker", name: "w", id: "1" }, ...newKeyPair() };
  const own = new X509Certificate(issue(current, key, order, clock.wallMs()));
  const leader = {
    authorities: [current.certificate, previous.certificate],
    servers: ["https://a:2379"],
    joined: true,
  };
  let [failure, reported, issued] = [null, "", 0];
  const fetch = async () => {
    if (failure) throw new TrustError(failure, "no");
    return { ...leader, certificate: `${++issued}`, prefix: "/p/" };
  };
  const common = { clock, logger: silent };
  const files = new CredentialFiles(
    { runDirectory },
    { ...common, fetch, signal: new AbortController().signal },
  );
  await files.prepare("db@1.service", null);
  const privateKey = read("client.key");
  failure = "trust.unavailable";
  await t.resolves(files.prepare("db@1.service", null), "a restart needs no leader");

  const link = new HostLink(
    { role: "worker", servers: leader.servers },
    {
      ...common,
      files: { certificate: () => own, authorities: () => leader.authorities, writeSettings() {} },
      async checkIn({ issuer }) {
        reported = issuer;
        return leader;
      },
    },
  );
  link.onRenewal((state) => files.renewFor(state));
  link.start();
  await pass(10_000);
  t.equal(reported, pinOf(previous.certificate));
  failure = null;
  await pass(20_000);
  t.equal(reported, pinOf(current.certificate));
  t.strictSame([read("client.crt"), read("client.key")], ["2", privateKey]);
  leader.servers = ["https://b:2379"];
  await pass(5000);
  t.equal(read("endpoints"), "https://b:2379\n");
  [failure, leader.servers] = ["trust.not-found", ["https://c:2379"]];
  await pass(5000);
  t.equal(reported, pinOf(current.certificate), "a replica that was taken away does not count");
});
