import { test } from "tap";
import { withRepeatsJoined } from "../../../src/cli/repeats.ts";

test("flags that may be given several times become one", async (t) => {
  const rows: Array<[string, string[]]> = [
    ["run --iface eth0 --name h1 --iface=eth1", ["run", "--iface=eth0 eth1", "--name", "h1"]],
    ["run --network auto --network blue=/blue", ["run", "--network=auto blue=/blue"]],
    ["run --iface eth0 -- --iface eth1", ["run", "--iface=eth0", "--", "--iface", "eth1"]],
    ["run --name a --name b", ["run", "--name", "a", "--name", "b"]],
    ["run --iface", ["run", "--iface"]],
    ["run --iface --name a", ["run", "--iface", "--name", "a"]],
  ];
  for (const [line, expected] of rows) t.same(await withRepeatsJoined(line.split(" ")), expected, line);
});
