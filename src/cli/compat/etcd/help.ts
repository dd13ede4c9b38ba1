/** What `etcd --help` and `etcd --version` print. */

import { agentVersion } from "../../../base/version.ts";
import { serverVersion } from "../../../store/api/ops/version.ts";
import { flagsHelp } from "../flag-help.ts";
import { flagGroups } from "./flag-table.ts";

/** Four lines as etcd's; scripts read the first (etcd.md 15.5). */
export function versionText(arch: string): string {
  return [
    `etcd Version: ${serverVersion}`,
    `Git SHA: argosy-${agentVersion}`,
    "Go Version: none",
    `Go OS/Arch: linux/${arch === "x64" ? "amd64" : arch}`,
    "",
  ].join("\n");
}

const usage = `Usage:

  etcd [flags]                Start a cluster member
  etcd --config-file FILE     Start a member with the flags in a YAML file
  etcd --version              Print the version
  etcd gateway start          Forward TCP connections to a cluster
  etcd grpc-proxy start       Run a gRPC proxy in front of a cluster

Example:

  etcd --name h1 --data-dir /var/lib/etcd \\
    --listen-client-urls http://10.0.0.1:2379 --advertise-client-urls http://10.0.0.1:2379 \\
    --listen-peer-urls http://10.0.0.1:2380 --initial-advertise-peer-urls http://10.0.0.1:2380 \\
    --initial-cluster h1=http://10.0.0.1:2380,h2=http://10.0.0.2:2380,h3=http://10.0.0.3:2380

Each flag can also be set with an environment variable, such as $ETCD_DATA_DIR for --data-dir.
This is Argosy's etcd-compatible command line. It disables units and the overlay network; use "agent run" for those.
`;

export function helpText(): string {
  return usage + flagsHelp(flagGroups, "--");
}
