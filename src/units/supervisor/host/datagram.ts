/** recvmsg(2) with the credentials of the sender, through koffi. */

/** A message and who sent it. */
export interface Datagram {
  readonly pid: number;
  readonly text: string;
}

const bytesMax = 4096;
/** For the credentials and nothing else: descriptors that somebody sends along are closed by the kernel, not left with us. */
const controlBytes = 32;

/** Reads one datagram at a time; null if there is none. */
export class DatagramReader {
  readonly #header = Buffer.allocUnsafeSlow(56).fill(0);
  readonly #vector = Buffer.allocUnsafeSlow(16);
  readonly #control = Buffer.allocUnsafeSlow(controlBytes);
  readonly #bytes = Buffer.allocUnsafeSlow(bytesMax);
  readonly #recvmsg: (socket: number, header: Buffer) => number;

  constructor(recvmsg: (socket: number, header: Buffer) => number, address: (buffer: Buffer) => bigint) {
    this.#recvmsg = recvmsg;
    // struct iovec, then struct msghdr: name, its length, vector, its length, control, its length, flags.
    this.#vector.writeBigUInt64LE(address(this.#bytes), 0);
    this.#vector.writeBigUInt64LE(BigInt(bytesMax), 8);
    this.#header.writeBigUInt64LE(address(this.#vector), 16);
    this.#header.writeBigUInt64LE(1n, 24);
    this.#header.writeBigUInt64LE(address(this.#control), 32);
  }

  read(socket: number): Datagram | null {
    this.#header.writeBigUInt64LE(BigInt(controlBytes), 40);
    this.#control.fill(0);
    const length = this.#recvmsg(socket, this.#header);
    if (length < 0) return null;
    // struct cmsghdr takes 16 bytes; struct ucred begins with the pid.
    return { pid: this.#control.readInt32LE(16), text: this.#bytes.toString("utf8", 0, length) };
  }
}
