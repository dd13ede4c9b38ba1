/** JSON as Go's encoding/json reads it. */
import { test } from "tap";
import { fieldOf, parseJson } from "../../../../src/network/core/json.ts";

test("the last spelling of a key wins, and null changes nothing", async (t) => {
  t.equal(fieldOf({ Network: "a", network: "b" }, "Network"), "b");
  t.equal(fieldOf({ network: "b", Network: "a" }, "Network"), "a");
  t.equal(fieldOf({ Network: "a", network: null }, "Network"), "a");
  t.equal(fieldOf({ NETWORK: null }, "Network"), undefined);
});

test("an encoding that Go rejects is named", async (t) => {
  t.match(parseJson("\ufeff{}"), { problem: /byte order mark/ });
  t.match(parseJson(Buffer.from("\ufeff{}", "utf16le").toString()), { problem: /UTF-16/ });
});
