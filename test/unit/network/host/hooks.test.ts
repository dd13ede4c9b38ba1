import { test } from "tap";
import { silent } from "../../../../src/base/ports.ts";
import type { Commands } from "../../../../src/host/command/commands.ts";
import type { Hook } from "../../../../src/network/core/kernel-state.ts";
import { Hooks } from "../../../../src/network/host/hooks.ts";

test("a stop waits for one command, and for those that nobody would make up for", async (t) => {
  const ran: string[] = [];
  const first = Promise.withResolvers<void>();
  const commands = {
    async run(_: string, [, command = ""]: readonly string[]) {
      ran.push(command);
      await first.promise;
      return { status: 0, output: "", errors: "" };
    },
  } as unknown as Commands;
  const hooks = new Hooks({ commands, logger: silent });
  const hook = (at: number): Hook => ({
    device: null,
    subnet: `10.5.${at}.0/24`,
    whenSet: `add ${at}`,
    whenDeleted: `remove ${at}`,
    environment: {},
    input: "",
  });
  hooks.set(hook(1));
  await Promise.resolve();
  for (let at = 2; at < 100; at++) hooks.set(hook(at));
  hooks.delete(hook(1));
  const closed = hooks.close();
  first.resolve();
  await closed;
  t.same(ran, ["add 1", "remove 1"]);
});
