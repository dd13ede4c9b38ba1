/** A Compose file gets Compose's defaults, or a note. */
import { test } from "tap";
import { compose, quadlet, read } from "./files.ts";

test("the timing of a health check", async (t) => {
  const cases = [
    [compose("healthcheck: {test: a}"), 30_000, 30_000],
    [compose("healthcheck: {test: a, interval: 2s, timeout: 0s}"), 2000, 30_000],
    [compose("healthcheck: {test: a}, x-argosy: {HealthTimeout: 3s}"), 30_000, 3000],
    [compose("x-argosy: {Health: exec a}"), 5000, 3000],
    [quadlet("HealthCmd=a"), 5000, 3000],
  ] as const;
  for (const [files, intervalMs, timeoutMs] of cases)
    t.has((await read(t, files)).specs[0].health, { intervalMs, timeoutMs, retries: 3 });
});

test("notes", async (t) => {
  const db = "healthcheck: {test: a}, volumes: [v:/v], restart: always";
  const declared = (keys: string) => compose("scale: 2, volumes: [v:/v]", `volumes: {v: {${keys}}}`);
  const cases = [
    [declared(""), /^note: .*replicas of a do not share v/],
    [
      compose([db, "depends_on: {a: {condition: service_started}}"]),
      /^note: .*b waits for the health check of a/,
    ],
    [compose("", "volumes: {v: {name: n}, w: {name: n}}"), /^note: .*volumes v and w are separate/],
    [declared("x-argosy: {Sharing: per-replica}"), /^$/],
    [declared("driver_opts: {type: nfs, o: addr=nas, device: ':/v'}"), /^$/],
    [declared("driver_opts: {type: tmpfs}"), /^$/],
    [compose("scale: 2, volumes: [v:/v], x-argosy: {Primary: tcp 1}"), /^$/],
    [compose(["scale: 2, volumes: [v:/v]", "volumes: [v:/v]"]), /^$/],
    [compose([db, "depends_on: [a]", "depends_on: {a: {condition: service_healthy}}"]), /^$/],
  ] as const;
  for (const [files, expected] of cases) t.match((await read(t, files)).said, expected);
});
