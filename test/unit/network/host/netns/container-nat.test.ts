/** The firewall's table for containers against the records on disk, with an nft that only remembers. */
import { test } from "tap";
import { ContainerNat } from "../../../../../src/network/host/netns/container-nat.ts";
import type { NftCommand } from "../../../../../src/network/host/nft/nft.ts";

test("ports of containers that are gone are closed by the agent that comes next", async (t) => {
  const applied: Array<readonly NftCommand[]> = [];
  let table: object[] | null = [{ rule: {} }];
  const nft = {
    async apply(_operation: string, transaction: readonly NftCommand[]) {
      applied.push(transaction);
      table = null;
    },
    listTable: async () => table as [],
  };
  const nat = new ContainerNat(t.testdir(), { nft });
  t.equal(await nat.restore(), true);
  t.match(applied, [[{ add: { table: {} } }, { delete: { table: {} } }]]);
  t.equal(await nat.restore(), false, "and that is all");
  const none = { ...nft, listTable: () => Promise.reject(new Error("no nft here")) };
  t.equal(await new ContainerNat("/run/argosy-nothing-published", { nft: none }).restore(), false);
});
