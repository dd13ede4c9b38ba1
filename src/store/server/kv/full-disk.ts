/**
 * Lets the agent's own transactions pass a NOSPACE alarm, because removing a service or a volume needs writes too. A full member has only
 * the preallocated rest of its log, so automatic writes get a small budget, which each command that frees space renews.
 */
import { txnCost } from "../../state/cost.ts";
import { KvError } from "../../state/errors.ts";
import type { CallOptions } from "../../state/kv.ts";
import * as wire from "../../state/wire/messages.ts";
import type { Init } from "../../state/wire/protobuf.ts";

type Request = Init<wire.TxnRequest>;

export interface FullDiskModules {
  readonly txn: (request: Request, options: CallOptions) => Promise<wire.TxnResponse>;
  readonly txnDespiteAlarm: (request: Request, options: CallOptions) => Promise<wire.TxnResponse>;
  readonly fitsQuota: (bytes: number) => boolean;
}

export const automaticBytesMax: number = 256 * 1024;

export class FullDiskWrites {
  readonly #modules: FullDiskModules;
  #spentBytes = 0;

  constructor(modules: FullDiskModules) {
    this.#modules = modules;
  }

  async txn(request: Request, options: CallOptions): Promise<wire.TxnResponse> {
    const { txn, txnDespiteAlarm, fitsQuota } = this.#modules;
    const cost = (): number => txnCost(wire.TxnRequest.decode(wire.TxnRequest.encode(request)));
    try {
      const response = await txn(request, options);
      // A deletion succeeds during an alarm too, and so does not show that the alarm has ended.
      if (this.#spentBytes > 0 && (options.onFullDisk === "command" || cost() > 0)) this.#spentBytes = 0;
      return response;
    } catch (error) {
      if (!(error instanceof KvError && error.code === "kv.no-space")) throw error;
      if (options.onFullDisk === "command") this.#spentBytes = 0;
      const bytes = cost();
      if (this.#spentBytes >= automaticBytesMax || !fitsQuota(bytes)) throw error;
      this.#spentBytes += bytes;
      return txnDespiteAlarm(request, options);
    }
  }
}
