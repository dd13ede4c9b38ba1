import { test } from "tap";
import { FullDiskWrites } from "../../../../../src/store/server/kv/full-disk.ts";
import { KvError } from "../../../../../src/store/state/errors.ts";
import { TxnResponse } from "../../../../../src/store/state/wire/messages.ts";

for (const [name, code, fitsQuota] of [
  ["the quota is reached", "kv.no-space", false],
  ["the first attempt may have been applied", "kv.timeout", true],
] as const)
  test(`a command does not pass the alarm if ${name}`, async (t) => {
    const writes = new FullDiskWrites({
      txn: () => Promise.reject(new KvError(code)),
      txnDespiteAlarm: async () => TxnResponse.create({}),
      fitsQuota: () => fitsQuota,
    });
    const request = { success: [{ request_put: { key: Buffer.from("a") } }] };
    await t.rejects(writes.txn(request, { onFullDisk: "command" }), { code });
  });
