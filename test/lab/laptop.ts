/** A lab host as an operator's machine: it has the npm client and BSD tar, and can connect only to ports 22 and 443. */
import { existsSync, mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { buildClient } from "../../build/client.ts";
import manifest from "../../package.json" with { type: "json" };
import { executable } from "./cluster.ts";
import { must } from "./command.ts";
import type { Host } from "./hosts.ts";

export const laptopSkipReason = existsSync("/usr/bin/bsdtar")
  ? null
  : "needs bsdtar (package libarchive-tools)";

const node = process.env.ARGOSY_CLIENT_NODE ?? process.execPath;
const prefix = "/opt/laptop";
const firewall = `table inet laptop {
  chain output {
    type filter hook output priority 0
    oif lo accept
    ct direction reply accept
    tcp dport { 22, 443 } accept
    meta l4proto { tcp, udp } reject
  }
}
`;

export async function setUpLaptop(host: Host): Promise<void> {
  // The host may not see this machine's npm, and npm cannot write through host.root.
  using scratch = mkdtempDisposableSync(join(tmpdir(), "argosy-laptop-"));
  // As `npm run install-client` packs it.
  const hostFiles = {
    [`agent-${manifest.version}-linux-${process.arch}.gz`]: gzipSync(readFileSync(executable), { level: 1 }),
  };
  const [archive, installed] = [await buildClient(scratch.path, hostFiles), "prefix"].map((name) =>
    join(scratch.path, name),
  );
  await must(["npm", "install", "--global", "--offline", "--no-audit", `--prefix=${installed}`, archive]);
  await must(["cp", "-a", installed, host.root + prefix]);
  host.provide(node);
  await host.must(`set -e; ln -s ${node} ${prefix}/bin/node; ln -sf bsdtar /usr/bin/tar; nft -f -`, {
    input: firewall,
  });
}

/** The script, in /root and with the client as `agent`. A lab host has no cgroups to give to the containers of a build. */
export const withClient = (script: string): string =>
  `set -e; cd /root; export BUILDAH_ISOLATION=chroot PATH=${prefix}/bin:$PATH\n${script}`;
