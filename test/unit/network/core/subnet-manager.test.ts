import fc from "fast-check";
import { test } from "tap";
import { Instant, LeaseId } from "../../../../src/base/ids.ts";
import { allocate, isCompatible } from "../../../../src/network/core/allocate.ts";
import { type NetworkConfig, parseNetworkConfig } from "../../../../src/network/core/config.ts";
import { formatPrefix, Ipv4, overlaps, parseIpv4, parsePrefix } from "../../../../src/network/core/ipv4.ts";
import { parseIpv6, parsePrefix6 } from "../../../../src/network/core/ipv6.ts";
import {
  formatLeaseName,
  type LeaseAttributes,
  type SubnetLease,
  type Subnets,
} from "../../../../src/network/core/lease.ts";
import type { Removal, SubnetEffect, SubnetEvent } from "../../../../src/network/core/subnet-event.ts";
import { step } from "../../../../src/network/core/subnet-manager.ts";
import { newSubnetManager, type SubnetManager } from "../../../../src/network/core/subnet-state.ts";

function configOf(text: string): NetworkConfig {
  const verdict = parseNetworkConfig(text);
  if (!verdict.ok) throw new Error(verdict.problem);
  return verdict.config;
}

const config = configOf('{"Network":"10.5.0.0/16","SubnetMin":"10.5.1.0","SubnetMax":"10.5.4.0"}');
const attributes = (publicIp: string): LeaseAttributes => ({
  publicIp: parseIpv4(publicIp)!,
  publicIpv6: null,
  backendType: "vxlan",
  backendData: { VNI: 1, VtepMAC: `02:00:00:00:00:0${publicIp.at(-1)}` },
});
const ipv4 = (subnet: string): Subnets => ({ subnet: parsePrefix(subnet)!, subnet6: null });
const lease = (subnet: string, publicIp: string, rest: Partial<SubnetLease> = {}): SubnetLease => {
  const subnets = ipv4(subnet);
  return {
    name: formatLeaseName(subnets),
    ...subnets,
    attributes: attributes(publicIp),
    modRevision: 7,
    storeLease: LeaseId(9n),
    ...rest,
  };
};
const hour = 3_600_000;
const now = Instant(1000);

function forOther(removes: Removal | null): string {
  return removes ? ` for ${removes.name}@${removes.modRevision}` : "";
}

/** Effects as one line each, times as hours from `now`. */
function show(effects: SubnetEffect[]): string[] {
  return effects.map((effect) => {
    switch (effect.type) {
      case "create":
        return `create ${effect.name} ${effect.ttlSeconds}${forOther(effect.removes)}`;
      case "overwrite":
        return `overwrite ${effect.name}@${effect.modRevision} ${effect.ttlSeconds} replaces ${effect.replaces}${forOther(effect.removes)}`;
      case "hold":
        return `hold ${formatPrefix(effect.subnets.subnet)}`;
      case "wake":
        return `wake ${effect.at === null ? "never" : `${(effect.at - now) / hour} h`}`;
      case "report":
        return `report ${effect.problem}`;
      default:
        return effect.type;
    }
  });
}

function manager(previous: Subnets | null = null): SubnetManager {
  return newSubnetManager({
    config,
    attributes: attributes("192.168.0.1"),
    former: null,
    renewMarginMs: hour,
    previous,
  });
}

function listed(subject: SubnetManager, leases: SubnetLease[], random = 0): string[] {
  step(subject, { type: "start", now });
  return show(step(subject, { type: "listed", revision: 8, leases, random, now }));
}

function holding(storeLease = 5n): SubnetManager {
  const subject = manager();
  listed(subject, []);
  step(subject, { type: "written", meanwhile: [], modRevision: 10, storeLease: LeaseId(storeLease), now });
  return subject;
}

