/** What stands between a proxy's clients and its servers is a KvClient like any other, through our client port too. */
import { test } from "tap";
import { silent } from "../../src/base/ports.ts";
import { NamespacedKv } from "../../src/store/client/proxy/namespaced-kv.ts";
import { SharedKv } from "../../src/store/client/proxy/shared-kv.ts";
import type { Caller } from "../../src/store/state/kv.ts";
import { kvClientSuite } from "../conformance/kv-client.ts";
import { systemClock } from "./clock.ts";
import { startMemoryFront } from "./memory-front.ts";

const front = await startMemoryFront();

function connect(): SharedKv {
  const options = { endpoints: [front.endpoint], requestTimeoutMs: 30_000 };
  return new SharedKv(options, { clock: systemClock, logger: silent });
}

kvClientSuite("SharedKv", async () => {
  const kv = connect();
  return { kv, close: async () => kv.close() };
});

kvClientSuite("NamespacedKv", async () => {
  const kv = connect();
  return { kv: new NamespacedKv({ prefix: "space/" }, { kv }), close: async () => kv.close() };
});

test("the proxy's own watch is not shared with a client that has no token", async (t) => {
  const kv = connect();
  t.teardown(() => kv.close());
  const watch = (caller?: Caller): Promise<void> =>
    new Promise((created) => {
      const deliver = (): boolean => {
        created();
        return true;
      };
      kv.openWatch({ deliver, closed() {} }, caller ? { caller } : {}).create({ key: Buffer.from("a") });
    });
  const client = { user: null, authRevision: 0, isRelayed: true };
  await watch();
  await watch(client);
  await watch(client);
  t.equal(kv.storeWatchers, 2, "clients among themselves share theirs");
});

test("the front stops", () => front.stop());
