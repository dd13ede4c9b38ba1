/** The cause and the remedy of each fault, for the status, alerts and `agent doctor`. */
import type { Problem } from "../../../../base/problem.ts";
import type { DiskReport, LinkFault } from "../../../../units/core/host-checks.ts";
import type { HostStates, StoredFault } from "../../../../units/core/host-record.ts";
import { serviceOfName } from "../../../spec/model/replica-unit.ts";

const namesMax = 3;

export function diskProblem({ fault, path, filledBy }: DiskReport): Problem {
  if (filledBy)
    return {
      problem: `the disk of ${path} is full, and ${filledBy} has filled it with the files of its container, so that replica gets no spare`,
      advice: `find out what it writes; agent service restart ${serviceOfName(filledBy)} deletes those files`,
    };
  const [state, advice] = {
    hung: ["does not respond", "check the device and dmesg"],
    full: ["is full", "free some space or inodes"],
    "read-only": ["is read-only", "check dmesg, and repair the file system"],
    failing: ["returns I/O errors", "check the device and dmesg"],
  }[fault] as [string, string];
  return { problem: `the disk of ${path} ${state}`, advice };
}

/** `carrier` is what a firewall must allow, such as `UDP port 8472`. */
export function linkProblem(fault: LinkFault, names: readonly string[], carrier: string): Problem {
  const peers = listText(names);
  const [problem, advice] = {
    down: [`its link to ${peers} is broken`, "check the routes and firewalls between them"],
    blocked: [`it cannot reach ${peers} over the overlay`, `allow ${carrier} in both directions`],
    mtu: [`large packets between it and ${peers} are lost`, "check the MTU of the network between them"],
    loss: [`many packets between it and ${peers} are lost`, "check its cable, network card and switch port"],
  }[fault] as [string, string];
  return { problem, advice };
}

function listText(names: readonly string[]): string {
  const more = names.length > namesMax ? ` and ${names.length - namesMax} more` : "";
  return names.toSorted().slice(0, namesMax).join(", ") + more;
}

export function faultMessage(name: string, fault: StoredFault, { reportOnly }: HostStates): string {
  if (fault.isRecovering)
    return `host ${name} passes its checks again, and returns once it is stable; agent machine undrain ${name} ends the wait`;
  if (fault.services && fault.isEvicted)
    return `host ${name} is faulty for ${listText(fault.services)}: ${fault.message}`;
  const kept =
    fault.keeps.length > 0
      ? `; other hosts cannot reach the parts of ${listText(fault.keeps)} that stay on it`
      : "";
  if (fault.isEvicted) return `host ${name} is faulty and evicted: ${fault.message}${kept}`;
  const reason = reportOnly
    ? "eviction is off"
    : fault.services
      ? "another host has the same fault"
      : "too few hosts are healthy";
  return `host ${name} is faulty, and stays in use because ${reason}: ${fault.message}`;
}
