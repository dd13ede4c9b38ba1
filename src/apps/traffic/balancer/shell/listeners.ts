/** The ports that programs on this host listen on. */
import { open } from "node:fs/promises";
import { unlessMissing } from "../../../../base/errors.ts";
import { NetlinkError } from "../../../../network/host/netlink/errors.ts";
import type { Libc } from "../../../../network/host/netlink/libc.ts";
import { AF_INET, AF_INET6 } from "../../../../network/host/netlink/message.ts";
import { RequestSocket } from "../../../../network/host/netlink/request-socket.ts";

interface Listener {
  readonly address: Buffer;
  readonly port: number;
  readonly uid: number;
}

/** TCP_LISTEN, and TCP_CLOSE for a UDP socket that is not connected. */
const listeningState = { tcp: 10, udp: 7 } as const;
const protocolNumbers = { tcp: 6, udp: 17 } as const;
const NETLINK_SOCK_DIAG = 4;
const SOCK_DIAG_BY_FAMILY = 20;

type Protocol = keyof typeof listeningState;

/**
 * Returns IDs such as `22/tcp`. Sockets on addresses where the port would not be published are left out. So are the
 * sockets of users other than root on ports that are already published: any user could otherwise take a service's traffic. A port that
 * `yields` can also be taken over by the accounts of daemons.
 */
export async function listeningPorts(
  libc: Libc,
  gateway: string,
  published: ReadonlyMap<string, { readonly yields?: true }>,
  protocols: readonly Protocol[] = ["tcp", "udp"],
): Promise<Set<string>> {
  const ports = new Set<string>();
  for (const protocol of protocols)
    for (const { address, port, uid } of fromNetlink(libc, protocol) ?? (await fromProc(protocol))) {
      const holder = published.get(`${port}/${protocol}`);
      if (holder && uid !== 0 && !(holder.yields && isSystemUser(uid))) continue;
      if (conflicts(address, port, gateway)) ports.add(`${port}/${protocol}`);
    }
  return ports;
}

/** Outside the range of regular users and of user namespaces. See https://systemd.io/UIDS-GIDS/. */
function isSystemUser(uid: number): boolean {
  return uid < 1000 || (uid > 60_000 && uid < 65_536);
}

/** sock_diag(7), with `inet_diag_req_v2` and `inet_diag_msg`. Null if the kernel lacks it for this protocol. */
export function fromNetlink(libc: Libc, protocol: Protocol): Listener[] | null {
  try {
    using socket = new RequestSocket(libc, NETLINK_SOCK_DIAG);
    return [AF_INET, AF_INET6].flatMap((family) => {
      const filter = Buffer.alloc(56);
      filter.set([family, protocolNumbers[protocol]]);
      filter.writeUInt32LE(1 << listeningState[protocol], 4);
      const request = { operation: "list sockets", type: SOCK_DIAG_BY_FAMILY, flags: 0, parts: [filter] };
      return socket.dump(request, (body) => ({
        address: Buffer.from(body.subarray(8, family === AF_INET ? 12 : 24)),
        port: body.readUInt16BE(4),
        uid: body.readUInt32LE(64),
      }));
    });
  } catch (error) {
    if (!(error instanceof NetlinkError)) throw error;
    return null;
  }
}

/** proc_net(5). For TCP the kernel scans its whole table of connections, which takes milliseconds even if it is empty. */
export async function fromProc(protocol: Protocol): Promise<Listener[]> {
  const listeners: Listener[] = [];
  for (const suffix of ["", "6"])
    for await (const [, local = "", , state = "", , , , uid] of rowsOf(`/proc/net/${protocol}${suffix}`)) {
      const [address = "", port = ""] = local.split(":");
      if (Number.parseInt(state, 16) === listeningState[protocol])
        listeners.push({
          address: Buffer.from(address, "hex").swap32(),
          port: Number.parseInt(port, 16),
          uid: Number(uid),
        });
      // The kernel lists TCP listeners first, and there may be very many connections after them.
      else if (protocol === "tcp") break;
    }
  return listeners;
}

function conflicts(bytes: Buffer, port: number, gateway: string): boolean {
  const isMappedOrAny = /^0{20}(ffff.{8}|0{12})$/.test(bytes.toString("hex"));
  if (bytes.length === 16 && !isMappedOrAny) return false;
  const address = bytes.subarray(-4).join(".");
  if (address.startsWith("127.")) return address === "127.0.0.1";
  return address !== gateway || port !== 53;
}

async function* rowsOf(path: string): AsyncGenerator<string[]> {
  // IPv6 may be disabled.
  await using file = await unlessMissing(open(path));
  if (!file) return;
  for await (const line of file.readLines()) if (line.includes(":")) yield line.trim().split(/\s+/);
}
