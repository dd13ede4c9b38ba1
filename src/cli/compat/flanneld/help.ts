/** What `flanneld --help` and `flanneld --version` print. */
import { agentVersion } from "../../../base/version.ts";
import { flagsHelp } from "../flag-help.ts";
import { flagGroups } from "./flag-table.ts";

/** The flanneld whose flags and files these are; scripts compare it. */
const flannelVersion = "0.28.9";

export function versionText(): string {
  return `v${flannelVersion}+argosy.${agentVersion}`;
}

const usage = `Usage:

  flanneld [flags]     Lease a subnet for this host and maintain routes to the other hosts' subnets

Example:

  flanneld -etcd-endpoints http://10.0.0.1:2379 -ip-masq

Each flag can also be set with an environment variable, such as $FLANNELD_SUBNET_FILE for -subnet-file.
This is Argosy's flanneld-compatible command line. It runs only the overlay network.
To inspect a running instance, use: agent net status --endpoint unix:///run/flannel/argosy.sock
`;

export function helpText(): string {
  return usage + flagsHelp(flagGroups, "-");
}
