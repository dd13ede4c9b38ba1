/** Connects the timeline to the audit log. */
import { randomBytes } from "node:crypto";
import type { AgentContext } from "../../../cluster/context.ts";
import { entriesOfChange, namesMachine, withHostNames } from "./core/changes.ts";
import { TimelineStore } from "./shell/store.ts";

export function openTimeline(context: AgentContext): { timeline: TimelineStore } {
  const { kv, security, scope, clock } = context;
  const logger = context.logger.child({ module: "timeline" });
  const timeline = new TimelineStore(randomBytes(4).toString("hex"), {
    kv,
    clock,
    logger,
    signal: scope.signal,
  });
  security?.onAudit?.((entry, { notes, tookMs = 0 } = {}) => {
    const entries = entriesOfChange(entry, notes, clock.wallMs() - tookMs);
    if (!entries.some(namesMachine)) return timeline.add(entries);
    void security.hostAddresses().then(
      (hosts) => timeline.add(entries.map((each) => withHostNames(each, hosts))),
      () => timeline.add(entries),
    );
  });
  context.beforeDrain(async () => void (await timeline.settle()));
  return { timeline };
}
