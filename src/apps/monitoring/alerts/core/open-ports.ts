/** The published ports that still bypass a host's firewall after an upgrade. */

import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import {
  bypassingPorts,
  firewallHosts,
  shortList,
} from "../../../rollout/controller/core/traffic/host-firewalls.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { deployCommand, remedy } from "../../../spec/model/remedy.ts";
import type { Finding } from "./findings.ts";

/** A string is the ID of a problem that a host which has not reported yet may have. */
export function openPortFindings(cluster: Cluster, hasUnknownHosts: boolean): (Finding | string)[] {
  const { catalog } = cluster;
  const hosts = [...firewallHosts(cluster).values()].flat().sort();
  if (hosts.length === 0 && !hasUnknownHosts) return [];
  return [...catalog.names].flatMap((name): Finding | string | [] => {
    const ports = bypassingPorts(name, catalog);
    if (ports.length === 0 || catalog.state(name)?.removing) return [];
    const id = `port-open:${name}`;
    if (hosts.length === 0) return id;
    const project = projectOf(name);
    return {
      id,
      kind: "port-open",
      severity: "warning",
      subject: name,
      project,
      message: `${name} publishes ${shortList(ports)} past the firewall of ${shortList(hosts)} until its next deploy`,
      ...remedy(deployCommand(project), "allow its clients in that firewall, and"),
      holdMs: 0,
    };
  });
}
