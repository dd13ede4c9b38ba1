/**
 * The firewall on the real kernel: a host between a container, the outside and another host of the overlay, each a namespace that notes from whom
 * it hears. Needs root, `ip`, `ping` and `nft`.
 *
 *     container 10.5.34.2 ─┬─ host ── 192.168.77.9 outside
 *        second 10.5.34.3 ─┘    └──── 10.5.99.2 elsewhere in the overlay
 */

import { type ChildProcessByStdio, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { fileURLToPath } from "node:url";
import tap, { type Test, test } from "tap";
import { until } from "../../../../support/until.ts";

tap.setTimeout(600_000);

const helper = fileURLToPath(new URL("firewall-host.ts", import.meta.url));

function run(command: string): string {
  const [program = "", ...args] = command.split(" ");
  return execFileSync(program, args, { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] });
}

function isThere(command: string): boolean {
  try {
    run(command);
    return true;
  } catch {
    return false;
  }
}

function whyNot(): string | false {
  if (process.getuid?.() !== 0) return "needs root to make network namespaces";
  const probe = `argosy-probe-${process.pid}`;
  const commands = ["ip -V", "ping -V", "nft --version", `ip netns add ${probe}`, `ip netns del ${probe}`];
  const missing = commands.find((command) => !isThere(command));
  return missing ? `does not work here: ${missing}` : false;
}

/** An IPv6 address can otherwise not be used for a second. */
const nodad = (address: string): string => (address.includes(":") ? " nodad" : "");

class Place {
  readonly namespace: string;

  constructor(name: string) {
    this.namespace = `argosy-${name}-${process.pid}`;
    run(`ip netns add ${this.namespace}`);
    this.run("ip link set lo up");
  }

  run(command: string): string {
    return run(`ip netns exec ${this.namespace} ${command}`);
  }

  /** Rules as nft's own text, which has blanks in it. */
  nft(text: string): void {
    execFileSync("ip", ["netns", "exec", this.namespace, "nft", text], { stdio: "ignore" });
  }

  /** A bridge with a wire to each container, and the subnet's first addresses. */
  attach(containers: Place[]): void {
    this.run("ip link add bridge type bridge");
    containers.forEach((container, at) => {
      this.join(container, "", `10.5.34.${at + 2}/24 fc00:5:0:34::${at + 2}/64`);
      this.run(`ip link set ${container.device} master bridge`);
      container.run("ip route add default via 10.5.34.1");
      container.run("ip route add default via fc00:5:0:34::1");
    });
    this.run("ip addr add 10.5.34.1/24 dev bridge");
    this.run("ip addr add fc00:5:0:34::1/64 dev bridge nodad");
    this.run("ip link set bridge up");
  }

  /** What the host's end of a place's wire is called. */
  get device(): string {
    return this.namespace.split("-")[1]!;
  }

  /** A wire to another place, with addresses at each end. */
  join(other: Place, own: string, others: string): void {
    const { device } = other;
    run(`ip link add ${device} netns ${this.namespace} type veth peer name eth0 netns ${other.namespace}`);
    this.run(`ip link set ${device} up`);
    other.run("ip link set eth0 up");
    for (const address of own.split(" ").filter(Boolean))
      this.run(`ip addr add ${address} dev ${device}${nodad(address)}`);
    for (const address of others.split(" ")) other.run(`ip addr add ${address} dev eth0${nodad(address)}`);
  }

  noteSources(): void {
    this.nft(
      "add table inet seen; add chain inet seen input { type filter hook input priority 0; }; " +
        "add set inet seen four { type ipv4_addr; flags dynamic; size 99; }; " +
        "add set inet seen six { type ipv6_addr; flags dynamic; size 99; }; " +
        "add rule inet seen input icmp type echo-request add @four { ip saddr }; " +
        "add rule inet seen input icmpv6 type echo-request add @six { ip6 saddr }",
    );
  }

