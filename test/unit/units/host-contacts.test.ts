import { test } from "tap";
import { HostContacts } from "../../../src/units/core/host-contacts.ts";

const hostsOf = (count) => Array.from({ length: count }, (_, at) => ({ id: `h${at}`, machineId: `m${at}` }));

test("a host is up for five seconds after its last contact", async (t) => {
  const [host] = hostsOf(1);
  const contacts = new HostContacts(0);
  const asServer = (now) => contacts.listedState({ ...host, raftContactAt: now }, now);
  contacts.checkIn(host.id, 1000);
  t.equal(contacts.listedState(host, 5999), "up");
  t.equal(contacts.listedState(host, 6000), "down");
  t.equal(asServer(20_999), "up", "raft messages count as contact");
  t.equal(asServer(21_000), "down", "until the next check-in is due");
  contacts.leaderChanged(2000);
  t.equal(asServer(6000), "down", "and only after a check-in with this leader");
  contacts.leaderChanged(60_000);
  t.equal(contacts.contactAt(host), undefined, "an old check-in does not date a loss in a later term");
  contacts.checkIn(host.id, 60_000);
  contacts.setHosts([]);
  t.equal(contacts.contactAt(host), undefined, "a removed host is forgotten");
});

test("a new leader waits for a host, unless it is stored as gone", async (t) => {
  const [late, gone] = hostsOf(2);
  const contacts = new HostContacts(0);
  contacts.storedAsGone = new Set([gone.machineId]);
  t.ok(contacts.awaitsCheckIn(late, 2999));
  t.notOk(contacts.awaitsCheckIn(late, 3000));
  t.notOk(contacts.awaitsCheckIn(gone, 0));
  const follower = (now) => contacts.listedState({ ...late, follows: true, raftContactAt: now }, now);
  t.same([follower(6000), follower(15_000)], ["up", "down"], "a server that follows has longer");
  t.notOk(contacts.isOutOfContact(late, 2999));
  t.ok(contacts.isOutOfContact(late, 3000));
  contacts.setHosts(hostsOf(100));
  t.equal(contacts.listedState(late, 3000), "unknown", "for longer in a large cluster");
  t.equal(contacts.listedState(gone, 3000), "down");
});
