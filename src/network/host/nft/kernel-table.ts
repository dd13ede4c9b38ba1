/** Writes one table, and notices when another program changes it. */
import { Commands } from "../../../host/command/commands.ts";
import type { Libc } from "../netlink/libc.ts";
import { decodeAttributes, type Message, readString } from "../netlink/message.ts";
import { NotificationSocket, nftablesNews } from "../netlink/notification-socket.ts";
import { hasTable } from "../service-routing.ts";
import { Nft } from "./nft.ts";

/** NFT_MSG_NEWGEN ends the notifications of a transaction. All others have the table's name as their first attribute. */
const endOfTransaction = 0xa0f;

type TableName = Parameters<typeof hasTable>[1];

export class KernelTable {
  readonly nft = new Nft({ commands: new Commands() });
  readonly #table: TableName;
  readonly #subject: string;
  readonly #libc: Libc;
  readonly #damaged: () => void;
  #socket: NotificationSocket | null = null;
  /** Our own transactions whose notifications have not been read yet. Any further one is another program's. */
  #expected = 0;
  #isTouched = false;
  /** Set until the notifications of the last `replace` have been read. */
  #replacing: Promise<void> | null = null;

  /** `subject` names the rules in errors. */
  constructor(options: { table: TableName; subject: string }, modules: { libc: Libc; damaged: () => void }) {
    this.#table = options.table;
    this.#subject = options.subject;
    this.#libc = modules.libc;
    this.#damaged = modules.damaged;
  }

  exists(): boolean {
    return hasTable(this.#libc, this.#table);
  }

  /** `script` replaces the whole table. The socket is opened first, so that a change right after the script is noticed. */
  async replace(script: string): Promise<void> {
    this.#listen();
    this.#expected = 1;
    this.#replacing = this.nft.applyScript(`write the ${this.#subject} rules`, script);
    await this.#replacing;
  }

  /** After a failure, the next call must be `replace`. */
  async update(script: string): Promise<void> {
    this.#expected++;
    await this.nft.applyScript(`update the ${this.#subject} rules`, script);
  }

  async remove(): Promise<void> {
    this.close();
    await this.nft.apply(`remove the ${this.#subject} rules`, [
      { add: { table: this.#table } },
      { delete: { table: this.#table } },
    ]);
  }

  close(): void {
    this.#socket?.close();
    this.#socket = null;
    this.#expected = 0;
    this.#isTouched = false;
    this.#replacing = null;
  }

  #listen(): void {
    this.close();
    const sink = { notified: (message: Message) => this.#notified(message), overrun: () => this.#overrun() };
    this.#socket = new NotificationSocket(this.#libc, sink, nftablesNews);
  }

  /** A large table overflows the socket with its own notifications. Writing it again would never end. */
  #overrun(): void {
    const replacing = this.#replacing;
    if (!replacing) {
      this.#damaged();
      return;
    }
    this.close();
    this.#replacing = replacing;
    const reopen = (): void => {
      if (this.#replacing !== replacing) return;
      this.#listen();
      if (!this.exists()) this.#damaged();
    };
    // `replace` reports a failure.
    replacing.then(reopen).catch(() => {});
  }

  #notified({ type, body }: Message): void {
    if (type !== endOfTransaction) {
      if (this.#isTouched) return;
      const name = decodeAttributes(body, 4).get(1);
      this.#isTouched = name !== undefined && readString(name) === this.#table.name;
    } else if (this.#isTouched) {
      this.#isTouched = false;
      this.#replacing = null;
      if (this.#expected > 0) this.#expected--;
      else this.#damaged();
    }
  }
}
