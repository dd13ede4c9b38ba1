/** Runs in its own network and mount namespaces: the DNS servers of three hosts, a mock upstream and a replica's resolv.conf. */
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { writeFileSync } from "node:fs";
import packet from "dns-packet";
import { clusterResolver } from "../../../src/apps/replicas/driver/core/resolver.ts";
import { MemberIndex } from "../../../src/apps/spec/model/membership.ts";
import { DnsServer } from "../../../src/apps/traffic/dns/shell/server.ts";
import { silent } from "../../../src/base/ports.ts";
import { systemClock as clock } from "../../../src/host/clock.ts";
import { MemoryKv } from "../../support/memory-kv.ts";
import { web } from "../../unit/apps/traffic/dns/sample.ts";

const directory = process.argv[2]!;
const gateways = ["127.21.1.1", "127.21.2.1", "127.21.3.1"];
const longDomains = [..."ab"].map((letter) => `${letter.repeat(60)}.${letter.repeat(60)}.example`);
const hostText = `nameserver 127.22.0.1\nsearch corp.example ${longDomains.join(" ")}\noptions edns0 trust-ad\n`;

execFileSync("ip", ["link", "set", "lo", "up"]);
writeFileSync(`${directory}/host.conf`, hostText);
writeFileSync(`${directory}/resolv.conf`, clusterResolver(gateways, hostText));
execFileSync("mount", ["--bind", `${directory}/resolv.conf`, "/etc/resolv.conf"]);

const seen = new Set<string>();
const upstream = createSocket("udp4").bind(53, "127.22.0.1");
upstream.on("message", (query, { port, address }) => {
  const { id, questions } = packet.decode(query);
  const { name, type } = questions[0];
  const isFirst = !seen.has(`${port} ${id}`);
  seen.add(`${port} ${id}`);
  if (name.startsWith("lossy.") && isFirst) return;
  const isKnown = /^(nas|wiki\.corp\.example|(slow|lossy)\.\w+\.example)$/.test(name);
  // As systemd-resolved, it refuses unknown single-label names. No response may be cached.
  const flags = packet.RECURSION_AVAILABLE | (isKnown ? 0 : name.includes(".") ? 3 : 5);
  const answers = isKnown && type === "A" ? [{ name, type, ttl: 0, data: "192.0.2.7" }] : [];
  const response = packet.encode({ type: "response", id, flags, questions, answers });
  setTimeout(() => upstream.send(response, port, address), name.startsWith("slow.") ? 4200 : 0);
});

for (const gateway of gateways)
  await new DnsServer(
    { stateDirectory: `${directory}/${gateway}`, resolverFile: `${directory}/host.conf`, port: 53 },
    {
      clock,
      logger: silent,
      kv: new MemoryKv(),
      directory: {
        services: new Map([["web", web]]),
        revision: 1,
        onChange() {},
        members: new MemberIndex(),
        onMembersChange() {},
      },
      machines: async () => [],
      place: () => ({ gateway, networks: ["127.21.0.0/16"] }),
      peers: () => [],
      isBalancing: () => true,
    },
  ).start();

process.on("disconnect", () => process.exit());
process.send!("ready");
