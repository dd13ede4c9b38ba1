import { test } from "tap";
import { freeRange } from "../../../../../src/cli/setup/procedures/core/overlay-range.ts";
import { serviceUnit } from "../../../../../src/cli/setup/procedures/core/service-unit.ts";
import { isRenewalDue } from "../../../../../src/cluster/trust/core/identity.ts";
import { checkedApplicationPrefix } from "../../../../../src/cluster/trust/core/roles.ts";
import { formatPrefix, parsePrefix } from "../../../../../src/network/core/ipv4.ts";

test("the overlay's range avoids the host's routes", async (t) => {
  const range = (...routes) => {
    const found = freeRange(routes.map(parsePrefix));
    return found && formatPrefix(found);
  };
  t.equal(range("0.0.0.0/0", "0.0.0.0/1", "10.0.0.0/24"), "10.200.0.0/16");
  t.equal(range("10.200.7.9/32"), "10.201.0.0/16");
  t.equal(range("10.0.0.0/8"), "172.31.0.0/16");
  t.equal(range("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"), undefined);
});

test("an application's prefix cannot reach the cluster's keys", async (t) => {
  for (const prefix of ["/app/", "/registry/", "app"]) t.equal(checkedApplicationPrefix(prefix), prefix);
  for (const prefix of [
    "",
    "/",
    "/_",
    "/_argosy/trust/",
    "/core",
    "/coreos.com/network/config",
    "/_coreos.com/fleet/",
    7,
  ])
    t.throws(() => checkedApplicationPrefix(prefix), { code: "trust.invalid" }, String(prefix));
});

test("renewal is due after a third of the lifetime, and for a certificate from the future", async (t) => {
  t.strictSame(
    [-1, 0, 30, 31, 100].map((now) => isRenewalDue({ from: 0, until: 90 }, now)),
    [true, false, false, true, true],
  );
});

test("a path cannot add to the service's unit file", async (t) => {
  t.match(
    serviceUnit("/usr/bin/agent", "/var/lib/argosy"),
    "\nExecStart=/usr/bin/agent run --data-dir /var/lib/argosy\n",
  );
  t.match(
    serviceUnit("/opt/agent", "/data", true),
    "\nExecStartPre=-/usr/bin/chcon --type=bin_t /opt/agent\nExecStart=",
  );
  for (const path of ["/a b", "/a\nUser=x", "/%h", "/$HOME"])
    t.throws(() => serviceUnit("/usr/bin/agent", path), { code: "trust.invalid" });
});
