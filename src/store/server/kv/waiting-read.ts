/** A read that waits for its barrier (replication/read-barriers.ts), and then for the end of a snapshot's installation. */
import type { Reply } from "../../../base/reply.ts";
import type { CallOptions } from "../../state/kv.ts";

type Read<Request, Response> = (request: Request, options: CallOptions, reply: Reply<Response>) => void;

export class WaitingRead<Request, Response> implements Reply<void> {
  private readonly request: Request;
  private readonly options: CallOptions;
  private readonly reply: Reply<Response>;
  private readonly read: Read<Request, Response>;
  private readonly installing: () => Promise<void> | null;

  constructor(
    request: Request,
    options: CallOptions,
    reply: Reply<Response>,
    read: Read<Request, Response>,
    installing: () => Promise<void> | null,
  ) {
    this.request = request;
    this.options = options;
    this.reply = reply;
    this.read = read;
    this.installing = installing;
  }

  /** Never throws for a failed read, because the Raft loop calls it. */
  resolve(): void {
    const installing = this.installing();
    if (installing === null) this.serve();
    else installing.then(this.serve.bind(this), this.reject.bind(this));
  }

  reject(error: unknown): void {
    this.reply.reject(error);
  }

  private serve(): void {
    try {
      this.read(this.request, this.options, this.reply);
    } catch (error) {
      this.reject(error);
    }
  }
}