  /** Starts the firewall's keeper, which tells whether it masquerades, and its problem. */
  keep({
    without,
    path = "",
    mode = "",
  }: {
    without?: string;
    path?: string;
    mode?: string;
  } = {}): ChildProcessByStdio<Writable, Readable, null> {
    const hidden = without ? `mount --bind /dev/null "$(command -v ${without})" && ` : "";
    const command = `${hidden}PATH=${path && `${path}:`}$PATH exec ${process.execPath} ${helper} ${mode}`;
    const args = ["netns", "exec", this.namespace, "unshare", "-m", "sh", "-c", command];
    return spawn("ip", args, { stdio: ["pipe", "pipe", "inherit"] });
  }

  reaches(address: string): boolean {
    try {
      this.run(`ping -c 1 -W 1 ${address}`);
      return true;
    } catch {
      return false;
    }
  }

  /** Whose pings arrived since the last question. */
  heardFrom(): string[] {
    const listing = this.run("nft -j list table inet seen");
    this.nft("flush set inet seen four; flush set inet seen six");
    const { nftables } = JSON.parse(listing) as { nftables: { set?: { elem?: string[] } }[] };
    return nftables.flatMap(({ set }) => set?.elem ?? []);
  }
}

async function firstWords({ stdout }: ReturnType<Place["keep"]>): Promise<string> {
  const [words] = (await once(stdout, "data")) as [Buffer];
  return words.toString();
}

/** Waits for a condition, and records it as an assertion. */
async function passesWhen(t: Test, what: string, holds: () => boolean): Promise<void> {
  await until(what, holds);
  t.pass(what);
}

test("a host that has no address yet", { skip: whyNot() }, async (t) => {
  const host = new Place("bare");
  t.teardown(() => run(`ip netns del ${host.namespace}`));
  const agent = host.keep();
  t.equal(await firstWords(agent), "true null\n");
  agent.stdin.end();
  await once(agent, "exit");
});

