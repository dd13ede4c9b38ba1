/**
 * The key that encrypts the private values of versions. It is an internal secret, so a new recovery key rewrites only this key, and no
 * version. It never changes, so a server reads it once.
 */
import { randomBytes } from "node:crypto";
import { utf8 } from "../../../../base/bytes.ts";
import { openEnvelope, sealEnvelope } from "../../../../host/envelope.ts";
import type { ValuesKey } from "../../../rollout/controller/shell/controller.ts";
import type { Secrets } from "./store.ts";

const secretName = ".values-key";

export class StoredValuesKey implements ValuesKey {
  readonly #secrets: Secrets;
  #key: Uint8Array | null = null;

  constructor(secrets: Secrets) {
    this.#secrets = secrets;
  }

  async load(): Promise<void> {
    if (this.#key !== null) return;
    const stored = await this.#secrets.readConstant(secretName);
    // An older read that found nothing may end after a newer one.
    this.#key ??= stored;
  }

  async create(): Promise<void> {
    if (this.#key === null) await this.#secrets.createConstant(secretName, randomBytes(32));
    await this.load();
  }

  seal(service: string, text: string): string | null {
    return this.#key && sealEnvelope(this.#key, utf8.encode(text), service).toString("base64");
  }

  open(service: string, sealed: string): string | null {
    const opened = this.#key && openEnvelope(this.#key, Buffer.from(sealed, "base64"), service);
    return opened && utf8.decode(opened);
  }
}
