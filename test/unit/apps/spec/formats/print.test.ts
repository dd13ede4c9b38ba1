/** A printed spec is a file that reads as the same spec. */
import { test } from "tap";
import { printSpec } from "../../../../../src/apps/spec/formats/print.ts";
import { compose, quadlet, read } from "./files.ts";

const composeServices = [
  `command: [sh, -c, 'echo "$$HOME": #1'], entrypoint: [], user: "1000", ports: ["80:8080", "127.0.0.1:53:53/udp"], restart: "no"`,
  `environment: {A: "yes", B: "x: y\\nz", C: ""}, volumes: ["v:/data:ro", "/srv:/srv:z"], stop_grace_period: 1m30s`,
  "cap_add: [NET_RAW], privileged: true, shm_size: 1g, ulimits: {nofile: {soft: 1, hard: 2}}, pid: host, tmpfs: [/tmp], labels: {a: b c}",
  "healthcheck: {test: curl -f localhost, interval: 10s}, mem_limit: 256m, cpus: 0.5, extra_hosts: ['nas:10.0.0.9']",
  "healthcheck: {disable: true}, deploy: {mode: global, placement: {constraints: [node.role == manager, node.labels.disk != hdd]}}",
  "deploy: {replicas: 3, endpoint_mode: dnsrr, update_config: {order: stop-first, monitor: 2s}, resources: {reservations: {cpus: 1, memory: 1g}}}",
  `x-argosy: {Health: http 80 /up, Memory: 64M, Backup: off, Rebalance: no, TrafficCheck: false, Route: ['x.test/api:80 strip-prefix timeout=5s header="X-A: b c"']}`,
  "x-argosy: {Mode: job, Schedule: '*-*-* 03:00', Retries: 2}",
];

const quadlets = [
  `Exec=sh -c "echo 'a b'"\nEnvironment="A=b c" D=\nPublishPort=80:8080\nVolume=v:/data\nReadOnly=true\nTimezone=Europe/Oslo\nUlimit=nofile=1:2`,
  "PodmanArgs=--privileged --pid=host --cpus=2\nMemory=1g\nHealthCmd=true\n[Service]\nRestart=on-failure\n[X-Fleet]\nMachineMetadata=a=b",
  "[X-Deploy]\nReplicas=all\nHealth=tcp 80\nDeadline=1m\nSecret=a:b\nPublish=53:53/udp local\nRoute=www.x.test redirect=https://x.test temporary",
];

test("Compose", async (t) => {
  for (const keys of composeServices) {
    const [spec] = (await read(t, compose(keys))).specs;
    const text = `services:\n${printSpec(spec, "compose")
      .map((line) => `  ${line}\n`)
      .join("")}volumes: {v: }`;
    t.same((await read(t, { "c.yaml": text })).specs, [spec], keys);
  }
});

test("Quadlet", async (t) => {
  for (const lines of quadlets) {
    const [spec] = (await read(t, quadlet(lines))).specs;
    t.same((await read(t, { "a.container": printSpec(spec, "unit").join("\n") })).specs, [spec], lines);
  }
});

test("defaults are left out, and a later release's setting is not", async (t) => {
  const [spec] = (await read(t, compose("ports: ['80:80']"))).specs;
  const later = { ...spec, container: { ...spec.container, gpus: 2 } };
  t.same(printSpec(later, "compose"), [
    "a:",
    "  image: docker.io/library/app",
    "  ports:",
    '    - "80:80"',
    "  # gpus: 2",
  ]);
});

test("the volumes of a stored spec", async (t) => {
  const [spec] = (await read(t, quadlet("Volume=v:/v:U,sharing=shared\nVolume=/srv:/srv"))).specs;
  const volumes = spec.volumes.map((mount) => ({ ...mount, owner: "old" }));
  const { specs } = await read(t, { "a.container": printSpec({ ...spec, volumes }, "unit").join("\n") });
  t.same(specs[0].volumes, [volumes[0], spec.volumes[1]], "a host path has no from=");
});
