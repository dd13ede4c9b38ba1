/** The section [Socket]: where to listen, and for whom (fleet.md 11.6). Plain data, safe in JSON. */
import { unitNameParts } from "../../../core/unit-name.ts";
import {
  anyText,
  type Draft,
  FatalSetting,
  type Reader,
  type Setting,
  type SettingTable,
  settingsOf,
  specified,
} from "./setting.ts";
import { parseFiniteSpan } from "./time-span.ts";
import { integerWithin, parseAbsolutePath, parseBoolean, parseMode } from "./values.ts";

export type ListenAddress =
  | { readonly type: "path"; readonly path: string }
  | { readonly type: "abstract"; readonly name: string }
  /** IPv4, or IPv6 without its brackets. */
  | { readonly type: "ip"; readonly host: string; readonly port: number };

export type Listen =
  | { readonly kind: "stream" | "datagram" | "packets"; readonly address: ListenAddress }
  | { readonly kind: "fifo"; readonly path: string };

export interface SocketSettings {
  /** In the order in which the service gets their descriptors, from 3 on. */
  readonly listen: readonly Listen[];
  /** The service that is started for whoever comes. */
  readonly unit: string;
  /** What the service finds in LISTEN_FDNAMES. */
  readonly descriptorName: string;
  readonly backlog: number;
  readonly ipv6Only: boolean;
  /** Of sockets and pipes in the file system. */
  readonly user: string | null;
  readonly group: string | null;
  readonly mode: number;
  readonly directoryMode: number;
  readonly removeOnStop: boolean;
  readonly reusePort: boolean;
  readonly keepAlive: boolean;
  readonly noDelay: boolean;
  /** More starts than `burst` within `intervalMs` mean that nobody serves who comes. */
  readonly triggerLimit: { readonly intervalMs: number; readonly burst: number };
}

export interface SocketDraft extends Draft<Omit<SocketSettings, "unit" | "descriptorName" | "triggerLimit">> {
  unit: string | null;
  descriptorName: string | null;
  accept: boolean;
  intervalMs: number;
  burst: number;
}

export function newSocketDraft(): SocketDraft {
  return {
    listen: [],
    unit: null,
    descriptorName: null,
    accept: false,
    backlog: 4096,
    ipv6Only: false,
    user: null,
    group: null,
    mode: 0o666,
    directoryMode: 0o755,
    removeOnStop: false,
    reusePort: false,
    keepAlive: false,
    noDelay: false,
    intervalMs: 2000,
    burst: 20,
  };
}

export function finishSocket(
  { accept, intervalMs, burst, ...draft }: SocketDraft,
  name: string,
): SocketSettings {
  if (draft.listen.length === 0) throw new FatalSetting("socket has no Listen*= setting");
  if (accept) throw new FatalSetting("Accept=yes is not supported");
  return {
    ...draft,
    unit: draft.unit ?? `${unitNameParts(name).name}.service`,
    descriptorName: draft.descriptorName ?? name,
    triggerLimit: { intervalMs, burst },
  };
}

const { last, resettable, appending } = settingsOf<SocketDraft>();

const port = integerWithin(1, 65_535);

/** `/path`, `@name`, `port` (any address of both families), `1.2.3.4:port`, `[::1]:port`. */
function parseAddress(text: string): ListenAddress | undefined {
  if (text.startsWith("/")) {
    const path = parseAbsolutePath(text);
    return path === undefined ? undefined : { type: "path", path };
  }
  if (text.startsWith("@")) return text.length > 1 ? { type: "abstract", name: text.slice(1) } : undefined;
  const [, v6, v4, digits] = /^(?:\[([\da-f:.]+)\]:|(\d+\.\d+\.\d+\.\d+):)?(\d+)$/i.exec(text) ?? [];
  const number = port(digits ?? "");
  return number === undefined ? undefined : { type: "ip", host: v6 ?? v4 ?? "::", port: number };
}

function listen(kind: Listen["kind"]): Setting<SocketDraft> {
  const read: Reader<Listen> = specified((text): Listen | undefined => {
    const path = kind === "fifo" ? parseAbsolutePath(text) : undefined;
    if (kind === "fifo") return path === undefined ? undefined : { kind, path };
    const address = parseAddress(text);
    return address && { kind, address };
  });
  return appending("listen", read);
}

const count = integerWithin(0, 2 ** 31 - 1);

export const socketKeys: SettingTable<SocketDraft> = new Map([
  ["ListenStream", listen("stream")],
  ["ListenDatagram", listen("datagram")],
  ["ListenSequentialPacket", listen("packets")],
  ["ListenFIFO", listen("fifo")],
  ["Accept", last("accept", parseBoolean)],
  [
    "Service",
    last(
      "unit",
      specified((name) => (name.endsWith(".service") ? name : undefined)),
    ),
  ],
  [
    "FileDescriptorName",
    resettable(
      "descriptorName",
      specified((name) => (/^[^:\s]+$/.test(name) ? name : undefined)),
      null,
    ),
  ],
  ["Backlog", last("backlog", count)],
  ["BindIPv6Only", last("ipv6Only", (text) => ({ default: false, both: false, "ipv6-only": true })[text])],
  ["SocketUser", resettable("user", specified(anyText), null)],
  ["SocketGroup", resettable("group", specified(anyText), null)],
  ["SocketMode", last("mode", parseMode)],
  ["DirectoryMode", last("directoryMode", parseMode)],
  ["RemoveOnStop", last("removeOnStop", parseBoolean)],
  ["ReusePort", last("reusePort", parseBoolean)],
  ["KeepAlive", last("keepAlive", parseBoolean)],
  ["NoDelay", last("noDelay", parseBoolean)],
  ["TriggerLimitIntervalSec", last("intervalMs", parseFiniteSpan)],
  ["TriggerLimitBurst", last("burst", count)],
]);
