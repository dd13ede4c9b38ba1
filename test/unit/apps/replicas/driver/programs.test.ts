import { setImmediate } from "node:timers/promises";
import { test } from "tap";
import { podman } from "../../../../../src/apps/replicas/driver/host/programs.ts";

test("podman inspects only a few images at once, also after failures, and a stop does not wait", async (t) => {
  const started = [];
  let running = 0;
  let most = 0;
  const commands = {
    async run(_program, args) {
      started.push(args[0]);
      if (args[0] === "rm") return;
      most = Math.max(most, ++running);
      await setImmediate();
      running--;
      throw new Error("timed out");
    },
  };
  const inspections = Array.from({ length: 40 }, () => podman(commands, ["image", "inspect", "a"], 1000));
  await Promise.allSettled([...inspections, podman(commands, ["rm", "a"], 1000)]);
  t.same([most, started.length, started.indexOf("rm")], [3, 41, 3]);
});
