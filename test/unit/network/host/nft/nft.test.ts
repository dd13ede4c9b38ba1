/** nft with programs that answer as nft does. The real one: firewall.test.ts. */
import { test } from "tap";
import type { CommandResult } from "../../../../../src/host/command/commands.ts";
import { CommandError } from "../../../../../src/host/command/errors.ts";
import { Nft } from "../../../../../src/network/host/nft/nft.ts";

function nftThat(answer: Partial<CommandResult>): { nft: Nft; calls: unknown[] } {
  const calls: unknown[] = [];
  const run = async (...call: unknown[]): Promise<CommandResult> => {
    calls.push(call);
    return { status: 0, output: "", errors: "", ...answer };
  };
  return { nft: new Nft({ commands: { run } }), calls };
}

test("a transaction is one call", async (t) => {
  const { nft, calls } = nftThat({});
  await nft.apply("try", [{ add: { table: { family: "inet", name: "x" } } }]);
  const input = '{"nftables":[{"add":{"table":{"family":"inet","name":"x"}}}]}';
  t.same(calls, [["nft", ["-j", "-f", "-"], { input }]]);
});

test("a table that is not there", async (t) => {
  const { nft } = nftThat({ status: 1, errors: "Error: No such file or directory\nlist table inet x\n" });
  t.equal(await nft.listTable("inet", "x"), null);
});

test("chains on a hook, out of all", async (t) => {
  const chain = { family: "inet", table: "firewalld", name: "filter_FORWARD", hook: "forward", prio: 10 };
  const others = [{ metainfo: {} }, { chain: { ...chain, hook: "input" } }, { chain: { name: "KUBE-SVC" } }];
  for (const space of [undefined, 2]) {
    const { nft } = nftThat({ output: JSON.stringify({ nftables: [...others, { chain }] }, null, space) });
    t.same(await nft.listHook("forward"), [{ chain }]);
  }
});

test("a listing that is none", async (t) => {
  await t.rejects(nftThat({ output: "" }).nft.listTable("inet", "x"), { code: "nft.malformed" });
});

test("refusals name what was tried and why", async (t) => {
  const { nft } = nftThat({
    status: 1,
    errors: "internal:0:0-0: Error: Could not process rule: Operation not supported\n\n",
  });
  await t.rejects(nft.apply("open port 80", []), {
    code: "nft.refused",
    message: "open port 80: Could not process rule: Operation not supported",
  });
  await t.rejects(nft.listTable("inet", "x"), { code: "nft.refused" });
});

test("a host without nft", async (t) => {
  const run = async (): Promise<never> => {
    throw new CommandError("the program nft is not installed", { code: "command.missing", program: "nft" });
  };
  await t.rejects(new Nft({ commands: { run } }).apply("open port 80", []), {
    code: "nft.unavailable",
    message: "nft is not installed; install the nftables package",
  });
});

test("extensions that neither nft nor the kernel names are an error", async (t) => {
  const output = JSON.stringify({ nftables: [{ rule: { handle: 4, expr: [{ xt: null }] } }] });
  await t.rejects(nftThat({ output }).nft.listChain("ip", "filter", "FORWARD"), /extensions of rule 4/);
});
