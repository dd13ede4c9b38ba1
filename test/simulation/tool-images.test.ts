/** The record of HAProxy's image, with seeded restarts, store faults, registry outages and a tag that moves. */
import { test } from "tap";
import { knownImages, requestedImage } from "../../src/apps/replicas/images/core/records.ts";
import { toolImage, toolVersion } from "../../src/apps/replicas/images/core/tools.ts";
import { ImageRecords } from "../../src/apps/replicas/images/shell/image-records.ts";
import { pinTool, refreshTool } from "../../src/apps/replicas/images/shell/tool-pins.ts";
import { AgentError } from "../../src/base/errors.ts";
import { silent } from "../../src/base/ports.ts";
import { systemClock as clock } from "../../src/host/clock.ts";
import { RegistryView } from "../../src/units/shell/registry-view.ts";
import { MemoryKv } from "../support/memory-kv.ts";
import { seededRandom } from "../support/random.ts";
import { repetitions } from "../support/repetitions.ts";

test("every server hands out and keeps the image that was last acknowledged", async (t) => {
  for (let seed = 1; seed <= repetitions(40); seed++) {
    const [random, kv] = [seededRandom(seed), new MemoryKv()];
    const start = () => {
      const view = new RegistryView({ kv, clock, logger: silent });
      return { view, records: new ImageRecords({ kv, view, clock }) };
    };
    const hosts = [start(), start(), start()];
    const problems = [];
    let acknowledged = 0;
    for (let step = 0; step < 40; step++) {
      const digest = `sha256:${random.pick(["a", "b", "c"]).repeat(64)}`;
      const found = random.chance(0.2)
        ? { type: "hosts" }
        : { type: "found", pin: { digest, architectures: [] } };
      const name = random.chance(0.2) ? "private" : "haproxy";
      if (random.chance(0.2)) kv.fail({ code: "kv.timeout", method: "txn", happens: random.chance(0.5) });
      const revision = await pinTool(
        { tool: "haproxy", name },
        {
          ...random.pick(hosts),
          resolver: { lookUp: async () => found },
          chosenImages: () => ["haproxy"],
        },
      ).catch((error) => (error instanceof AgentError ? null : Promise.reject(error)));
      if (revision === null) continue;
      acknowledged++;
      // A host that starts after this write lists the registry at a revision that the others never see.
      await kv.put({ key: Buffer.from("other"), value: Buffer.from("") });
      hosts.shift().view.close();
      hosts.push(start());
      await hosts[2].view.reached(revision);
      for (const { records } of hosts) {
        await records.reached(hosts[2].view.registry.changeRevision);
        const image = requestedImage("worker", { service: "haproxy", version: toolVersion }, records.catalog);
        const seen = `${image?.name} ${image?.pin.digest} ${[...knownImages(records.catalog).keys()]}`;
        if (seen !== `haproxy ${digest} ${digest}`) problems.push(`step ${step}: ${seen}`);
      }
    }
    for (const { view } of hosts) view.close();
    t.same([problems, acknowledged > 0], [[], true], `seed ${seed}`);
  }
});

test("only a refresh moves a refreshed image", async (t) => {
  const kv = new MemoryKv();
  const view = new RegistryView({ kv, clock, logger: silent });
  t.teardown(() => view.close());
  const records = new ImageRecords({ kv, view, clock });
  const finding = (letter: string, source = "pushed", type = "found") => ({
    records,
    resolver: {
      lookUp: async () => ({
        type,
        pin: { digest: `sha256:${letter.repeat(64)}`, architectures: [], source },
      }),
    },
    chosenImages: () => ["haproxy"],
  });
  await refreshTool("haproxy", 100, finding("a"));
  t.match(await refreshTool("haproxy", 50, finding("b")), [{ refreshedAt: 101 }], "with a slower clock");
  await pinTool({ tool: "haproxy", name: "haproxy" }, finding("c"));
  await t.rejects(
    refreshTool("haproxy", 200, finding("d", "registry")),
    /agent image push/,
    "a pushed image stays",
  );
  await t.rejects(refreshTool("haproxy", 200, finding("e", "pushed", "known")), "the registry is down");
  t.match(toolImage(records.registry, "haproxy"), { refreshedAt: 101, pin: { digest: /bbb/ } });
});
