/**
 * A configuration of type flannel: the plugin of that name completes another plugin's configuration with this host's subnet, and leaves the
 * work to it (flannel.md 6.2).
 */
import { addressText, type PrefixText, prefixParts } from "../address.ts";
import { fieldOf, hasField } from "../json.ts";
import type { CniCall } from "./call.ts";
import { cniError } from "./errors.ts";
import { type Fields, fieldsOf, listOf, textOf } from "./fields.ts";
import type { SubnetFacts } from "./subnet-facts.ts";

/** The delegate's configuration for ADD. Throws CniError. */
export function delegateConfig({ config, name }: CniCall, facts: SubnetFacts): Fields & { type: string } {
  const delegate = fieldsOf(fieldOf(config, "delegate"), "delegate");
  for (const field of ["name", "ipam"])
    if (fieldOf(delegate, field) !== undefined)
      throw cniError(
        "configuration",
        `delegate must not have the field ${field}`,
        "the field is derived from the top-level configuration",
      );
  const type = delegateType(delegate);
  const ipam = fieldsOf(fieldOf(config, "ipam"), "ipam");
  const routes = [
    ...listOf(fieldOf(ipam, "routes"), "ipam.routes"),
    ...facts.networks.map((dst) => ({ dst })),
  ];
  const ranges = facts.subnets.map((subnet) => [{ subnet: networkText(subnet) }]);
  const cniVersion = fieldOf(config, "cniVersion");
  const runtimeConfig = fieldOf(config, "runtimeConfig");
  const defaults = {
    ipMasq: !facts.masquerades,
    mtu: facts.mtu,
    ...(type === "bridge" ? { isGateway: true } : {}),
  };
  const inherited = {
    name,
    ...(cniVersion ? { cniVersion } : {}),
    ...(runtimeConfig === undefined ? {} : { runtimeConfig }),
    ipam: merge(merge({ type: "host-local" }, ipam), { ranges, routes }),
  };
  return merge(merge(defaults, delegate), { type, ...inherited });
}

/** A field of `over` replaces the field of `base` with the same name in any letter case. */
function merge<Over extends Fields>(base: Fields, over: Over): Fields & Over {
  return { ...Object.fromEntries(Object.entries(base).filter(([key]) => !hasField(over, key))), ...over };
}

/** The name of a file in CNI_PATH. Throws CniError. */
export function delegateType(delegate: Fields): string {
  const type = textOf(fieldOf(delegate, "type"), "delegate.type", "bridge");
  if (/^[\w.-]+$/.test(type) && type !== "flannel") return type;
  throw cniError("configuration", `delegate.type ${JSON.stringify(type)} is not valid`);
}

/** The prefix without host bits. */
export function networkText(prefix: PrefixText): PrefixText {
  const { address, length } = prefixParts(prefix)!;
  const base = address.map((byte, at) => byte & (0xff00 >> Math.min(8, Math.max(0, length - 8 * at))) & 0xff);
  return `${addressText(base)}/${length}`;
}
