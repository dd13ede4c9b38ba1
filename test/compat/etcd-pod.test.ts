/** The command of etcd's static pod as kubeadm writes it, certificates and all, given to Debian's etcd and to ours. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "tap";
import { authority, loopback } from "../support/certificates.ts";
import { executableMissing } from "../support/drill/host.ts";
import { freePorts } from "../support/ports.ts";
import { testDirectory } from "../support/test-directory.ts";
import { until } from "../support/until.ts";
import { etcdctlMissing, etcdMissing } from "./etcd.ts";
import { etcdctl } from "./etcdctl.ts";

const ours = fileURLToPath(new URL("../../dist/agent", import.meta.url));
const programs = [
  { path: ours, skip: executableMissing || etcdctlMissing },
  { path: "/usr/bin/etcd", skip: etcdMissing || etcdctlMissing },
];

for (const { path, skip } of programs) {
  test(path, { skip }, async (t) => {
    const ca = authority(t);
    const server = ca.issue("server", { hosts: loopback });
    const peer = ca.issue("peer", { hosts: loopback });
    const client = ca.issue("kube-apiserver-etcd-client");
    const [clientPort, peerPort, metricsPort] = await freePorts(3);
    const clientUrl = `https://127.0.0.1:${clientPort}`;
    const peerUrl = `https://127.0.0.1:${peerPort}`;
    const metricsUrl = `http://127.0.0.1:${metricsPort}`;
    const words = [
      `--advertise-client-urls=${clientUrl}`,
      `--cert-file=${server.cert}`,
      "--client-cert-auth=true",
      `--data-dir=${join(testDirectory(t), "etcd")}`,
      "--experimental-initial-corrupt-check=true",
      "--experimental-watch-progress-notify-interval=5s",
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--initial-cluster=cp1=${peerUrl}`,
      `--key-file=${server.key}`,
      `--listen-client-urls=${clientUrl}`,
      `--listen-metrics-urls=${metricsUrl}`,
      `--listen-peer-urls=${peerUrl}`,
      "--name=cp1",
      `--peer-cert-file=${peer.cert}`,
      "--peer-client-cert-auth=true",
      `--peer-key-file=${peer.key}`,
      `--peer-trusted-ca-file=${ca.ca}`,
      "--snapshot-count=10000",
      `--trusted-ca-file=${ca.ca}`,
    ];
    const child = spawn(path, words, { argv0: "etcd", stdio: "ignore" });
    t.teardown(() => child.kill("SIGKILL"));

    // What the pod's probes ask.
    const health = (): Promise<string | null> =>
      fetch(`${metricsUrl}/health`).then(
        async (response) => (response.ok ? response.text() : null),
        () => null,
      );
    t.match(JSON.parse(await until("the pod is healthy", health)), { health: "true" });
    const certificates = [`--cacert=${ca.ca}`, `--cert=${client.cert}`, `--key=${client.key}`];
    const ctl = (...command: string[]) => etcdctl(clientUrl, [...certificates, ...command]);
    t.match((await ctl("put", "a", "1")).stdout, "OK");
    t.match((await ctl("member", "list")).stdout, /started, cp1, https/);

    const ended = once(child, "exit");
    child.kill("SIGTERM");
    t.same(await ended, [null, "SIGTERM"]);
  });
}