test("acquiring", async (t) => {
  const others = [lease("10.5.1.0/24", "192.168.0.2"), lease("10.5.3.0/25", "192.168.0.3")];
  const rows: Array<{
    what: string;
    previous?: string;
    leases: SubnetLease[];
    random?: number;
    expected: string[];
  }> = [
    { what: "nothing there: the first free one", leases: [], expected: ["create 10.5.1.0-24 86400"] },
    { what: "random chooses", leases: [], random: 6, expected: ["create 10.5.3.0-24 86400"] },
    {
      what: "taken ones are skipped, of any length",
      leases: others,
      random: 1,
      expected: ["create 10.5.4.0-24 86400"],
    },
    {
      what: "a shorter lease takes many",
      leases: [lease("10.5.0.0/22", "192.168.0.2")],
      expected: ["create 10.5.4.0-24 86400"],
    },
    {
      what: "out of subnets",
      leases: [lease("10.5.0.0/16", "192.168.0.2")],
      expected: [
        "report out of subnets: no free subnet in 10.5.0.0/16; enlarge Network or delete the leases of removed hosts (see agent net leases)",
        "wake 0.0002777777777777778 h",
      ],
    },
    {
      what: "our own by PublicIP is kept",
      leases: [...others, lease("10.5.2.0/24", "192.168.0.1")],
      expected: ["overwrite 10.5.2.0-24@7 86400 replaces 9"],
    },
    {
      what: "a reservation stays one",
      leases: [lease("10.5.2.0/24", "192.168.0.1", { storeLease: LeaseId(0n) })],
      expected: ["overwrite 10.5.2.0-24@7 null replaces 0"],
    },
    {
      what: "a second lease of ours goes, a reservation beside ours stays",
      leases: [
        lease("10.5.1.0/24", "192.168.0.1"),
        lease("10.5.2.0/24", "192.168.0.1", { storeLease: LeaseId(0n), modRevision: 8 }),
        lease("10.5.3.0/24", "192.168.0.1", { modRevision: 9 }),
      ],
      expected: ["overwrite 10.5.1.0-24@7 86400 replaces 9 for 10.5.3.0-24@9"],
    },
    {
      what: "our own outside of the range goes",
      leases: [lease("10.5.9.0/24", "192.168.0.1")],
      expected: ["create 10.5.1.0-24 86400 for 10.5.9.0-24@7"],
    },
    {
      what: "our own of another length goes",
      leases: [lease("10.5.2.0/25", "192.168.0.1")],
      expected: ["create 10.5.1.0-24 86400 for 10.5.2.0-25@7"],
    },
    {
      what: "the previous one if free",
      previous: "10.5.4.0/24",
      leases: others,
      expected: ["create 10.5.4.0-24 86400"],
    },
    {
      what: "the previous one is somebody else's now",
      previous: "10.5.1.0/24",
      leases: others,
      expected: ["create 10.5.2.0-24 86400"],
    },
    {
      what: "the previous one is of another network",
      previous: "10.9.1.0/24",
      leases: [],
      expected: ["create 10.5.1.0-24 86400"],
    },
  ];
  for (const { what, previous, leases, random, expected } of rows) {
    const subject = manager(previous ? ipv4(previous) : null);
    t.same(listed(subject, leases, random), expected, what);
  }
});

