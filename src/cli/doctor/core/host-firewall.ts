/** Reads from the output of ufw and firewall-cmd whether a TCP port is open. A rule for only some sources counts as open. */

function hasPort(ranges: string, port: number): boolean {
  return ranges.split(",").some((range) => {
    const [first = 0, last = first] = range.split(/[:-]/).map(Number);
    return first <= port && port <= last;
  });
}

/** `status` is the output of `ufw status verbose`, which shows the ports of application profiles. */
export function ufwAllows(status: string, port: number): boolean {
  if (!status.startsWith("Status: active") || /^Default: allow \(incoming\)/m.test(status)) return true;
  return [
    ...status.matchAll(
      /^(?:\S+\.\S+ )?(?:([\d,:]+)(?:\/tcp)?|Anywhere(?= .*IN +Anywhere)) .*(?:ALLOW|LIMIT) IN/gm,
    ),
  ].some(([line, ranges]) =>
    ranges ? hasPort(ranges, port) : !/ on (lo|cni0|docker0|tailscale0|wg\d+) /.test(line),
  );
}

/** `zone` is the output of `firewall-cmd --list-all` for one zone. */
export function firewalldAllows(zone: string, port: number): boolean {
  const service = port === 80 ? "http" : "https";
  const field = (name: string): string[] =>
    new RegExp(`^ +${name}: (.*)`, "m").exec(zone)?.[1]?.split(" ") ?? [];
  return (
    field("target").includes("ACCEPT") ||
    field("services").includes(service) ||
    field("ports").some((each) => each.endsWith("/tcp") && hasPort(each.slice(0, -"/tcp".length), port)) ||
    new RegExp(`(port="${port}" protocol="tcp"|service name="${service}").* accept`).test(zone)
  );
}
