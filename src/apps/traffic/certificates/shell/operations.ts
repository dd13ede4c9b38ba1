/** The certificate commands. They run on the leader, and creating them starts its loop. */
import { printable } from "../../../../base/printable.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { certificateKeys, nameRecordIn } from "../core/records.ts";
import { type CertificateView, certificateOfHost, certificateViews } from "../core/views.ts";
import { CertificateManager } from "./manager.ts";
import type { CertificateModules } from "./ports.ts";
import { CertificateStore, type Leadership } from "./store.ts";
import { Uploads } from "./uploads.ts";

export class CertificateOperations {
  readonly #store: CertificateStore;
  readonly #manager: CertificateManager;
  readonly #uploads: Uploads;
  readonly #modules: CertificateModules;

  constructor(leader: Leadership, modules: CertificateModules) {
    this.#store = new CertificateStore(leader, modules.secrets);
    this.#manager = new CertificateManager(this.#store, modules);
    this.#uploads = new Uploads(this.#store, modules);
    this.#modules = modules;
    leader.onRecords((keys) => {
      this.#manager.recordsChanged(keys);
      if (keys.has(certificateKeys.uploads)) this.#uploads.changed();
    });
  }

  async list(): Promise<CertificateView[]> {
    this.#manager.facts();
    return certificateViews(this.#store.records(), this.#manager.wanted.hosts, this.#modules.clock.wallMs());
  }

  async upload(pem: string): Promise<CertificateView> {
    const { names } = await this.#uploads.add(pem);
    const view = (await this.list()).find((each) => each.source === "uploaded" && each.names[0] === names[0]);
    if (view) return view;
    throw notFound(names[0]!);
  }

  /** An upload, or a certificate that no route uses. */
  async remove(name: string): Promise<CertificateView> {
    const views = await this.list();
    const uploads = views.filter(({ source, names }) => source === "uploaded" && names.includes(name));
    const view =
      uploads.find(({ names }) => names[0] === name) ??
      // An upload's key cannot be obtained again, so it does not go in place of the certificate that is listed under this name.
      views.find(({ names, state }) => names[0] === name && state === "unused") ??
      uploads[0] ??
      views.find(({ names }) => names[0] === name);
    if (!view) throw notFound(name);
    if (view.source === "uploaded") await this.#uploads.remove(view.names[0]!);
    else if (view.state !== "unused")
      throw conflict(
        `a route uses the certificate of ${name}; remove the route first, or replace the certificate with agent certificate renew ${name}`,
      );
    else await this.#store.changeName(name, (record) => ({ ...record, issued: undefined }));
    return view;
  }

  /** Ends the backoff, but not a pause that the CA has asked for. */
  async renew(name: string): Promise<CertificateView> {
    const facts = this.#manager.facts();
    if (!facts)
      throw conflict(
        "cannot read the ingress settings; upgrade all servers or run agent ingress set --reset",
      );
    const view = (): CertificateView =>
      certificateOfHost(this.#store.records(), name, this.#modules.clock.wallMs());
    const { source, state, names } = view();
    const isUploaded = source === "uploaded" && state === "valid";
    if (isUploaded && !nameRecordIn(facts.records, name)?.error)
      throw conflict(
        `the certificate of ${name} was uploaded; replace it with agent certificate upload FILE, or remove it to get one automatically`,
      );
    // A name that is served with a wildcard's certificate renews that one.
    const host = source !== "uploaded" && facts.wanted.sourceOf(names[0]!) ? names[0]! : name;
    if (!facts.wanted.sourceOf(host))
      throw new ServiceError(
        "services.not-found",
        `no HTTPS route has the host ${printable(name)}; see agent route list`,
      );
    await this.#manager.issuer.account.resume(facts.settings);
    await this.#store.changeName(host, (record) => ({
      ...record,
      forced: true,
      retryAt: undefined,
      error: (record.pause?.until ?? 0) > facts.wallMs ? record.error : undefined,
    }));
    this.#manager.retry(host);
    return view();
  }

  /** The certificate of the private CA, which is created if there is none. */
  async ca(): Promise<string> {
    return /^[\s\S]*?-----END CERTIFICATE-----\n/.exec(await this.#manager.issuer.privateCa())![0];
  }
}

function notFound(name: string): ServiceError {
  return new ServiceError(
    "services.not-found",
    `there is no certificate for ${printable(name)}; see agent certificate list`,
  );
}
