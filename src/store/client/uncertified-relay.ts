/**
 * A worker's second connection to the servers, without its client certificate, for the requests of clients that presented none.
 * Servers that require certificates reject it, so the worker's port is no way around them. Servers that require none serve it.
 */

import { type Clock, type Logger, silent } from "../../base/ports.ts";
import { type Dialing, dialing } from "../../host/tls/dialing.ts";
import type { DialTls } from "../../host/tls/port-tls.ts";
import type { Metadata } from "../api/transport/grpc-method.ts";
import { type Gate, gateElsewhere } from "../api/v3/gate.ts";
import type { Caller } from "../state/kv.ts";
import { GrpcCode } from "../state/wire/grpc-code.ts";
import { kvErrorOfStatus } from "../state/wire/status.ts";
import { RemoteKv } from "./remote-kv.ts";

export const certificateRequired =
  "the servers require a client certificate, and this worker does not share its own; connect to a server with your " +
  "certificate, or start the worker with --cert-file, --key-file and --trusted-ca-file and only https addresses, or with --share-servers-cert";

export class UncertifiedRelay implements Gate {
  readonly kv: RemoteKv;
  readonly tls: Dialing;
  readonly #own: RemoteKv;

  /** `own` is the connection that presents the certificate. Connects at the first request. */
  constructor(
    options: {
      readonly endpoints: readonly string[];
      readonly requestTimeoutMs: number;
      readonly dial: DialTls;
    },
    modules: { readonly own: RemoteKv; readonly clock: Clock; readonly logger: Logger },
  ) {
    const { dial, ...remote } = options;
    this.tls = dialing({ ...dial, tls: { ...dial.tls, certFile: undefined, keyFile: undefined } }, modules);
    // Rejected handshakes are expected here, and each client is told the cause.
    this.kv = new RemoteKv({ ...remote, tls: this.tls }, { clock: modules.clock, logger: silent });
    this.#own = modules.own;
  }

  /** True if the servers accept the worker's connection but not this one. Lets a request fail at once with the cause, instead of timing out. */
  async isRejected(): Promise<boolean> {
    return !(await this.kv.canConnect()) && (await this.#own.canConnect());
  }

  async admit(path: string, metadata: Metadata): Promise<Caller> {
    if (await this.isRejected())
      throw kvErrorOfStatus({ code: GrpcCode.PERMISSION_DENIED, message: certificateRequired });
    return gateElsewhere.admit(path, metadata);
  }
}