test("keeping", async (t) => {
  const feed = (subject: SubnetManager, event: SubnetEvent): string[] => show(step(subject, event));
  const own = (rest: Partial<SubnetLease> = {}): SubnetLease =>
    lease("10.5.1.0/24", "192.168.0.1", { modRevision: 20, storeLease: LeaseId(6n), ...rest });

  await t.test("written, renewed at the margin, renewed again", async (t) => {
    const subject = manager();
    listed(subject, []);
    t.same(feed(subject, { type: "written", meanwhile: [], modRevision: 10, storeLease: LeaseId(5n), now }), [
      "hold 10.5.1.0/24",
      "report null",
      "wake 23 h",
    ]);
    t.same(feed(subject, { type: "wake", now: Instant(now + hour) }), ["wake 23 h"], "an early wake");
    const later = Instant(now + 23 * hour);
    t.same(feed(subject, { type: "wake", now: later }), ["overwrite 10.5.1.0-24@10 86400 replaces 5"]);
    t.same(
      feed(subject, { type: "written", meanwhile: [], modRevision: 30, storeLease: LeaseId(6n), now: later }),
      ["report null", "wake 46 h"],
    );
  });

  await t.test("a failed renewal is tried again after a minute, as a renewal", async (t) => {
    const subject = holding();
    const later = Instant(now + 23 * hour);
    feed(subject, { type: "wake", now: later });
    const [, wake] = feed(subject, { type: "failed", problem: "kv.unavailable", now: later });
    t.equal(wake, `wake ${23 + 1 / 60} h`);
    t.same(feed(subject, { type: "wake", now: Instant(later + 60_000) }), [
      "overwrite 10.5.1.0-24@10 86400 replaces 5",
    ]);
  });

  await t.test("a lost race lists again; ten in a row pause", async (t) => {
    const subject = manager();
    listed(subject, []);
    for (let race = 0; race < 9; race++) {
      t.same(feed(subject, { type: "conflict", now }), ["list"]);
      feed(subject, { type: "listed", revision: 8, leases: [], random: race, now });
    }
    t.match(feed(subject, { type: "conflict", now }), [/^report failed to acquire a subnet lease/, /^wake/]);
  });

  await t.test("a reservation is never renewed", async (t) => {
    const subject = manager();
    listed(subject, [own({ storeLease: LeaseId(0n) })]);
    t.same(feed(subject, { type: "written", meanwhile: [], modRevision: 21, storeLease: LeaseId(0n), now }), [
      "hold 10.5.1.0/24",
      "report null",
      "wake never",
    ]);
  });

  await t.test("what is observed of the own key", async (t) => {
    const rows: Array<[string, SubnetLease | null, number, string[]]> = [
      ["gone: taken back in place", null, 20, ["create 10.5.1.0-24 86400"]],
      ["gone before our write: old news", null, 10, []],
      ["our own write", own({ modRevision: 10, storeLease: LeaseId(5n) }), 12, []],
      ["our own write, whose answer was lost", own(), 20, ["wake 23 h"]],
      ["made a reservation", own({ storeLease: LeaseId(0n) }), 20, ["wake never"]],
      [
        "another host's now: look for another",
        lease("10.5.1.0/24", "192.168.0.9", { modRevision: 20 }),
        20,
        ["list"],
      ],
      [
        "our address, other data: put right after a pause",
        own({
          attributes: { ...attributes("192.168.0.1"), backendData: undefined },
          storeLease: LeaseId(0n),
        }),
        20,
        ["wake 0.0002777777777777778 h"],
      ],
    ];
    for (const [what, seen, revision, expected] of rows) {
      const subject = holding();
      const granted = seen?.storeLease === 6n;
      t.same(feed(subject, { type: "observed", lease: seen, revision, granted, now }), expected, what);
    }
  });

  await t.test(
    "the key went to another host while we were cut off: another subnet, and no other time",
    async (t) => {
      const subject = holding();
      feed(subject, { type: "observed", lease: null, revision: 20, granted: false, now });
      t.same(feed(subject, { type: "conflict", now }), ["list"]);
      const leases = [lease("10.5.1.0/24", "192.168.0.9")];
      t.same(feed(subject, { type: "listed", revision: 8, leases, random: 0, now }), [
        "create 10.5.2.0-24 86400",
      ]);
      t.match(
        feed(subject, { type: "written", meanwhile: [], modRevision: 25, storeLease: LeaseId(8n), now }),
        ["hold 10.5.2.0/24"],
      );
    },
  );
});

