/** Members that know each other by certificates, and those that are not let in. */
import { test } from "tap";
import { parseConfig } from "../../../../src/agent/config/config.ts";
import type { RunFlags } from "../../../../src/agent/config/flags.ts";
import type { MemberId } from "../../../../src/base/ids.ts";
import { type Logger, silent } from "../../../../src/base/ports.ts";
import { systemClock } from "../../../../src/host/clock.ts";
import { openPeerTls } from "../../../../src/store/peer/open-tls.ts";
import type { PeerSecurity } from "../../../../src/store/peer/transport.ts";
import { type Authority, authority, expired, type Issued, loopback } from "../../../support/certificates.ts";
import { until } from "../../../support/until.ts";
import { introduce, startMember, type TestMember } from "./support.ts";

function security(own: Authority, { cert, key }: Issued, more: RunFlags = {}, logger = silent): PeerSecurity {
  const { store } = parseConfig({
    name: "m",
    "initial-cluster": "m=https://127.0.0.1:1",
    "peer-cert-file": cert,
    "peer-key-file": key,
    "peer-trusted-ca-file": own.ca,
    ...more,
  });
  if (store.type !== "member" || !store.server.peerTls) throw new Error("a server has peers");
  return openPeerTls(store.server.peerTls, { clock: systemClock, logger });
}

test("messages, calls, and the sign that a member is gone", async (t) => {
  const own = authority(t);
  const peer = own.issue("peer", { hosts: loopback });
  const gone: MemberId[] = [];
  const tls = security(own, peer);
  const one = await startMember(1n, { gone: (member) => void gone.push(member) }, { tls });
  const two = await startMember(2n, {}, { tls });
  t.teardown(() => Promise.all([one.transport.close(), two.transport.close()]));
  introduce(one, two);
  await until(() => one.transport.active().has(two.id));
  const large = Buffer.alloc(3_000_000, 7);
  t.same(Buffer.from(await one.transport.call(two.id, "echo", large)), large);
  await two.transport.close();
  await until(() => gone.length > 0);
  t.same(gone, [two.id]);
});

/** What the log of a member says of a caller that it refuses. */
async function refusal(
  own: Authority,
  stranger: (address: TestMember) => Promise<TestMember>,
  more: RunFlags = {},
): Promise<string> {
  const told = Promise.withResolvers<string>();
  const warn = (fields: object): void => {
    if ("error" in fields) told.resolve(String(fields.error));
  };
  const logger: Logger = { ...silent, warn };
  const tls = security(own, own.issue("server", { hosts: loopback }), more, logger);
  const member = await startMember(1n, {}, { tls });
  const other = await stranger(member);
  other.transport.setPeers(new Map([[member.id, [member.url]]]));
  const said = await told.promise;
  const connected = other.transport.active().size;
  await Promise.all([member.transport.close(), other.transport.close()]);
  return connected === 0 ? said : "the stranger is connected";
}

test("who is refused, and why", async (t) => {
  const own = authority(t);
  const as = (issued: Issued) => () => startMember(2n, {}, { tls: security(own, issued) });
  const other = authority(t, "another authority");
  const foreign = { ...other.issue("peer", { hosts: loopback }) };
  t.match(await refusal(own, as(foreign)), /UNABLE_TO_VERIFY|UNABLE_TO_GET|SELF_SIGNED/);
  t.match(await refusal(own, as(own.issue("old", { hosts: loopback, ...expired }))), /CERT_HAS_EXPIRED/);
  const moved = own.issue("moved", { hosts: ["10.9.9.9"] });
  t.match(await refusal(own, as(moved)), /10\.9\.9\.9.* is not valid for the remote address/);
  const named = own.issue("stranger", { hosts: loopback });
  const allowed = { "peer-cert-allowed-cn": "server,peer" };
  t.match(await refusal(own, as(named), allowed), /common name "stranger" is not allowed/);
  const host = { "peer-cert-allowed-hostname": "peer.example" };
  t.match(await refusal(own, as(named), host), /is not valid for peer.example/);
  const revoked = { "peer-crl-file": own.revoke("crl", [named.certificate]) };
  t.match(await refusal(own, as(named), revoked), /was revoked/);
});

test("a certificate for another address comes in where that is not compared", async (t) => {
  const own = authority(t);
  const server = own.issue("server", { hosts: loopback });
  const one = await startMember(
    1n,
    {},
    { tls: security(own, server, { "peer-skip-client-san-verification": "true" }) },
  );
  const two = await startMember(2n, {}, { tls: security(own, own.issue("moved", { hosts: ["10.9.9.9"] })) });
  t.teardown(() => Promise.all([one.transport.close(), two.transport.close()]));
  two.transport.setPeers(new Map([[one.id, [one.url]]]));
  await until(() => two.transport.active().has(one.id));
});
