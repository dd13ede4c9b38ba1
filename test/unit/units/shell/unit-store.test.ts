import { test } from "tap";
import { UnitStore } from "../../../../src/units/shell/unit-store.ts";
import { MemoryKv } from "../../../support/memory-kv.ts";

test("loading a loaded unit writes nothing, but stopping it is a new order", async (t) => {
  const store = new UnitStore({ kv: new MemoryKv() });
  const options = [{ section: "Service", name: "ExecStart", value: "/bin/true" }];
  const { revision } = await store.put("a.service", options, "loaded");
  t.equal((await store.put("a.service", [], "loaded")).revision, revision);
  t.equal((await store.put("a.service", [], "loaded", { stop: true })).revision, revision + 1);
});
