/**
 * Routes to nowhere for this host's own subnets (flannel's ip-blackhole-route). They have the last priority: a bridge of containers always comes first, also
 * one that is made later. flannel's have the first, and then cut the containers off.
 */

import { errno } from "../../../host/errno.ts";
import { NetlinkError } from "../netlink/errors.ts";
import type { Libc } from "../netlink/libc.ts";
import { AF_INET, AF_INET6, flag } from "../netlink/message.ts";
import { RequestSocket } from "../netlink/request-socket.ts";
import { decodeRoute, encodeDeadEnd, encodeDeadEndQuery, isDeadEnd, routeType } from "../netlink/route.ts";
import { unlessRefused } from "../netlink/rtnetlink.ts";
import type { RulePlace } from "./rule-place.ts";

export class DeadEnds implements RulePlace {
  readonly name = "blackhole routes for unused container addresses";
  readonly #libc: Libc;
  /** What there is of ours; null before the first look, as an earlier run may have left some. */
  #known: Set<string> | null = null;

  constructor(modules: { libc: Libc }) {
    this.#libc = modules.libc;
  }

  async keep({ deadEnds }: { readonly deadEnds: readonly string[] }): Promise<boolean> {
    if (deadEnds.length === 0 && this.#known?.size === 0) return false;
    using socket = new RequestSocket(this.#libc);
    this.#known ??= left(socket);
    const surplus = [...this.#known].filter((subnet) => !deadEnds.includes(subnet));
    const changes = [
      ...surplus.map((subnet) => change(socket, "delete", subnet)),
      ...deadEnds.map((subnet) => change(socket, "add", subnet)),
    ];
    this.#known = new Set(deadEnds);
    return changes.includes(true);
  }
}

function left(socket: RequestSocket): Set<string> {
  const read = (body: Buffer): string | null => {
    const route = decodeRoute(body);
    return route && isDeadEnd(route) ? route.destination : null;
  };
  const found = [AF_INET, AF_INET6].flatMap((family) => {
    const parts = encodeDeadEndQuery(family);
    try {
      return socket.dump({ operation: "list blackhole routes", type: routeType.GET, flags: 0, parts }, read);
    } catch (error) {
      // A family that is switched off, or has no route yet, has no table.
      if (error instanceof NetlinkError && error.code === "netlink.refused") return [];
      throw error;
    }
  });
  return new Set(found);
}

/** Returns whether it was not so before. */
function change(socket: RequestSocket, verb: "add" | "delete", subnet: string): boolean {
  const [type, flags] = verb === "add" ? [routeType.NEW, flag.CREATE | flag.EXCL] : [routeType.DEL, 0];
  const operation = `${verb} blackhole route for ${subnet}`;
  const request = { operation, type, flags, parts: encodeDeadEnd(subnet) };
  return unlessRefused([errno.EEXIST, errno.ESRCH, errno.ENOENT], () => socket.change(request));
}
