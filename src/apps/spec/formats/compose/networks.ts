/** The networks and ports of a Compose service. */
import { readAlias } from "../container-options.ts";
import type { Draft, SpecWriter } from "../draft.ts";
import { readPorts } from "../ports.ts";
import { reject } from "../problems.ts";
import { boolean, choice } from "../values.ts";
import type { ComposeValue, Project } from "./value.ts";

/** The name of an external network, volume, secret or config. Undefined if it is not external. */
export function externalName(
  key: string,
  { name, external }: Partial<Record<"name" | "external", ComposeValue>>,
): string | undefined {
  if (external?.kind === "mapping") return external.fields("name").name?.text() ?? key;
  return boolean(external?.text() ?? "false") ? (name?.text() ?? key) : undefined;
}

export function readNetworks(networks: ComposeValue, draft: Draft, project: Project): void {
  for (const [key, network] of networks.namedEntries())
    network.attempt(() => {
      const { aliases, ...addresses } = network.fields("aliases", "ipv4_address", "ipv6_address");
      for (const value of Object.values(addresses))
        draft.fixedAddresses.push({ address: value.text(), origin: value.origin });
      joinNetwork(
        key,
        aliases
          ?.items()
          .map((item) => item.text().toLowerCase())
          .filter(Boolean) ?? [],
        draft.at(network.origin),
        project,
      );
    });
}

export function joinNetwork(
  key: string,
  aliases: readonly string[],
  spec: SpecWriter,
  project: Project,
): void {
  const declared = key === "default" ? project.find("networks", key) : project.declared("networks", key);
  const fields = declared?.fields("name", "external", "internal", "driver", "driver_opts") ?? {};
  fields.driver?.attempt((driver) => checkDriver(driver.text()));
  fields.driver_opts?.attempt((options) =>
    options.eachPair((name, value, item) =>
      isHarmlessOption(name, value, item) ? options.ignore() : undefined,
    ),
  );
  const shared = externalName(key, fields) ?? fields.name?.text();
  if (shared === "host") spec.set("network", "host");
  else
    spec.addOnce("networks", {
      name: shared || key,
      aliases,
      internal: boolean(fields.internal?.text() ?? "false"),
    });
  if (shared && shared !== "host") spec.draft.shareNetwork(shared);
}

export function checkDriver(driver: string): void {
  if (!/^(|default|bridge|overlay)$/.test(driver))
    reject(
      `the driver ${driver} is not supported, because replicas are on the overlay; publish ports, or use the host's network`,
    );
}

function isHarmlessOption(
  name: string,
  value: string | undefined,
  { problems, origin }: ComposeValue,
): boolean {
  if (
    /(mtu|bridge\.name|vxlanid_list)$/.test(name) ||
    (/enable_(icc|ip_masquerade)$/.test(name) && value === "true")
  )
    return true;
  if (name !== "encrypted")
    reject(
      "the option is not supported; to restrict traffic, use internal: true, separate networks, or an address in ports",
    );
  if (value !== "false") problems.needsEncryption = origin;
  return false;
}

/** `none` is a network that has no other service and no way out. */
export function readNetworkMode(text: string, spec: SpecWriter, aliases: readonly string[] = []): void {
  const other = /^(?:service|container):(.+)$/.exec(text)?.[1];
  if (other) spec.draft.networkOf = { name: other, origin: spec.origin };
  else if (text === "host") spec.set("network", text);
  else if (text === "none") spec.add("networks", { name: `none-${spec.draft.name}`, internal: true });
  else if (!/^(bridge|default|private|podman|pasta|slirp4netns)$/.test(text)) {
    spec.addOnce("networks", { name: text, aliases });
    spec.draft.shareNetwork(text);
  } else for (const alias of aliases) readAlias(alias, spec);
}

export function readPort(item: ComposeValue, spec: SpecWriter): void {
  if (item.kind !== "mapping") {
    readPorts(item.text(), spec);
    return;
  }
  const { target, published, protocol, mode, host_ip } = item.fields(
    "target",
    "published",
    "protocol",
    "mode",
    "host_ip",
  );
  const text = `${host_ip?.text() ?? ""}:${published?.text() ?? ""}:${target?.text() ?? reject("target is missing")}/${protocol?.text() ?? "tcp"}`;
  readPorts(text, spec, choice("ingress", "host")(mode?.text() ?? "ingress") === "host");
}
