/** What `etcd --help` and `etcd --version` print. */
import { serverVersion } from "../../../api/ops/version.ts";
import { agentVersion } from "../../../base/version.ts";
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

  etcd [flags]                start a member of a cluster
  etcd --config-file FILE     the same with the flags in a YAML file
  etcd --version
  etcd gateway start          forward TCP connections to a cluster
  etcd grpc-proxy start       serve clients on behalf of a cluster

Example:

  etcd --name h1 --data-dir /var/lib/etcd \\
    --listen-client-urls http://10.0.0.1:2379 --advertise-client-urls http://10.0.0.1:2379 \\
    --listen-peer-urls http://10.0.0.1:2380 --initial-advertise-peer-urls http://10.0.0.1:2380 \\
    --initial-cluster h1=http://10.0.0.1:2380,h2=http://10.0.0.2:2380,h3=http://10.0.0.3:2380

Each flag can also be given as a variable: --data-dir is $ETCD_DATA_DIR. This is Argosy's agent under the name of etcd: units and
overlay network are off; "agent run" has them.
`;

export function helpText(): string {
  const groups = [...flagGroups].map(([title, flags]) => {
    const rows = flags.map(({ name, initial, help, idle }) => {
      return `  --${name} '${initial}'\n    ${help}${idle === undefined ? "" : ` (no effect: ${idle})`}`;
    });
    return `\n${title}:\n${rows.join("\n")}\n`;
  });
  return usage + groups.join("");
}
