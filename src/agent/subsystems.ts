/** The subsystems on top of the store and the network, in the order in which they are opened. */

import { openBackups } from "../apps/data/backup/open.ts";
import { openVolumes } from "../apps/data/volumes/open.ts";
import { openProjects } from "../apps/deploy/projects/open.ts";
import { openReboots } from "../apps/deploy/reboots/open.ts";
import { openServices } from "../apps/deploy/services/open.ts";
import { openAlerts } from "../apps/monitoring/alerts/open.ts";
import { openHealth } from "../apps/monitoring/health/open.ts";
import { openLogs } from "../apps/monitoring/logs/open.ts";
import { openUsage } from "../apps/monitoring/usage/open.ts";
import { openSessions } from "../apps/replicas/exec/open.ts";
import { openImages } from "../apps/replicas/images/open.ts";
import { openRuntime } from "../apps/replicas/runtime/open.ts";
import { openSecrets, serveSecrets } from "../apps/replicas/secrets/open.ts";
import { openStoreAccess } from "../apps/replicas/store-access/open.ts";
import { openTimeline } from "../apps/rollout/timeline/open.ts";
import { openBalancer } from "../apps/traffic/balancer/open.ts";
import { openCertificates } from "../apps/traffic/certificates/open.ts";
import { openDns } from "../apps/traffic/dns/open.ts";
import { openIngress, openIngressUnit } from "../apps/traffic/ingress/open.ts";
import { openIsolation } from "../apps/traffic/isolation/open.ts";
import type { AgentContext } from "../cluster/context.ts";
import { openUpgrades } from "./upgrade/open.ts";
import { openFormat } from "./upgrade/open-format.ts";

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
