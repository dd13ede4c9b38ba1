/** Opens this host's packet filter. */
import type { AppsContext } from "../../replicas/runtime/open.ts";
import { IsolationOfAgent } from "./shell/open.ts";

export function openIsolation({
  runtime,
  directory,
  security,
  onOverlay,
  scope,
  clock,
  logger,
}: AppsContext): void {
  const isolation = new IsolationOfAgent({ clock, logger: logger.child({ module: "isolation" }) });
  scope.defer(() => isolation.close());
  runtime.admission.provide(isolation);
  const servers = (): readonly string[] => security?.link.servers ?? [];
  onOverlay(
    (attacher, network) => attacher && isolation.useOverlay({ attacher, directory, network, servers }),
  );
}
