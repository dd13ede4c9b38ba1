/** The real certificate loop, controller writes and secrets on a store in memory. */

import { LeaderAccess } from "../../../../../src/apps/deploy/services/shell/leader-access.ts";
import { Secrets } from "../../../../../src/apps/replicas/secrets/shell/store.ts";
import { storeKey } from "../../../../../src/apps/rollout/controller/core/records.ts";
import type { Controller } from "../../../../../src/apps/rollout/controller/shell/controller.ts";
import { ingressSettingsKey } from "../../../../../src/apps/spec/model/ingress.ts";
import { certificateKeys, nameRecordIn } from "../../../../../src/apps/traffic/certificates/core/records.ts";
import { servedCertificates } from "../../../../../src/apps/traffic/certificates/core/served.ts";
import { certificateOfHost } from "../../../../../src/apps/traffic/certificates/core/views.ts";
import { leadCertificates } from "../../../../../src/apps/traffic/certificates/shell/lead.ts";
import { CertificateOperations } from "../../../../../src/apps/traffic/certificates/shell/operations.ts";
import { prefixEnd, utf8 } from "../../../../../src/base/bytes.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { registryKeys } from "../../../../../src/units/core/registry.ts";
import { put } from "../../../../../src/units/core/registry-writes.ts";
import { RegistryView } from "../../../../../src/units/shell/registry-view.ts";
import { MemoryKv } from "../../../../support/memory-kv.ts";
import { routesWrite } from "../../../../support/model-ca.ts";

const values = "/_argosy/secrets/values/";
const under = (prefix: string) => ({ key: utf8.encode(prefix), range_end: prefixEnd(utf8.encode(prefix)) });

export async function certificateWorld(t, clock, ports, { hasClusterKey = true } = {}) {
  const kv = new MemoryKv();
  const host = { kv, clock, logger: silent };
  const view = new RegistryView(host);
  const secrets = new Secrets({ clusterKeys: hasClusterKey ? async () => ["key"] : null }, host);
  const controllers: Controller[] = [];
  const services = new LeaderAccess(host);
  const leader = leadCertificates(
    services,
    async (own) => new CertificateOperations(own, { ...ports, ...host, secrets }),
  );
  t.teardown(() => {
    for (const each of [...controllers, view]) each.close();
  });
  const write = async (request) => {
    const { revision } = (await kv.txn(request)).header;
    await view.reached(revision);
    return revision;
  };
  const records = () => view.registry.records;

  /** With `isUnaware`, the previous leader keeps running. */
  async function replaceLeader({ isUnaware = false } = {}) {
    if (!isUnaware) controllers.at(-1)?.close();
    const claim = await write({ success: [put(registryKeys.engineLeader(), "{}")] });
    const controller = services.startController({ view, claim: () => claim, informed: Promise.resolve() });
    controllers.push(controller);
    view.onChange((delta) => controller.registryChanged(delta));
  }

  await replaceLeader();
  return {
    ...{ kv, secrets, records, replaceLeader },
    isRunning: () => leader.isOpen,
    call: async (operation, ...args) => (await leader.local())[operation](...args),
    route: (routes, service?) => write(routesWrite(routes, service)),
    set: (settings) => write({ success: [put(storeKey(ingressSettingsKey), JSON.stringify(settings))] }),
    view: (name) => certificateOfHost(records(), name, clock.wallMs()),
    record: (name) => nameRecordIn(records(), name),
    revision: (name) => records().get(certificateKeys.name(name))?.revision,
    /** The chain and key that a proxy would present. */
    async served(name) {
      const [certificate] = servedCertificates(records(), [name], clock.wallMs());
      return certificate && utf8.decode(await secrets.readInternal(certificate.name, certificate.version));
    },
    /** One name for each stored version. */
    secretNames: async () =>
      (await kv.range(under(values))).kvs.map(
        ({ key }) => utf8.decode(key).slice(values.length).split("/")[0],
      ),
    deleteSecrets: () => kv.deleteRange(under(values)),
  };
}
