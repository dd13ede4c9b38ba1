/** A service with StoreAccess= in an `initializedCluster`, whose hosts run no units. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { settingsOptions } from "../../src/apps/spec/model/replica-unit.ts";
import { newKeyPair } from "../../src/cluster/trust/host/ca.ts";
import { rawRequest } from "./raw-request.ts";

export function deployService({ directory, must }, name: string, access = "yes"): Promise<string> {
  const text = `[Service]\nExecStart=/bin/true\n[X-Deploy]\nReplicas=0\nStoreAccess=${access}\n`;
  const path = join(directory, `${name}.service`);
  writeFileSync(path, text);
  return must(`deploy ${path}`);
}

/** Deploys the service, and assigns a unit with its settings to the worker. */
export async function assignService(cluster, service: string, worker): Promise<void> {
  await deployService(cluster, service);
  const options = [
    { section: "Service", name: "ExecStart", value: "/bin/true" },
    { section: "X-Fleet", name: "Lost", value: "wait" },
    ...settingsOptions({ service, storeAccess: true } as never),
  ];
  const unit = `${service}-client.service`;
  const body = JSON.stringify({ desiredState: "loaded", options });
  await rawRequest(`unix://${cluster.socketOf("s1")}`, "PUT", `/fleet/v1/units/${unit}`, body);
  await cluster.must(`put /_coreos.com/fleet/job/${unit}/target ${worker.machineId}`);
}

export async function serviceCertificate(cluster, service: string, worker) {
  const { publicKey, privateKey } = newKeyPair();
  const path = `/self/store-access/${service}-client.service`;
  const { status, text } = await cluster.call(1, worker.tls, "POST", path, { publicKey });
  if (status !== 200) throw new Error(text);
  return { cert: JSON.parse(text).certificate, key: privateKey };
}
