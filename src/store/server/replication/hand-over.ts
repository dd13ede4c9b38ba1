/** What a leader does before it stops in good order (thesis 3.10). */
import type { Instant, MemberId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import type { PeerNetwork } from "../server-parts.ts";
import type { RaftShell } from "./raft-shell.ts";

/** Hands leadership to the first of `candidates` that is connected, and waits briefly for that. */
export async function handOver(
  options: { readonly limitMs: number; readonly candidates: readonly MemberId[] },
  modules: { readonly shell: RaftShell; readonly transport: PeerNetwork; readonly clock: Clock },
): Promise<void> {
  const { limitMs, candidates } = options;
  const { shell, transport, clock } = modules;
  const to = candidates.find((member) => transport.active().has(member));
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
