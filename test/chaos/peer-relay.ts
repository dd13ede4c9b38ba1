/** A TCP relay in front of a member's peer port, which delays or drops traffic without root. */
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";

export class PeerRelay {
  /** Added to each direction of every connection. */
  delayMs = 0;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #isDropping = false;

  private constructor(memberPort: number) {
    this.#server = createServer({ noDelay: true }, (peer) => {
      const member = connect({ port: memberPort, host: "127.0.0.1", noDelay: true });
      this.#forward(peer, member);
      this.#forward(member, peer);
    });
  }

  static async listen(ports: { relay: number; member: number }): Promise<PeerRelay> {
    const relay = new PeerRelay(ports.member);
    await once(relay.#server.listen(ports.relay, "127.0.0.1"), "listening");
    return relay;
  }

  /** Discards all traffic until the returned function is called. That closes the connections, because TCP never delivers a gap. */
  drop(): () => void {
    this.#isDropping = true;
    return () => {
      this.#isDropping = false;
      this.#disconnect();
    };
  }

  close(): void {
    this.#server.close();
    this.#disconnect();
  }

  #disconnect(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #forward(from: Socket, to: Socket): void {
    // One chain keeps the chunks in order when the delay changes.
    let previous: Promise<unknown> = Promise.resolve();
    const afterDelay = (action: () => void): void => {
      const due = this.delayMs > 0 ? pause(this.delayMs) : undefined;
      previous = previous.then(() => due).then(action);
    };
    this.#sockets.add(from);
    from.on("data", (chunk) => {
      if (this.#isDropping) return;
      afterDelay(() => {
        if (!to.write(chunk)) from.pause();
      });
    });
    to.on("drain", () => from.resume());
    // The close event follows every error.
    from.on("error", () => {});
    from.on("close", () => {
      this.#sockets.delete(from);
      afterDelay(() => to.destroySoon());
    });
  }
}
