/** Members on loopback with real sockets, and a way to await facts. */
import { ClusterId, MemberId } from "../../../../src/base/ids.ts";
import { type Logger, silent } from "../../../../src/base/ports.ts";
import { systemClock } from "../../../../src/host/clock.ts";
import { type PeerHandlers, type PeerSecurity, PeerTransport } from "../../../../src/store/peer/transport.ts";
import type { Message } from "../../../../src/store/raft/message.ts";
import { freePort } from "../../../support/ports.ts";

export const clusterId = ClusterId(0xc1n);

export interface TestMember {
  readonly id: MemberId;
  readonly transport: PeerTransport;
  readonly url: string;
  readonly port: number;
  readonly received: Message[];
  readonly unreachable: MemberId[];
}

export async function startMember(
  id: bigint,
  handlers: Partial<PeerHandlers> = {},
  options: {
    readonly port?: number;
    readonly clusterId?: ClusterId;
    /** The member listens with TLS then. */
    readonly tls?: PeerSecurity;
    readonly logger?: Logger;
  } = {},
): Promise<TestMember> {
  const received: Message[] = [];
  const unreachable: MemberId[] = [];
  const { tls, port = await freePort() } = options;
  const transport = new PeerTransport(
    {
      self: MemberId(id),
      clusterId: options.clusterId ?? clusterId,
      listen: [{ host: "127.0.0.1", port, ...(tls ? { tls: "only" } : {}) }],
    },
    {
      logger: options.logger ?? silent,
      clock: systemClock,
      tls,
      handlers: {
        message: (message) => received.push(message),
        call: async (_from, _method, payload) => payload,
        snapshot: async () => {},
        unreachable: (peer) => unreachable.push(peer),
        ...handlers,
      },
    },
  );
  await transport.listen();
  return {
    id: MemberId(id),
    transport,
    url: `${tls ? "https" : "http"}://127.0.0.1:${port}`,
    port,
    received,
    unreachable,
  };
}

/** Each knows all. */
export function introduce(...members: TestMember[]): void {
  const peers = new Map(members.map((member) => [member.id, [member.url]]));
  for (const member of members) member.transport.setPeers(peers);
}
