import { test } from "tap";
import { choresOf } from "../../../../../src/cluster/trust/core/housekeeping.ts";
import { acceptedToken, hostsToReplace } from "../../../../../src/cluster/trust/core/join.ts";

const day = 86_400_000;
const token = (role, more) => ({ id: "t", role, secretHash: "s", issuer: "new", expires: 100, ...more });
const host = (name, role, more) => ({
  name,
  id: name,
  role,
  address: `${name}-address`,
  machineId: `${name}-machine`,
  issuer: "new",
  ...more,
});

test("tokens", async (t) => {
  const hashes = { secret: "s", attempt: "a" };
  t.ok(acceptedToken(token("server"), hashes, 99));
  t.ok(
    acceptedToken(token("server", { used: { name: "h2", attemptHash: "a" } }), hashes, 0),
    "the same attempt may repeat",
  );
  t.throws(() => acceptedToken(undefined, hashes, 0), /revoked or is unknown/);
  t.throws(() => acceptedToken(token("server"), { ...hashes, secret: "x" }, 100), /revoked or is unknown/);
  t.throws(() => acceptedToken(token("server"), hashes, 100), /expired/);
  t.throws(
    () => acceptedToken(token("server", { used: { name: "h2", attemptHash: "b" } }), hashes, 0),
    /already used by h2/,
  );
});

test("which hosts a joining one replaces", async (t) => {
  const hosts = [
    host("s", "server"),
    host("w", "worker"),
    host("try", "server", { joining: { token: "t", since: 0 } }),
    host("half", "worker", { joining: { token: "u", since: 0, attemptHash: "first" } }),
    host("Twin", "worker"),
    host("twin", "worker"),
  ];
  const replace = (request, role, isUp = false, id = "other") =>
    hostsToReplace(
      { hosts },
      { name: "new", address: "a", machineId: "m", attemptHash: "x", hostId: null, ...request },
      token(role, { id }),
      () => isUp,
    ).map(({ name }) => name);
  t.strictSame(replace({}, "worker"), []);
  const asW = { name: "w", address: "w-address", machineId: "w-machine" };
  t.strictSame(replace({ ...asW, hostId: "w" }, "worker"), ["w"], "a worker replaces itself");
  t.strictSame(replace(asW, "server"), ["w"]);
  t.strictSame(replace({ name: "half", attemptHash: "first" }, "worker"), ["half"], "an interrupted join");
  for (const request of [asW, { name: "w" }, { ...asW, hostId: "twin" }, { name: "half" }])
    t.throws(() => replace(request, "worker"), /a worker token cannot replace it; .* agent machine remove/);
  for (const name of ["W", "w.", "S..", "TWIN"])
    t.throws(() => replace({ name }, "server"), /same name in DNS/);
  t.strictSame(
    replace({ name: "twin", hostId: "twin" }, "worker"),
    ["twin"],
    "an existing pair keeps working",
  );
  t.strictSame(replace({ name: "s" }, "server"), ["s"]);
  t.strictSame(replace({}, "server", true, "t"), ["try"], "one server token never makes two hosts");
  t.throws(() => replace({ name: "w" }, "server", true), /is running/);
  t.throws(() => replace({ name: "s" }, "worker"), /cannot replace/);
  t.throws(() => replace({ address: "s-address" }, "worker"), /belongs to host s/);
  t.throws(() => replace({ machineId: "w-machine" }, "worker"), /same machine ID as w/);
});

test("housekeeping", async (t) => {
  const chores = (state, now, unreachable = []) =>
    choresOf(
      { authority: {}, hosts: [], credentials: [], tokens: [], revoked: [], ...state },
      { now, pins: ["new", "old"], unreachableMs: new Map(unreachable) },
    ).map(({ type }) => type);
  const joining = {
    hosts: [host("j", "server", { joining: { token: "t", since: 0 } }), host("s", "server")],
  };
  t.strictSame(chores(joining, day, [["j", 59_000]]), []);
  t.strictSame(chores(joining, 0, [["j", 60_000]]), ["remove-host"]);
  t.strictSame(chores(joining, 2 * day), ["remove-host"]);
  t.strictSame(chores(joining, 2 * day, [["j", 0]]), [], "a member that is catching up stays");
  t.strictSame(
    [day, 2 * day].map((now) => chores({ tokens: [token("worker")] }, now)),
    [[], ["delete"]],
  );
  t.strictSame(
    [90 * day, 92 * day].map((now) => chores({ revoked: [{ id: "x", at: 0 }] }, now)),
    [[], ["delete"]],
  );
  const authority = { previous: {} };
  const old = { issuer: "old", expires: 100 };
  t.strictSame(chores({ authority, hosts: [host("s", "server")] }, 0), ["retire-ca"]);
  t.strictSame(chores({ authority, hosts: [host("s", "server", { issuer: "old" })] }, 1000 * day), []);
  t.strictSame(
    [0, 100].map((now) => chores({ authority, credentials: [old] }, now)),
    [[], ["retire-ca"]],
  );
  const renewed = { issuer: "new", expires: 500, earlier: { old: 100, retired: 900 } };
  t.strictSame(
    [0, 100].map((now) => chores({ authority, credentials: [renewed] }, now)),
    [[], ["retire-ca"]],
    "the files from before a renewal keep their CA trusted",
  );
});
