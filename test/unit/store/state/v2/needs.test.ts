/** What a v2 request needs, as pairs of kind and interval; test/unit/store/server/kv/v2-member.test.ts asks a running server. */
import { test } from "tap";
import {
  type Need,
  needOfNode,
  needsOfChange,
  needsOfWatch,
} from "../../../../../src/store/state/v2/needs.ts";
import { aChange } from "../../../../support/v2-world.ts";

const directories = { isDirectory: (name: string): boolean => name === "/d" };

function tell(needs: readonly Need[]): string {
  const texts = needs.map(({ kind, interval: { low, high } }) => {
    return high === `${low}\0` ? `${kind} ${low}` : `${kind} ${low}*`;
  });
  return texts.join(", ");
}

test("what changes need", async (t) => {
  const table: [change: Partial<typeof aChange>, needs: string][] = [
    [{ path: "/a" }, "write /a"],
    [{ path: "/a", ttlSeconds: 5 }, "write /a"],
    [{ path: "/a", ttlSeconds: 5, refresh: true }, "write /a, read /a"],
    [{ path: "/a", isDirectory: true }, "write /a"],
    [{ path: "/a", isDirectory: true, ttlSeconds: 5 }, "write /a, write /a/*"],
    [{ path: "/a", operation: "create" }, "write /a, read /a"],
    [{ path: "/a", operation: "compare-and-swap" }, "write /a, read /a"],
    [{ path: "/a", operation: "compare-and-delete" }, "write /a, read /a"],
    [{ path: "/a", operation: "update", ttlSeconds: 5 }, "write /a, read /a"],
    [{ path: "/d", operation: "update", ttlSeconds: 5 }, "write /d, read /d, write /d/*"],
    [{ path: "/d", operation: "delete" }, "write /d"],
    [{ path: "/d", operation: "delete", recursive: true }, "write /d, write /d/*"],
    [{ path: "/a", operation: "create-in-order" }, "write /a/*"],
    [{ path: "/", operation: "create-in-order" }, "write /*"],
    [{ path: "/", operation: "delete", recursive: true }, ""],
  ];
  for (const [change, needs] of table)
    t.equal(tell(needsOfChange(aChange({ ...change }), directories)), needs);
});

test("what reading needs", async (t) => {
  t.equal(tell([needOfNode("/a", directories)]), "read /a");
  t.equal(tell([needOfNode("/d", directories)]), "read /d/*");
  const request = { path: "/a", recursive: false, stream: false, waitIndex: 0 };
  t.equal(tell(needsOfWatch(request)), "read /a");
  t.equal(tell(needsOfWatch({ ...request, recursive: true })), "read /a, read /a/*");
  t.equal(tell(needsOfWatch({ ...request, path: "/", recursive: true })), "read /*");
});
