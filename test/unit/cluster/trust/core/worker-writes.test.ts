import { test } from "tap";
import { leaseTxnProblem, subnetsPrefix } from "../../../../../src/cluster/trust/core/worker-writes.ts";
import { parseNetworkConfig } from "../../../../../src/network/core/config.ts";

const { config } = parseNetworkConfig('{"Network":"10.5.0.0/16"}');
const [mine, theirs] = ["10.0.0.4", "10.0.0.1"].map((PublicIP) => JSON.stringify({ PublicIP }));
const key = (name) => Buffer.from(name.startsWith("/") ? name : subnetsPrefix + name);
const put = (name, value = mine) => ({ request_put: { key: key(name), value: Buffer.from(value) } });
const remove = (name, end) => ({ request_delete_range: { key: key(name), range_end: end && key(end) } });
const leases = new Map([
  ["10.5.1.0-24", theirs],
  ["10.5.4.0-24", mine],
]);
const problem = (txn) =>
  leaseTxnProblem(Array.isArray(txn) ? { success: txn } : txn, { address: "10.0.0.4", config, leases });

test("a worker renews or replaces its lease", async (t) => {
  t.equal(problem([put("10.5.4.0-24")]), null);
  t.equal(problem([remove("10.5.4.0-24"), put("10.5.9.0-24")]), null);
});

test("and does nothing else", async (t) => {
  const own = remove("10.5.4.0-24");
  const rows = [
    [[put("10.5.9.0-24")], /already has a lease/],
    [[own, put("10.5.9.0-24"), put("10.5.8.0-24")], /already has a lease/],
    [[own, put("10.5.1.0-24")], /another host's lease/],
    [[remove("10.5.1.0-24")], /another host's lease/],
    [[remove("10.5.0.0-24", "10.5.9.0-24")], /another host's lease/],
    [[put("10.5.4.0-24", theirs)], /PublicIP/],
    [[own, put("10.5.1.0-25")], /does not fit/],
    [[own, put("10.0.0.0-24")], /does not fit/],
    [[own, put("x10.5.1.0-24")], /does not fit/],
    [[put("/coreos.com/network/config")], /other keys/],
    [[{ request_txn: { success: [put("10.5.1.0-24")] } }], /other keys/],
    [[put("10.5.4.0-24"), { request_range: { key: key("a"), range_end: Buffer.of(0) } }], /other keys/],
    [{ compare: [{ key: key("/secret") }], success: [put("10.5.4.0-24")] }, /compares other keys/],
    [{ failure: [put("10.5.1.0-24")] }, /unexpected/],
  ];
  for (const [txn, expected] of rows) t.match(problem(txn), expected);
});

test("a worker cannot publish another host's public key", async (t) => {
  const value = (PublicIP, PublicKey, field = "BackendData") =>
    JSON.stringify({ PublicIP, [field]: { PublicKey } });
  const leases = new Map([["10.5.1.0-24", value("10.0.0.1", "theirs")]]);
  const publish = (key, field) =>
    leaseTxnProblem(
      { success: [put("10.5.4.0-24", value("10.0.0.4", key, field))] },
      { address: "10.0.0.4", config, leases },
    );
  t.equal(publish("mine"), null);
  for (const field of ["BackendData", "BackendV6Data"])
    t.match(publish("theirs", field), /belongs to another host/);
  leases.set("10.5.4.0-24", value("10.0.0.4", "mine")).set("10.5.2.0-24", value("10.0.0.2", "mine"));
  t.equal(publish("mine"), null, "an earlier copy does not block the owner's renewal");
});

test("a worker cannot publish another host's MAC address, or an IPv6 address that misdirects traffic", async (t) => {
  const { config } = parseNetworkConfig(
    '{"Network":"10.5.0.0/16","EnableIPv6":true,"IPv6Network":"fc00:5::/48"}',
  );
  const other = {
    PublicIP: "10.0.0.1",
    PublicIPv6: "fd79::1",
    BackendData: { VtepMAC: "02:aa:00:00:00:01" },
  };
  const leases = new Map([["10.5.1.0-24&fc00:5:0:1::-64", JSON.stringify(other)]]);
  const rows = [
    [{ PublicIPv6: "fd79::4", BackendData: { VtepMAC: "02:aa:00:00:00:04" } }, null],
    [{ BackendData: other.BackendData }, /MAC address .* belongs to another host/],
    [{ backendv6data: { vtepmac: "02:AA:00:00:00:01" } }, /MAC address .* belongs to another host/],
    [{ PublicIPv6: "FD79:0::1" }, /PublicIPv6 .* belongs to another host/],
    ...["::", "::1", "::ffff:a00:1", "ff02::1", "fc00:5:0:1::2"].map((PublicIPv6) => [
      { PublicIPv6 },
      /not a unicast/,
    ]),
  ];
  for (const [fields, expected] of rows) {
    const value = JSON.stringify({ PublicIP: "10.0.0.4", ...fields });
    const txn = { success: [put("10.5.4.0-24&fc00:5:0:4::-64", value)] };
    t.match(leaseTxnProblem(txn, { address: "10.0.0.4", config, leases }), expected, value);
  }
});
