/** What a leader does before it stops in good order (thesis 3.10). */
import type { Instant, MemberId } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { PeerNetwork } from "../server-parts.ts";
import type { RaftShell } from "./raft-shell.ts";

/** Hands leadership to a member that is connected, and waits briefly for that. */
export async function handOver(
  options: { readonly limitMs: number; readonly mayLead: (member: MemberId) => boolean },
  modules: { readonly shell: RaftShell; readonly transport: PeerNetwork; readonly clock: Clock },
): Promise<void> {
  const { limitMs, mayLead } = options;
  const { shell, transport, clock } = modules;
  const to = [...transport.active().keys()].find(mayLead);
  if (shell.role !== "leader" || to === undefined) return;
  shell.post({ type: "transfer-leadership", now: clock.now(), to });
  await new Promise<void>((resolve) => {
    const limit = clock.at((clock.now() + limitMs) as Instant, resolve);
    shell.onLeaderChange(() => {
      limit.cancel();
      resolve();
    });
  });
}
