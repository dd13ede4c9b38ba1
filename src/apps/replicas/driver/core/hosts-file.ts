/** The /etc/hosts of a container on the overlay. */

export interface HostsFacts {
  readonly hostName: string;
  readonly ownNames?: readonly string[];
  /** Each as NAME=ADDRESS. */
  readonly extraHosts?: readonly string[] | undefined;
  readonly addresses: readonly string[];
  /** The host's address on the overlay. */
  readonly gateway: string | undefined;
  /** The host's own /etc/hosts. */
  readonly hostText: string;
  readonly isService: (name: string) => boolean;
}

const standardEntries = [
  "127.0.0.1\tlocalhost",
  "::1\tlocalhost ip6-localhost ip6-loopback",
  "fe00::0\tip6-localnet",
  "ff00::0\tip6-mcastprefix",
  "ff02::1\tip6-allnodes",
  "ff02::2\tip6-allrouters",
];

/** The host's own full names that its /etc/hosts maps to a loopback address, as cloud-init does. */
export function loopbackNames(hostText: string, hostName: string): string[] {
  const lines = hostText.toLowerCase().match(/^[ \t]*127\.[^#\n]*/gm) ?? [];
  const prefix = `${hostName.toLowerCase().split(".")[0]}.`;
  return lines
    .flatMap((line) => line.trim().split(/\s+/).slice(1))
    .filter((name) => name.startsWith(prefix) && prefix !== "localhost.");
}

/**
 * Docker's entries, then those that podman adds. Of the host's entries, a loopback address would lead to the container itself, and the
 * name of a service would hide that service.
 */
export function hostsFile({
  hostName,
  addresses,
  gateway,
  hostText,
  isService,
  ownNames = [],
  extraHosts = [],
}: HostsFacts): string {
  const extra = extraHosts.map((entry) => entry.split("=") as [string, string]);
  const isFree = (name: string): boolean => !extra.some(([taken]) => taken === name);
  const names = new Set([hostName, ...[hostName.split(".")[0]!, ...ownNames].filter(isFree)]);
  // The words of a host name such as "my db" would each hide a service.
  const own = [...names].filter((name) => !/[ #]/.test(name));
  const inherited = hostText.split("\n").flatMap((line) => {
    const [address = "", ...names] = line.replace(/#.*/s, "").trim().split(/\s+/);
    const kept = names.filter(
      (name) => !own.includes(name) && isFree(name) && !isService(name.toLowerCase()),
    );
    return kept.length === 0 || /^(127\.|::1$|f[ef]0\d:)/i.test(address)
      ? []
      : `${address}\t${kept.join(" ")}`;
  });
  return [
    ...standardEntries,
    ...extra.map(([name, address]) => `${address === "host-gateway" ? gateway : address}\t${name}`),
    ...addresses.map((address) => `${address}\t${own.join(" ")}`),
    ...inherited,
    ...(gateway
      ? [`${gateway}\t${["host.containers.internal", "host.docker.internal"].filter(isFree).join(" ")}`]
      : []),
    "",
  ].join("\n");
}
