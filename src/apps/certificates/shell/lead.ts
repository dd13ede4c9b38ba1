/** Runs the certificate loop on the leader, from the moment that a route or a certificate exists. */

import { recordKeys } from "../../services/core/records.ts";
import type { Controller } from "../../services/shell/controller.ts";
import type { LeaderAccess } from "../../services/shell/leader-access.ts";
import type { LeaderCommands } from "../../services/shell/leader-commands.ts";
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
