/** What the tests of TLS share: agents with certificates, and the clients that show theirs. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import type { Test } from "tap";
import type { RunFlags } from "../../src/agent/config/flags.ts";
import { startCluster, type TestAgent, type TestCluster } from "../support/agents.ts";
import type { Authority, Issued } from "../support/certificates.ts";
import { etcdctl } from "./etcdctl.ts";

export const needsEtcdctl = existsSync("/usr/bin/etcdctl") ? false : "/usr/bin/etcdctl is not installed";
export const needsCurl = existsSync("/usr/bin/curl") ? false : "/usr/bin/curl is not installed";

export const clientPort = (server: Issued): RunFlags => ({
  "cert-file": server.cert,
  "key-file": server.key,
});
export const peerPort = (peer: Issued, { ca }: Authority): RunFlags => ({
  "peer-cert-file": peer.cert,
  "peer-key-file": peer.key,
  "peer-trusted-ca-file": ca,
  "peer-client-cert-auth": "true",
});

export async function start(
  t: Test,
  count: number,
  flags: RunFlags,
  peer: "http" | "https" = "http",
): Promise<TestCluster> {
  const cluster = await startCluster(count, flags, { client: "https", peer });
  t.teardown(() => cluster.close());
  return cluster;
}

/** etcdctl's flags. */
export const shows = ({ ca }: Authority, who?: Issued): string[] => [
  `--cacert=${ca}`,
  "--dial-timeout=2s",
  ...(who ? [`--cert=${who.cert}`, `--key=${who.key}`] : []),
];

export async function ctl(agent: TestAgent, who: readonly string[], ...words: string[]): Promise<string> {
  const { stdout, stderr } = await etcdctl(`https://${agent.endpoint}`, [...who, ...words]);
  return (stdout || stderr).trim();
}

export function curl(...words: string[]): Promise<string> {
  return new Promise((resolve) => {
    execFile("curl", ["--silent", "--max-time", "20", ...words], (error, stdout) => {
      resolve(error ? `curl ended with ${error.code}` : stdout);
    });
  });
}
