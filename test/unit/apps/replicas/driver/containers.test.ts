/** The decisions that make a container behave as under Docker. test/lab/docker.test.ts runs them on real hosts. */
import { test } from "tap";
import { exitCause, explained } from "../../../../../src/apps/replicas/driver/core/causes.ts";
import { hostsFile } from "../../../../../src/apps/replicas/driver/core/hosts-file.ts";
import { imageCheckOf } from "../../../../../src/apps/replicas/driver/core/image-check.ts";
import { missingFeatures, versionIn } from "../../../../../src/apps/replicas/driver/core/requirements.ts";
import { readServiceFiles } from "../../../../../src/apps/spec/formats/read.ts";
import { settings } from "./sample.ts";

test("the keys of a Compose file", async (t) => {
  const text = `services:
  new:
    image: box
    init: true
    healthcheck: { interval: 2s }
    volumes: ["/a:/a:ro,z", { type: bind, source: /b, target: /b, bind: { selinux: Z } }]
  old:
    image: box
    healthcheck: { test: [NONE] }
    x-argosy: { Mode: job, Schedule: daily, Deadline: 5m }
`;
  const { specs } = await readServiceFiles([`${t.testdir({ "c.yaml": text })}/c.yaml`], { environment: {} });
  t.match(specs, [
    {
      container: { init: true },
      health: null,
      imageHealth: { intervalMs: 2000 },
      volumes: [{ relabel: "shared" }, { relabel: "private" }],
    },
    { imageHealth: { disabled: true }, rollout: { limitsRuns: true } },
  ]);
});

test("an image's HEALTHCHECK", async (t) => {
  const declared = { Test: ["CMD", "ready"], Interval: 2e9, Retries: 1e6 };
  const checkOf = (changes: object, given: unknown = declared) =>
    imageCheckOf(given, { ...settings, runtime: 2, ...changes });
  const check = {
    probe: { type: "exec", command: ["ready"] },
    intervalMs: 2000,
    timeoutMs: 30_000,
    retries: 100,
    startPeriodMs: 60_000,
  };
  t.strictSame(checkOf({}), check);
  t.strictSame(checkOf({ imageHealth: { startPeriodMs: 0 } }), { ...check, startPeriodMs: 0 });
  for (const changes of [
    { runtime: undefined },
    { mode: "job" },
    { health: check },
    { imageHealth: { disabled: true } },
  ])
    t.equal(checkOf(changes), null);
  for (const given of [null, "x", {}, { Test: ["NONE"] }, { Test: ["CMD"] }, { Test: "CMD x" }])
    t.equal(checkOf({}, given), null);
});

test("the host's /etc/hosts hides neither a service nor the container", async (t) => {
  const hostText = "127.0.1.1 h1\r\n10.0.0.5 DB db.lan # old\r\n10.0.0.6 own\n#10.0.0.7 off\n";
  const text = hostsFile({
    hostName: "own",
    addresses: ["10.1.0.2"],
    hostText,
    isService: (name) => name === "db",
  });
  t.same(text.split("\n").slice(6), ["10.1.0.2\town", "10.0.0.5\tdb.lan", ""]);
});

test("what a host lacks", async (t) => {
  const ubuntu2204 = {
    ...{ podman: versionIn("podman version 3.4.4"), systemd: versionIn("systemd 249 (249.11-0ubuntu3)") },
    ...{ nft: versionIn("nftables v1.0.2"), hasNft: true, hasInit: true, controllers: ["cpu", "memory"] },
  };
  for (const [changes, features] of [
    [{}, ""],
    [{ podman: "10.0" }, ""],
    [{ podman: "3.0.1" }, "podman"],
    [{ stacksProfiles: true }, "no-new-privileges"],
    [{ systemd: "239" }, "isolation"],
    [{ nft: "0.9.3" }, "ports,networks"],
    [{ nft: null, hasNft: false }, "ports,networks"],
    [{ hasInit: false, controllers: ["cpu"] }, "init,memory-limit"],
    [{ fullDirectory: "/run", fullStorage: "/var/lib/containers" }, "disk,podman"],
  ])
    t.equal(
      missingFeatures({ ...ubuntu2204, ...changes })
        .map(({ feature }) => feature)
        .join(),
      features,
    );
});

test("errors are explained without being quoted", async (t) => {
  for (const [output, text] of [
    ["write /PRIVATE: no space left on device", "failed (the disk is full)"],
    ["reading manifest PRIVATE: manifest unknown", "failed (the registry does not have it)"],
    [
      "failed to set up the overlay network: no free addresses in 10.1.0.0/24",
      "failed (the host's subnet has no free address)",
    ],
    ["PRIVATE", "failed"],
  ])
    t.equal(explained("failed", output), text);
});

test("a HEALTHCHECK in shell form runs in the image's SHELL", async (t) => {
  const commandOf = (form: string, shell: unknown) =>
    imageCheckOf({ Test: [form, "ready"] }, { ...settings, runtime: 2 }, shell).probe.command;
  t.same(commandOf("CMD-SHELL", ["/bin/bash", "-ec"]), ["/bin/bash", "-ec", "ready"]);
  t.same(commandOf("CMD", ["/bin/bash", "-ec"]), ["ready"]);
  for (const shell of [undefined, [], "bash"])
    t.same(commandOf("CMD-SHELL", shell), ["/bin/sh", "-c", "ready"]);
});

test("podman's exit statuses point to the log, and a program's own 125 is not podman's", async (t) => {
  const workload = { unit: "web@1.service", isContainer: true, memoryBytes: null };
  for (const exitStatus of [125, 126, 127])
    t.match(exitCause({ exitStatus }, workload).problem, /\); see agent logs web@1$/);
  t.ok(exitCause({ exitStatus: 125, wasCreated: false }, workload).cannotStart);
  t.strictSame(exitCause({ exitStatus: 125, wasCreated: true }, workload), {
    problem: "exited with status 125; see agent logs web@1",
  });
});

test("extra hosts replace other entries of their names", async (t) => {
  const text = hostsFile({
    hostName: "box.corp",
    ownNames: ["web", "nas"],
    extraHosts: ["nas=192.0.2.9", "host.docker.internal=host-gateway"],
    addresses: ["10.0.0.2"],
    gateway: "10.0.0.1",
    hostText: "192.0.2.1 nas web printer",
    isService: () => false,
  });
  t.same(text.split("\n").slice(6, -1), [
    "192.0.2.9\tnas",
    "10.0.0.1\thost.docker.internal",
    "10.0.0.2\tbox.corp box web",
    "192.0.2.1\tprinter",
    "10.0.0.1\thost.containers.internal",
  ]);
});
