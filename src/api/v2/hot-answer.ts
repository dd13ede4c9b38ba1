/** An answer on the short way to /v2/keys: bytes for the socket, in one write where it can be. */
import type { HotSocket } from "./hot-socket.ts";
import type { AnswerPosition, KeysAnswer } from "./keys-answer.ts";
import type { KeysPort } from "./keys-port.ts";
import type { TextWriter } from "./text-writer.ts";

const nothing = (): void => {};

export class HotAnswer implements KeysAnswer {
  onDrain: () => void = nothing;
  onClose: () => void = nothing;
  readonly #hasBody: boolean;
  readonly #port: KeysPort;
  readonly #socket: HotSocket;
  readonly #owner: { answered(): void };
  #isOver = false;

  /** One for each request: not in an object, which would be one more. */
  constructor(hasBody: boolean, port: KeysPort, socket: HotSocket, owner: { answered(): void }) {
    this.#hasBody = hasBody;
    this.#port = port;
    this.#socket = socket;
    this.#owner = owner;
  }

  whole(status: number, position: AnswerPosition, body: Uint8Array): void {
    const { heads, output } = this.#port;
    heads.write(output.begin(), status, position, body.length);
    if (this.#hasBody) output.bytes(body);
    this.#socket.write(output.take());
    this.#finish();
  }

  begin(position: AnswerPosition): void {
    const { heads, output } = this.#port;
    heads.write(output.begin(), 200, position, null);
    this.#socket.write(output.take());
  }

  write(text: string): boolean {
    if (this.#isOver || text === "" || !this.#hasBody) return true;
    this.#socket.write(chunk(this.#port.output.begin(), text).take());
    return !this.#socket.needsDrain;
  }

  end(text: string): void {
    if (this.#isOver) return;
    if (this.#hasBody) {
      const output = this.#port.output.begin();
      if (text !== "") chunk(output, text);
      this.#socket.write(chunk(output, "").take());
    }
    this.#finish();
  }

  break(): void {
    this.#isOver = true;
    this.#socket.reclaim().destroy();
  }

  #finish(): void {
    this.#isOver = true;
    this.#owner.answered();
  }
}

/** An empty one is the last (RFC 9112, 7.1). */
function chunk(to: TextWriter, text: string): TextWriter {
  return to.ascii(Buffer.byteLength(text).toString(16)).ascii("\r\n").text(text).ascii("\r\n");
}
