/** All backends. A new one is a file beside this one and a row here. */

import { type AllocConfig, alloc } from "./alloc.ts";
import type { Backend } from "./backend.ts";
import { type ExtensionConfig, extension } from "./extension.ts";
import { type HostGwConfig, hostGw } from "./host-gw.ts";
import { type IpipConfig, ipip } from "./ipip.ts";
import { type UdpConfig, udp } from "./udp.ts";
import { type VxlanConfig, vxlan } from "./vxlan.ts";
import { type WireguardConfig, wireguard } from "./wireguard.ts";

/** The options of any backend, told apart by `type`. */
export type BackendConfig =
  | VxlanConfig
  | HostGwConfig
  | IpipConfig
  | AllocConfig
  | UdpConfig
  | WireguardConfig
  | ExtensionConfig;

const table: { readonly [Type in BackendConfig["type"]]: Backend<Extract<BackendConfig, { type: Type }>> } = {
  vxlan,
  "host-gw": hostGw,
  ipip,
  alloc,
  udp,
  wireguard,
  extension,
};

export const backendTypes = Object.keys(table);

/** The backend of that name in lower case, or undefined. */
export function backendNamed(type: string): Backend<BackendConfig> | undefined {
  return Object.hasOwn(table, type) ? backendOf({ type } as BackendConfig) : undefined;
}

/** The backend that these options are for. */
export function backendOf(config: BackendConfig): Backend<BackendConfig> {
  // The table's type says that each row takes the options of its own type, which is what it gets.
  return table[config.type] as Backend<BackendConfig>;
}
