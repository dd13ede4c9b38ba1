/**
 * The kernel's switch for passing packets on between interfaces, one for each family. Without it no container reaches anything but its own host.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { AgentError, messageOf } from "../../../base/errors.ts";
import type { Family } from "../../core/firewall/rules.ts";
import type { RulePlace } from "./rule-place.ts";

export class ForwardingError extends AgentError<{
  readonly code: "forwarding.refused";
  readonly path: string;
}> {
  override readonly name = "ForwardingError";
}

const switches: Readonly<Record<Family, string>> = { ip: "ipv4/ip_forward", ip6: "ipv6/conf/all/forwarding" };

/** Switches on what is wanted and off; never off, since others may need it, too. */
export function forwardingSwitch(family: Family): RulePlace {
  const path = `/proc/sys/net/${switches[family]}`;
  return {
    name: path,
    async keep({ forwarding }) {
      if (!forwarding.includes(family)) return false;
      try {
        if (readFileSync(path, "utf8").trim() !== "0") return false;
        if (family === "ip6") keepRouters();
        writeFileSync(path, "1");
        return true;
      } catch (error) {
        throw new ForwardingError(
          `failed to enable IP forwarding (${messageOf(error)}); write 1 to ${path}`,
          { code: "forwarding.refused", path },
          { cause: error },
        );
      }
    },
  };
}

/**
 * A host that forwards IPv6 stops listening to routers, and may lose its own default route by that. An interface that listened so far (1) goes on
 * doing so (2).
 */
function keepRouters(): void {
  const directory = "/proc/sys/net/ipv6/conf";
  for (const name of readdirSync(directory)) {
    const path = `${directory}/${name}/accept_ra`;
    if (name === "all" || name === "default" || readFileSync(path, "utf8").trim() !== "1") continue;
    writeFileSync(path, "2");
  }
}
