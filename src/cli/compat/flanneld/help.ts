/** What `flanneld --help` and `flanneld --version` print. */
import { agentVersion } from "../../../base/version.ts";
import { flagGroups } from "./flag-table.ts";

/** The flanneld whose flags and files these are; scripts compare it. */
const flannelVersion = "0.28.9";

export function versionText(): string {
  return `v${flannelVersion}+argosy.${agentVersion}`;
}

const usage = `Usage:

  flanneld [flags]     lease a subnet for this host and keep the way to those of all others

Example:

  flanneld -etcd-endpoints http://10.0.0.1:2379 -ip-masq

Each flag can also be given as a variable: -subnet-file is $FLANNELD_SUBNET_FILE. This is Argosy's agent under the name of flanneld: the
overlay network alone. While it runs, see more with: agent net status --endpoint unix:///run/flannel/argosy.sock
`;

export function helpText(): string {
  const groups = [...flagGroups].map(([title, flags]) => {
    const rows = flags.map(({ name, initial, help, idle }) => {
      return `  -${name} '${initial}'\n    ${help}${idle === undefined ? "" : ` (no effect: ${idle})`}`;
    });
    return `\n${title}:\n${rows.join("\n")}\n`;
  });
  return usage + groups.join("");
}
