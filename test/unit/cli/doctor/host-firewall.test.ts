import { test } from "tap";
import { firewalldAllows, ufwAllows } from "../../../../src/cli/doctor/core/host-firewall.ts";

const open = (allows, text: string) => [80, 443].filter((port) => allows(text, port));

test("the ports that ufw allows", async (t) => {
  const active = "Status: active\nDefault: deny (incoming), allow (outgoing), deny (routed)\n\n";
  for (const [text, ports] of [
    ["Status: inactive", [80, 443]],
    [active.replace("deny", "allow"), [80, 443]],
    [
      `${active}8080/tcp    ALLOW IN    Anywhere\n443/udp    ALLOW IN    Anywhere\n80    DENY IN    Anywhere`,
      [],
    ],
    [`${active}Anywhere    ALLOW FWD   10.5.0.0/16\nAnywhere    ALLOW IN    10.0.0.1`, []],
    [`${active}Anywhere on wg0    ALLOW IN    Anywhere`, []],
    [`${active}80,443/tcp (WWW Full)    ALLOW IN    Anywhere`, [80, 443]],
    [`${active}192.0.2.1 400:500/tcp    LIMIT IN    Anywhere    # argosy`, [443]],
  ])
    t.same(open(ufwAllows, text), ports, text);
});

test("the ports that firewalld allows", async (t) => {
  for (const [text, ports] of [
    ["  target: default\n  services: ssh http3\n  ports: 443/udp 8080/tcp", []],
    ["  target: ACCEPT", [80, 443]],
    ["  services: ssh https\n  ports: 79-81/tcp", [80, 443]],
    ['  rich rules: \n\trule family="ipv4" port port="80" protocol="tcp" accept', [80]],
  ])
    t.same(open(firewalldAllows, `public (active)\n${text}`), ports, text);
});
