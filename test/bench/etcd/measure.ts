/** One run of a workload on a new cluster. */
import { existsSync, mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { makeCertificate } from "../../../src/host/tls/certificate.ts";
import { BenchCluster, within } from "../cluster.ts";
import type { Subject } from "../server.ts";
import { deviceBytes, generate, generatorSeconds, usageOf } from "./tools.ts";
import type { Workload } from "./workloads.ts";

export type Figures = Record<string, number>;

export const quota = ["--quota-backend-bytes", String(8 * 2 ** 30)];
/** Writes that a load leaves to the background count too. */
const settleMs = 1100;

/** CPU time is that of all members, bytes written are their mean, and memory is that of the largest. */
export async function measure(
  subject: Subject,
  workload: Workload,
  { total, isWarm }: { total: number; isWarm: boolean },
): Promise<Figures> {
  const { members = 1, server, fill } = workload;
  using files = mkdtempDisposableSync(join(tmpdir(), "argosy-bench-"));
  const flags = flagsOf(server, files.path);
  const tls = server === "tls";
  await using cluster = await BenchCluster.start({ ...subject, tls }, members, [...quota, ...flags.server]);
  const leader = members === 1 ? 0 : await cluster.leader();
  const url = cluster.url(workload.target === "follower" ? (leader + 1) % members : leader);
  const all = Array.from({ length: members }, (_, i) => i);
  // The disk reserve is written once, soon after the first start, and is no cost of the load.
  const hasReserves = async () => all.every((i) => existsSync(join(cluster.directory(i), "member/reserve")));
  if (subject.name === "argosy") await within(hasReserves, 50);
  const load = [workload.load(total), ...flags.client].join(" ");
  if (fill) await generate(url, fill);
  if (isWarm) await generate(url, load);

  const usages = () => all.map((i) => usageOf(cluster.pid(i)));
  const cpuSeconds = () => usages().reduce((sum, usage) => sum + usage.cpuSeconds, 0);
  const bytesBefore = await deviceBytes(cluster.directory(0));
  const cpuBefore = cpuSeconds();
  const generatorBefore = generatorSeconds();
  const { count, perSecond, p99Ms } = await generate(url, load);
  await delay(settleMs);
  return {
    perSecond,
    p99Ms,
    peakMb: Math.max(...usages().map(({ peakMb }) => peakMb)),
    cpuMicroseconds: (1e6 * (cpuSeconds() - cpuBefore)) / count,
    generatorMicroseconds: (1e6 * (generatorSeconds() - generatorBefore)) / count,
    writtenBytes: ((await deviceBytes(cluster.directory(0))) - bytesBefore) / members / count,
  };
}

function flagsOf(server: Workload["server"], directory: string): { server: string[]; client: string[] } {
  if (server !== "tls") return { server: server === "v2" ? ["--enable-v2=true"] : [], client: [] };
  const day = 86_400_000;
  const { certificatePem, keyPem } = makeCertificate({
    hosts: ["127.0.0.1"],
    notBefore: new Date(Date.now() - day),
    notAfter: new Date(Date.now() + day),
  });
  const certificate = join(directory, "cert.pem");
  const key = join(directory, "key.pem");
  writeFileSync(certificate, certificatePem);
  writeFileSync(key, keyPem);
  return { server: ["--cert-file", certificate, "--key-file", key], client: ["--cacert", certificate] };
}