/** A directory with an nft that lists iptables' extensions without their names, as versions before 1.0.6 do. */
function oldNft(t: Test): string {
  const directory = mkdtempSync(join(tmpdir(), "argosy-old-nft-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const script = `#!/bin/bash
set -o pipefail
${run("which nft").trim()} "$@" | sed -E 's/"xt": \\{[^}]*\\}/"xt": null/g'
`;
  writeFileSync(join(directory, "nft"), script, { mode: 0o755 });
  return directory;
}

/** Rules of FORWARD that stay in front of the jump rule, and those that must come behind it. */
const endings: Record<string, [front: string[], behind: string[]]> = {
  REJECT: [
    ["-j LOG", "-m conntrack --ctstate INVALID -j REJECT"],
    ["-j REJECT", "-s 1.2.3.4 -j ACCEPT"],
  ],
  "DROP with a comment": [["-m conntrack --ctstate INVALID -j DROP"], ["-m comment --comment end -j DROP"]],
  "a chain that rejects": [
    ["-j filtering", "-s 1.2.3.4 -j rejecting"],
    ["-j rejecting", "-j LOG"],
  ],
  "a goto": [[], ["-g rejecting"]],
};

const needsIptables = whyNot() || (isThere("iptables --version") ? false : "needs the program iptables");
test("the jump rule goes in front of the rule that ends FORWARD", { skip: needsIptables }, async (t) => {
  const tools = { nft: {}, "nft before 1.0.6": { path: oldNft(t) }, iptables: { without: "nft" } };
  for (const [tool, options] of Object.entries(tools)) {
    const host = new Place("ending");
    try {
      const chains = [
        "-N rejecting",
        "-A rejecting -j REJECT",
        "-N filtering",
        "-A filtering -s 10.0.0.0/8 -j RETURN",
        "-A filtering -j DROP",
      ];
      const jumpAt = (): number =>
        host
          .run("iptables -S FORWARD")
          .split("\n")
          .findIndex((line) => line.includes("-j ARGOSY-FORWARD")) - 1;
      for (const [ending, [front, behind]] of Object.entries(endings)) {
        // An earlier run may have left the jump rule where no packet reaches it.
        const forward = [...front, ...behind, "-j ARGOSY-FORWARD"].map((rule) => `-A FORWARD ${rule}`);
        const input = ["*filter", "-N ARGOSY-FORWARD", ...chains, ...forward, "COMMIT", ""].join("\n");
        execFileSync("ip", ["netns", "exec", host.namespace, "iptables-restore"], { input });
        const agent = host.keep(options);
        t.equal(await firstWords(agent), "true null\n");
        agent.stdin.end();
        await once(agent, "exit");
        t.equal(jumpAt(), front.length, `${ending}, read by ${tool}`);
      }
    } finally {
      run(`ip netns del ${host.namespace}`);
    }
  }
});

test("a host's firewall", { skip: whyNot() }, async (t) => {
  const places = ["host", "container", "outside", "elsewhere", "second"].map((name) => new Place(name));
  const [host, container, outside, elsewhere, second] = places as [Place, Place, Place, Place, Place];
  t.teardown(() => {
    for (const { namespace } of places) run(`ip netns del ${namespace}`);
  });
  host.attach([container, second]);
  host.join(outside, "192.168.77.1/24 fc00:77::1/64", "192.168.77.9/24 fc00:77::9/64");
  host.join(elsewhere, "172.16.0.1/24", "172.16.0.2/24");
  elsewhere.run("ip addr add 10.5.99.2/32 dev lo");
  elsewhere.run("ip route add 10.5.0.0/16 via 172.16.0.1 src 10.5.99.2");
  host.run("ip route add 10.5.99.0/24 via 172.16.0.2");
  // The outside can ask containers, but an answer to a container's own address would find no way from elsewhere.
  outside.run("ip route add 10.5.0.0/16 via 192.168.77.1");
  for (const place of [container, outside, elsewhere, second]) place.noteSources();
  t.notOk(container.reaches("192.168.77.9"), "nothing passes a host that was not prepared");

  const agent = host.keep();
  t.teardown(() => agent.kill());
  t.equal(await firstWords(agent), "true null\n", "it masquerades, and has no problem");

  const routers = host.run("sysctl -n net.ipv6.conf.outside.accept_ra").trim();
  t.equal(routers, "2", "it goes on listening to IPv6 routers, although it forwards now");

  const cases = [
    ["a container to the outside", container, "192.168.77.9", outside, "192.168.77.1"],
    ["the same by IPv6", container, "fc00:77::9", outside, "fc00:77::1"],
    ["a container to one elsewhere", container, "10.5.99.2", elsewhere, "10.5.34.2"],
    ["the outside to a container", outside, "10.5.34.2", container, "192.168.77.9"],
    ["the outside to a container elsewhere", outside, "10.5.99.2", elsewhere, "172.16.0.1"],
  ] as const;
  for (const [what, from, address, to, source] of cases) {
    t.ok(from.reaches(address), what);
    t.same(to.heardFrom(), [source], `as ${source}`);
  }

  await t.test("damage is repaired", async (t) => {
    const rules = (): string => host.run("nft list ruleset");
    const whole = rules();
    const damages = [
      "flush ruleset",
      "flush table inet argosy",
      "delete table inet argosy",
      "insert rule inet argosy postrouting accept",
      "add table inet argosy { flags dormant; }",
    ];
    for (const damage of damages) {
      host.nft(damage);
      await passesWhen(t, damage, () => rules() === whole);
    }
    const forwarding = (): string => host.run("sysctl -n net.ipv4.ip_forward").trim();
    host.run("sysctl -q -w net.ipv4.ip_forward=0");
    await passesWhen(t, "forwarding switched off", () => forwarding() === "1");
  });

  await t.test("addresses that no container has", async (t) => {
    const isDead = (): boolean => {
      const { routes } = { routes: host.run("ip route") + host.run("ip -6 route") };
      return routes.includes("blackhole 10.5.34.0/24") && routes.includes("blackhole fc00:5:0:34::/64");
    };
    t.ok(isDead(), "lead nowhere while there is no bridge");
    t.ok(container.reaches("10.5.34.1"), "which a bridge does not mind");
    host.run("ip route del blackhole 10.5.34.0/24 metric 4294967295");
    await passesWhen(t, "the route is back", isDead);
  });

  await t.test("iptables' FORWARD chain drops what it does not know", async (t) => {
    host.nft(
      "add table ip filter; add chain ip filter FORWARD { type filter hook forward priority 0; policy drop; }",
    );
    await passesWhen(t, "the overlay passes", () => container.reaches("192.168.77.9"));
    t.ok(outside.reaches("10.5.34.2"), "both ways");
    host.nft("flush chain ip filter FORWARD");
    await passesWhen(t, "and again, after its rules were flushed", () => container.reaches("192.168.77.9"));
  });

  const bridgeCalls = "/proc/sys/net/bridge/bridge-nf-call-iptables";
  const skip = existsSync(bridgeCalls)
    ? false
    : "the kernel's bridges do not ask the firewall (no br_netfilter)";
  await t.test("and is asked about packets between containers of one bridge", { skip }, async (t) => {
    execFileSync("ip", ["netns", "exec", host.namespace, "sh", "-c", `echo 1 >${bridgeCalls}`]);
    t.ok(container.reaches("10.5.34.3"), "they pass");
    t.same(second.heardFrom(), ["10.5.34.2"], "as they are");
  });

  await t.test("Docker drops what comes from other hosts straight to a container", async (t) => {
    host.nft(
      "add table ip raw; add chain ip raw PREROUTING { type filter hook prerouting priority raw; }; " +
        "add rule ip raw PREROUTING ip daddr 10.5.34.2 iifname != docker0 counter drop",
    );
    await passesWhen(t, "a container elsewhere gets through", () => elsewhere.reaches("10.5.34.2"));
    t.notOk(outside.reaches("10.5.34.2"), "others do not");
  });

  agent.stdin.end();
  await once(agent, "exit");
  t.ok(container.reaches("192.168.77.9"), "the rules stay when the agent has gone");

  const noIptables = isThere("iptables --version") ? false : "needs the program iptables";
  await t.test("where there is only iptables", { skip: noIptables }, async (t) => {
    host.nft("flush ruleset");
    const agent = host.keep({ without: "nft" });
    t.teardown(() => agent.kill());
    t.equal(await firstWords(agent), "true null\n");
    for (const place of [outside, elsewhere]) place.heardFrom();
    t.ok(container.reaches("192.168.77.9") && container.reaches("10.5.99.2"));
    t.same(
      [outside, elsewhere].flatMap((place) => place.heardFrom()),
      ["192.168.77.1", "10.5.34.2"],
    );
    const rules = (): string => host.run("iptables -t nat -S");
    const whole = rules();
    host.run("iptables -t nat -F");
    await passesWhen(t, "iptables -t nat -F", () => rules() === whole);
    agent.stdin.end();
    await once(agent, "exit");
  });
});

for (const tool of ["nft", "iptables"]) {
  const skip = whyNot() || (!isThere(`${tool} --version`) && `needs ${tool}`);
  test(`unencrypted packets are dropped by ${tool}`, { skip }, async (t) => {
    const places = ["guarded", "box", "wan", "tunnel"].map((name) => new Place(name));
    const [host, box, wan, tunnel] = places as [Place, Place, Place, Place];
    t.teardown(() => {
      for (const { namespace } of places) run(`ip netns del ${namespace}`);
    });
    host.attach([box]);
    host.join(wan, "192.168.77.1/24 fc00:77::1/64", "192.168.77.9/24 fc00:77::9/64");
    // A veth pair stands in for the WireGuard device: the rules know only its name.
    host.join(tunnel, "10.5.99.1/24 fc00:5:0:99::1/64", "10.5.99.2/24 fc00:5:0:99::2/64");
    const families = [
      {
        own: "10.5.34.2",
        peer: "10.5.99.2",
        gate: "10.5.99.1",
        host: "192.168.77.1",
        wan: "192.168.77.9",
        forged: "10.5.34.9",
      },
      {
        own: "fc00:5:0:34::2",
        peer: "fc00:5:0:99::2",
        gate: "fc00:5:0:99::1",
        host: "fc00:77::1",
        wan: "fc00:77::9",
        forged: "fc00:5:0:34::9",
      },
    ];
    for (const each of families) {
      host.run(`ip route add default via ${each.wan}`);
      wan.run(`ip route add default via ${each.host}`);
      tunnel.run(`ip route add default via ${each.gate}`);
    }
    for (const place of places) place.noteSources();
    const keep = async (mode: string): Promise<void> => {
      const agent = host.keep({ mode, ...(tool === "iptables" && { without: "nft" }) });
      t.equal(await firstWords(agent), "true null\n");
      agent.stdin.end();
      await once(agent, "exit");
    };
    const send = (from: Place, words: string): boolean =>
      isThere(`ip netns exec ${from.namespace} ping -c 1 -W 0.05 ${words}`);
    await keep("encrypted");

    for (const each of families) {
      await passesWhen(t, "a container reaches a peer", () => box.reaches(each.peer));
      await passesWhen(t, "and an external address", () => box.reaches(each.wan));
      await passesWhen(t, "the host reaches its container", () => host.reaches(each.own));
      for (const place of places) place.heardFrom();
      send(wan, each.own);
      t.same(box.heardFrom(), [], "no packet for the overlay is accepted");
      for (const source of [each.peer, each.forged]) {
        wan.run(`ip addr add ${source} dev lo${nodad(source)}`);
        send(wan, `-I ${source} ${each.host}`);
      }
      t.same(host.heardFrom(), [], "nor one that claims to come from it");
    }
    host.nft(
      "add table ip ports; add chain ip ports in { type nat hook prerouting priority -100; }; add rule ip ports in ip daddr 192.168.77.1 dnat to 10.5.34.2",
    );
    await passesWhen(t, "destination NAT to a container works", () => wan.reaches("192.168.77.1"));
    t.same(box.heardFrom(), ["192.168.77.9"]);

    host.run("ip link del tunnel");
    for (const { peer } of families) for (const from of [box, host]) send(from, peer);
    t.same(wan.heardFrom(), [], "without the tunnel, nothing takes the default route");
    await keep("plain");
    for (const { peer } of families)
      await passesWhen(t, "with another backend it does", () => box.reaches(peer));
  });
}

for (const tool of ["nft", "iptables"]) {
  const skip = whyNot() || (!isThere(`${tool} --version`) && `needs ${tool}`);
  test(`connections from outside a secured cluster are dropped by ${tool}`, { skip }, async (t) => {
    const places = ["secured", "box", "wan", "tunnel"].map((name) => new Place(name));
    const [host, box, wan, tunnel] = places as [Place, Place, Place, Place];
    t.teardown(() => {
      for (const { namespace } of places) run(`ip netns del ${namespace}`);
    });
    host.attach([box]);
    host.join(wan, "192.168.77.1/24 fc00:77::1/64", "192.168.77.9/24 fc00:77::9/64");
    host.join(tunnel, "10.5.99.1/24 fc00:5:0:99::1/64", "10.5.99.2/24 fc00:5:0:99::2/64");
    const families = [
      { lan: "192.168.77.", at: (subnet: number, last: number) => `10.5.${subnet}.${last}` },
      { lan: "fc00:77::", at: (subnet: number, last: number) => `fc00:5:0:${subnet}::${last}` },
    ];
    for (const { lan, at } of families) {
      host.run(`ip route add default via ${lan}9`);
      wan.run(`ip route add default via ${lan}1`);
      tunnel.run(`ip route add default via ${at(99, 1)}`);
    }
    for (const place of places) place.noteSources();
    const keep = async (mode: string): Promise<void> => {
      const agent = host.keep({ mode, ...(tool === "iptables" && { without: "nft" }) });
      t.equal(await firstWords(agent), "true null\n");
      agent.stdin.end();
      await once(agent, "exit");
    };
    const send = (source: string, destination: string): boolean =>
      isThere(`ip netns exec ${wan.namespace} ping -c 1 -W 0.05 -I ${source} ${destination}`);
    await keep("secured");

    for (const { lan, at } of families) {
      const [container, gateway, remote] = [at(34, 2), at(34, 1), at(99, 2)];
      await passesWhen(t, "a container reaches a peer", () => box.reaches(remote));
      await passesWhen(t, "and an external address", () => box.reaches(`${lan}9`));
      await passesWhen(t, "a peer reaches the container", () => tunnel.reaches(container));
      await passesWhen(t, "and so does its host", () => host.reaches(container));
      const [allowed, untunneledPeer, spoofed] = [`${lan}10`, at(98, 2), [at(34, 9), at(99, 9), at(7, 9)]];
      for (const source of [allowed, untunneledPeer, ...spoofed])
        wan.run(`ip addr add ${source} dev eth0${nodad(source)}`);
      for (const place of places) place.heardFrom();
      for (const source of [`${lan}9`, ...spoofed])
        for (const destination of [container, gateway, remote]) send(source, destination);
      for (const source of spoofed) send(source, `${lan}1`);
      send(untunneledPeer, remote);
      t.same(
        [box, host, tunnel].flatMap((place) => place.heardFrom()),
        [],
        "no packet from outside arrives",
      );
      for (const source of [allowed, untunneledPeer])
        await passesWhen(t, `${source} reaches the container`, () => send(source, container));
      await passesWhen(t, "an allowed range reaches other hosts' containers", () => send(allowed, remote));
      await passesWhen(t, "the host's own address stays open", () => send(`${lan}9`, `${lan}1`));
    }
    host.nft(
      "add table ip ports; add chain ip ports in { type nat hook prerouting priority -100; }; add rule ip ports in ip daddr 192.168.77.1 dnat to 10.5.34.2",
    );
    box.heardFrom();
    await passesWhen(t, "destination NAT to a container works", () => wan.reaches("192.168.77.1"));
    t.same(box.heardFrom(), ["192.168.77.9"]);
    await keep("plain");
    await passesWhen(t, "without the rules, the container is open", () => wan.reaches("10.5.34.2"));
  });
}

test("masquerading and the drop rules survive a kernel without fib", { skip: whyNot() }, async (t) => {
  const path = mkdtempSync(join(tmpdir(), "argosy-no-fib-"));
  const host = new Place("nofib");
  t.teardown(() => {
    rmSync(path, { recursive: true });
    run(`ip netns del ${host.namespace}`);
  });
  const script = `#!/bin/sh\nsed 's/"fib"/"unknown"/g' | ${run("which nft").trim()} "$@"\n`;
  writeFileSync(join(path, "nft"), script, { mode: 0o755 });
  const agent = host.keep({ path, mode: "encrypted" });
  t.match(await firstWords(agent), /^true .*set masquerade and encryption rules/);
  agent.stdin.end();
  await once(agent, "exit");
  const rules = host.run("nft list table inet argosy");
  t.match(rules, /masquerade fully-random/);
  t.match(rules, /ip daddr 10.5.0.0\/16 drop/);
});
