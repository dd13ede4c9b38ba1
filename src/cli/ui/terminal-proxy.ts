/** Forwards the dashboard's terminal. The page may only run commands in running replicas. */
import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { acceptLink, startOf } from "../../apps/replicas/exec/shell/accept.ts";
import { relay } from "../../apps/replicas/exec/shell/link.ts";
import { messageOf } from "../../base/errors.ts";
import type { ApiClient } from "../client.ts";
import { lostText, openSession } from "../exec/session.ts";

/** For a request of a page that is logged in. Never rejects. */
export async function forwardTerminal(
  request: IncomingMessage,
  socket: Duplex,
  head: Buffer,
  client: ApiClient,
): Promise<void> {
  const page = acceptLink(request, socket, head);
  const start = page && (await startOf(page));
  if (!page || !start) return;
  try {
    const [, name] = /^\/argosy\/v1\/services\/([^/?]+)\/session$/.exec(request.url!) ?? [];
    if (!name || start.type !== "exec") return page.fail("agent ui forwards only the dashboard's terminal");
    const upstream = await openSession(client, decodeURIComponent(name));
    relay(page, upstream, (reason) => lostText(client, reason));
    upstream.send(start);
  } catch (error) {
    page.fail(messageOf(error));
  }
}
