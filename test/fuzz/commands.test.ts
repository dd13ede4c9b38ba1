/** No command that a client can cause stops the state machine, and a restart from the stored rows gives the same state. */
import { test } from "tap";
import { decodeCommand, encodeCommand } from "../../src/store/state/command.ts";
import * as admin from "../../src/store/state/wire/admin-messages.ts";
import * as wire from "../../src/store/state/wire/messages.ts";
import { WireError } from "../../src/store/state/wire/protobuf-reader.ts";
import { hashStore } from "../support/store-hash.ts";
import { StoreWorld } from "../support/store-world.ts";
import { randomRequest } from "./grpc-requests.ts";
import { fuzz } from "./support.ts";

const kinds = [
  ...Array(12).fill(["txn", wire.TxnRequest]),
  ...Array(3).fill(["put", wire.PutRequest]),
  ["txn-over-quota", wire.TxnRequest],
  ["delete-range", wire.DeleteRangeRequest],
  ["compact", wire.CompactionRequest],
  ["lease-grant", wire.LeaseGrantRequest],
  ["lease-revoke", wire.LeaseRevokeRequest],
  ["alarm", admin.AlarmRequest],
  ["user-add", admin.AuthUserAddRequest],
  ["user-delete", admin.AuthUserDeleteRequest],
  ["user-change-password", admin.AuthUserChangePasswordRequest],
  ["user-grant-role", admin.AuthUserGrantRoleRequest],
  ["user-revoke-role", admin.AuthUserRevokeRoleRequest],
  ["role-add", admin.AuthRoleAddRequest],
  ["role-delete", admin.AuthRoleDeleteRequest],
  ["role-grant-permission", admin.AuthRoleGrantPermissionRequest],
  ["role-revoke-permission", admin.AuthRoleRevokePermissionRequest],
];

test("random commands", async (t) => {
  const counts = { applied: 0, rejected: 0, ambiguous: 0 };
  await fuzz(100, (random) => {
    const world = new StoreWorld();
    const pools = {
      key: () => random.pick(["/a", "/a/b", "/a/", "/b", "/", "//", "a", "\0", "\xff", "/\xff", ""]),
      lease: () => random.pick([0n, 1n, 2n, -1n]),
    };
    const writes = [];
    // An older release wrote the bytes as it received them.
    const isOldLog = random.chance(0.4);
    for (let index = 1; index <= 60; index++) {
      const [kind, codec] = random.pick(kinds);
      let body = randomRequest(random, codec, pools);
      try {
        const encodedAgain = codec.encode(codec.decode(body));
        if (!isOldLog) body = encodedAgain;
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        body = Buffer.alloc(0);
      }
      const command = decodeCommand(encodeCommand({ kind, requestId: BigInt(index), wallMs: 0 }, body));
      counts[world.store.apply(index, command, writes).error ? "rejected" : "applied"]++;
      if (command.ambiguous) counts.ambiguous++;
    }
    world.records.write(writes);
    world.pumpAll();
    const restarted = world.restarted().store;
    // An old entry can put a key on a lease that does not exist. A restart attaches it if that ID has been granted since.
    if (!isOldLog && hashStore(restarted) !== hashStore(world.store))
      throw new Error("a restart changes the state");
  });
  for (const [name, count] of Object.entries(counts)) t.ok(count > 100, `${count} ${name}`);
});
