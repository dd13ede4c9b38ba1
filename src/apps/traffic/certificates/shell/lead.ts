/** Runs the certificate loop on the leader, from the moment that a route or a certificate exists. */

import type { LeaderAccess } from "../../../deploy/services/shell/leader-access.ts";
import { recordKeys } from "../../../rollout/controller/core/records.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import type { LeaderCommands } from "../../../rollout/controller/shell/leader-commands.ts";
import { certificatesPrefix } from "../core/records.ts";
import type { CertificateOperations } from "./operations.ts";

export function leadCertificates(
  services: LeaderAccess,
  open: (controller: Controller) => Promise<CertificateOperations>,
): LeaderCommands<CertificateOperations> {
  const prefix = recordKeys.endpoints("");
  return services.addTask({
    name: "certificates",
    isNeededFor: (key, catalog) =>
      key.startsWith(prefix)
        ? catalog.endpoints(key.slice(prefix.length))?.routes !== undefined
        : key.startsWith(certificatesPrefix),
    open,
  });
}
