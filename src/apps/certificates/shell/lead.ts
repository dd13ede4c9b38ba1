/** Runs the certificate loop on the leader, from the moment that a route or a certificate exists. */
import type { RegistryView } from "../../../units/shell/registry-view.ts";
import { recordKeys } from "../../services/core/records.ts";
import type { Controller } from "../../services/shell/controller.ts";
import type { LeaderAccess } from "../../services/shell/leader-access.ts";
import { LeaderCommands } from "../../services/shell/leader-commands.ts";
import { certificatesPrefix } from "../core/records.ts";
import type { CertificateOperations, FollowRecords } from "./operations.ts";

export interface CertificateLeader {
  readonly commands: LeaderCommands<CertificateOperations>;
  /** True if this agent leads and the loop has started. */
  isRunning(): boolean;
}

export function leadCertificates(
  services: Pick<LeaderAccess, "onLead" | "modules">,
  view: RegistryView,
  open: (controller: Controller, follow: FollowRecords) => Promise<CertificateOperations>,
): CertificateLeader {
  const commands = new LeaderCommands<CertificateOperations>("certificates", services.modules);
  let listener: ((keys: ReadonlySet<string>) => void) | null = null;
  let running: Controller | null = null;
  const needsLoop = (key: string): boolean =>
    key.startsWith(certificatesPrefix) ||
    (key.startsWith(recordKeys.endpoints("")) &&
      view.registry.records.get(key)?.value.includes('"routes"') === true);
  const startFor = (keys: Iterable<string>): void => {
    if ([...keys].some(needsLoop)) void commands.local();
  };
  view.onChange(({ records }) => listener?.(records));
  services.onLead((controller) => {
    const follow: FollowRecords = (changed) => {
      if (!controller.isClosed) [listener, running] = [changed, controller];
    };
    commands.lead(controller, () => open(controller, follow));
    listener = startFor;
    controller.signal.addEventListener("abort", () => {
      [listener, running] = [null, null];
    });
    startFor(view.registry.records.keys());
  });
  return { commands, isRunning: () => running !== null };
}
