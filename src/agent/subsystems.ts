/** The subsystems on top of the store and the network, in the order in which they are opened. */

import { openAlerts } from "../apps/alerts/open.ts";
import { openBackups } from "../apps/backup/open.ts";
import { openBalancer } from "../apps/balancer/open.ts";
import { openCertificates } from "../apps/certificates/open.ts";
import { openDns } from "../apps/dns/open.ts";
import { openSessions } from "../apps/exec/open.ts";
import { openHealth } from "../apps/health/open.ts";
import { openImages } from "../apps/images/open.ts";
import { openIngress, openIngressUnit } from "../apps/ingress/open.ts";
import { openIsolation } from "../apps/isolation/open.ts";
import { openLogs } from "../apps/logs/open.ts";
import { openProjects } from "../apps/projects/open.ts";
import { openReboots } from "../apps/reboots/open.ts";
import { openRuntime } from "../apps/runtime/open.ts";
import { openSecrets, serveSecrets } from "../apps/secrets/open.ts";
import { openServices } from "../apps/services/open.ts";
import { openStoreAccess } from "../apps/store-access/open.ts";
import { openTimeline } from "../apps/timeline/open.ts";
import { openUsage } from "../apps/usage/open.ts";
import { openVolumes } from "../apps/volumes/open.ts";
import type { AgentContext } from "../context/context.ts";
import { openUpgrades } from "../upgrade/open.ts";
import { openFormat } from "../upgrade/open-format.ts";

/** A row that needs the result of a later one is a type error. */
class Composition<Opened> {
  readonly opened: Promise<Opened>;

  constructor(opened: Promise<Opened>) {
    this.opened = opened;
  }

  add<Result>(open: (context: Opened) => Result): Composition<Opened & Provided<Awaited<Result>>> {
    return new Composition(
      this.opened.then(async (context) => ({
        ...context,
        ...((await open(context)) as Provided<Awaited<Result>> & object),
      })),
    );
  }
}

type Provided<Result> = Result extends object ? Result : unknown;

/** No unit runs before `units.start`. */
export function openSubsystems(context: AgentContext) {
  return new Composition(Promise.resolve(context))
    .add(openTimeline)
    .add(openSecrets)
    .add(openIngressUnit)
    .add(openRuntime)
    .add(openServices)
    .add(openFormat)
    .add(openProjects)
    .add(openReboots)
    .add(serveSecrets)
    .add(openStoreAccess)
    .add(openIsolation)
    .add(openHealth)
    .add(openBalancer)
    .add(openDns)
    .add(openImages)
    .add(openVolumes)
    .add(openBackups)
    .add(openIngress)
    .add(openCertificates)
    .add(openLogs)
    .add(openSessions)
    .add(openUsage)
    .add(openUpgrades)
    .add(openAlerts).opened;
}