test("a second host with our public address", async (t) => {
  const feed = (subject: SubnetManager, event: SubnetEvent): string[] => show(step(subject, event));
  /** What the other host writes under our key. */
  const rivals = (modRevision: number): SubnetEvent => ({
    type: "observed",
    lease: lease("10.5.1.0/24", "192.168.0.1", {
      attributes: { ...attributes("192.168.0.1"), backendData: { VtepMAC: "02:00:00:00:00:99" } },
      modRevision,
      storeLease: LeaseId(77n),
    }),
    revision: modRevision,
    granted: false,
    now,
  });

  await t.test(
    "who held the lease says so each time the other is restarted, and leaves it to one that does not yield",
    async (t) => {
      const subject = holding();
      const [report, write, ...rest] = feed(subject, rivals(20));
      t.match(
        report,
        /^report another host .* uses the same public IP 192\.168\.0\.1 \(identity 02:00:00:00:00:99\)/,
      );
      t.same([write, ...rest], ["overwrite 10.5.1.0-24@20 86400 replaces 77"]);
      t.match(
        feed(subject, { type: "written", meanwhile: [], modRevision: 21, storeLease: LeaseId(6n), now }),
        [/^report another host.* is competing for this host's lease/, `wake ${1 / 6} h`],
      );
      for (const revision of [22, 24, 26, 28]) {
        t.match(feed(subject, rivals(revision)), [
          /^report/,
          `overwrite 10.5.1.0-24@${revision} 86400 replaces 77`,
        ]);
        const storeLease = LeaseId(6n);
        feed(subject, { type: "written", meanwhile: [], modRevision: revision + 1, storeLease, now });
      }
      t.match(feed(subject, rivals(30)), [/^report another host.* holds the lease/, "wake never"]);
      t.same(feed(subject, rivals(31)), [], "no fight");
      const gone = { type: "observed", lease: null, revision: 40, granted: false, now } as const;
      t.same(feed(subject, gone), ["list"], "its lease ended");
    },
  );

  await t.test("the alarm ends when the other is not heard of again", async (t) => {
    const subject = holding();
    feed(subject, rivals(20));
    feed(subject, { type: "written", meanwhile: [], modRevision: 21, storeLease: LeaseId(6n), now });
    const later = Instant(now + hour / 6);
    t.same(feed(subject, { type: "wake", now: later }), ["overwrite 10.5.1.0-24@21 86400 replaces 6"]);
    t.match(
      feed(subject, { type: "written", meanwhile: [], modRevision: 22, storeLease: LeaseId(7n), now: later }),
      ["report null"],
    );
  });

  await t.test("both made a lease at the same time: the later one takes the other's over", async (t) => {
    const subject = manager();
    listed(subject, []);
    const meanwhile = [lease("10.5.3.0/24", "192.168.0.1")];
    t.same(feed(subject, { type: "written", meanwhile, modRevision: 10, storeLease: LeaseId(5n), now }), [
      "overwrite 10.5.3.0-24@7 86400 replaces 9 for 10.5.1.0-24@10",
    ]);
  });

  await t.test("who came last yields at the first word of the other", async (t) => {
    const subject = manager();
    t.same(listed(subject, [lease("10.5.1.0/24", "192.168.0.1")]), [
      "overwrite 10.5.1.0-24@7 86400 replaces 9",
    ]);
    feed(subject, { type: "written", meanwhile: [], modRevision: 10, storeLease: LeaseId(5n), now });
    t.match(feed(subject, rivals(20)), [/^report another host.* holds the lease/, "wake never"]);
  });
});

test("a host whose address changed keeps its subnet", async (t) => {
  const before = lease("10.5.2.0/24", "192.168.0.7");
  const restarted = newSubnetManager({
    config,
    attributes: { ...before.attributes, publicIp: parseIpv4("192.168.0.8")! },
    former: null,
    renewMarginMs: hour,
    previous: ipv4("10.5.2.0/24"),
  });
  t.same(listed(restarted, [before]), ["overwrite 10.5.2.0-24@7 86400 replaces 9"], "known by its MAC");
  const rebooted = newSubnetManager({ ...restarted, previous: null });
  t.same(
    listed(rebooted, [before]),
    ["overwrite 10.5.2.0-24@7 86400 replaces 9"],
    "also when subnet.env went with a reboot",
  );
  const plain = { ...attributes("192.168.0.7"), backendType: "host-gw", backendData: undefined };
  const options = { config, attributes: attributes("192.168.0.8"), renewMarginMs: hour };
  const leases = [lease("10.5.2.0/24", "192.168.0.7", { attributes: plain })];
  const previous = ipv4("10.5.2.0/24");
  t.same(
    listed(newSubnetManager({ ...options, former: plain, previous }), leases),
    ["overwrite 10.5.2.0-24@7 86400 replaces 9"],
    "known by what it said before",
  );
  t.same(
    listed(newSubnetManager({ ...options, former: null, previous }), leases),
    ["create 10.5.1.0-24 86400"],
    "nothing tells that it was us",
  );
});

const dual: NetworkConfig = {
  ...config,
  ipv6: {
    network: parsePrefix6("fc00:5::/48")!,
    subnetLength: 64,
    subnetMin: parseIpv6("fc00:5:0:1::")!,
    subnetMax: parseIpv6("fc00:5:0:ffff::")!,
  },
};

test("dual stack", async (t) => {
  const both = (subnet: string, subnet6: string): Subnets => ({
    subnet: parsePrefix(subnet)!,
    subnet6: parsePrefix6(subnet6),
  });
  const other = (subnets: Subnets): SubnetLease => ({
    ...lease("10.5.1.0/24", "192.168.0.2"),
    ...subnets,
    name: formatLeaseName(subnets),
  });
  const managerOf = (previous: Subnets | null): SubnetManager =>
    newSubnetManager({
      config: dual,
      attributes: attributes("192.168.0.1"),
      former: null,
      renewMarginMs: hour,
      previous,
    });
  const rows: Array<[string, Subnets | null, SubnetLease[], string]> = [
    ["the same place in both ranges", null, [], "create 10.5.1.0-24&fc00:5:0:1::-64 86400"],
    [
      "a place that is free in both",
      null,
      [other(both("10.5.1.0/24", "fc00:5:0:2::/64"))],
      "create 10.5.3.0-24&fc00:5:0:3::-64 86400",
    ],
    [
      "any two where no place is",
      null,
      [other(both("10.5.9.0/24", "fc00:5::/62")), other(both("10.5.9.0/24", "fc00:5:0:4::/64"))],
      "create 10.5.1.0-24&fc00:5:0:5::-64 86400",
    ],
    [
      "the previous ones",
      both("10.5.3.0/24", "fc00:5:0:77::/64"),
      [],
      "create 10.5.3.0-24&fc00:5:0:77::-64 86400",
    ],
    [
      "the previous IPv4 subnet gets an IPv6 one",
      ipv4("10.5.3.0/24"),
      [],
      "create 10.5.3.0-24&fc00:5:0:3::-64 86400",
    ],
    [
      "an IPv4 lease becomes one of both, in one step",
      null,
      [lease("10.5.4.0/24", "192.168.0.1")],
      "create 10.5.4.0-24&fc00:5:0:4::-64 86400 for 10.5.4.0-24@7",
    ],
    [
      "and stays a reservation",
      null,
      [lease("10.5.4.0/24", "192.168.0.1", { storeLease: LeaseId(0n) })],
      "create 10.5.4.0-24&fc00:5:0:4::-64 null for 10.5.4.0-24@7",
    ],
  ];
  for (const [what, previous, leases, expected] of rows)
    t.same(listed(managerOf(previous), leases), [expected], what);

  await t.test("of two that overlap in IPv6 only, the later one moves", async (t) => {
    const subject = managerOf(both("10.5.3.0/24", "fc00:5:0:7::/64"));
    listed(subject, []);
    const faster = other(both("10.5.1.0/24", "fc00:5:0:7::/64"));
    const write = { type: "written", modRevision: 10, storeLease: LeaseId(5n), now } as const;
    t.same(show(step(subject, { ...write, meanwhile: [faster] })), ["list"]);
    const late = { attributes: attributes("192.168.0.1"), modRevision: 10 };
    const leases = [faster, { ...other(both("10.5.3.0/24", "fc00:5:0:7::/64")), ...late }];
    t.same(show(step(subject, { type: "listed", revision: 10, leases, random: 0, now })), [
      "create 10.5.3.0-24&fc00:5:0:3::-64 86400 for 10.5.3.0-24&fc00:5:0:7::-64@10",
    ]);
    t.same(show(step(subject, { type: "conflict", now })), ["list"], "somebody was faster there, too");
    t.same(
      show(step(subject, { type: "listed", revision: 11, leases, random: 1, now })),
      ["create 10.5.3.0-24&fc00:5:0:3::-64 86400 for 10.5.3.0-24&fc00:5:0:7::-64@10"],
      "it still has to move",
    );
    t.match(show(step(subject, { ...write, modRevision: 12, meanwhile: [] })), ["hold 10.5.3.0/24"]);
  });
});

test("an allocated subnet is compatible and free", async () => {
  const other = fc.record({
    address: fc.integer({ min: 0x0a050000, max: 0x0a05ffff }).map(Ipv4),
    length: fc.integer({ min: 17, max: 31 }),
  });
  fc.assert(
    fc.property(fc.array(other, { maxLength: 40 }), fc.nat(0xffffffff), (taken, random) => {
      const leases = taken.map((subnet) => lease(formatPrefix(subnet), "192.168.0.2"));
      const subnets = allocate(config, leases, { random });
      const bases = [1, 2, 3, 4].map((third) => ({ address: Ipv4(0x0a050000 + third * 256), length: 24 }));
      const free = bases.filter((base) => !taken.some((other) => overlaps(other, base)));
      if (!subnets) return free.length === 0;
      return isCompatible(config, subnets) && free.some((base) => base.address === subnets.subnet.address);
    }),
  );
});
