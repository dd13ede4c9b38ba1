/**
 * What a unit's log consists of. A frame is one piece of output as it was read, not a line:
 *
 *     length   seconds  nanoseconds  pid   bytes
 *     8 bytes  8        8            8     length
 *
 * little-endian, time since 1970, pid of the command whose output it is. A file may end in half a frame if the disk was full.
 */
const headBytes = 32;

export interface LogLine {
  /** Milliseconds since 1970-01-01 UTC. */
  readonly wallMs: number;
  readonly pid: number;
  readonly text: string;
}

/** Longest line that is put together from pieces. */
const lineBytesMax = 64 * 1024;

/** The lines of a log; a line has the time of its first piece. Reading may begin at any frame. */
export function logLines(log: Buffer): LogLine[] {
  const decoder = new LineDecoder();
  return decoder.push(log).concat(decoder.flush());
}

/** Decodes a log that is read in chunks of whole frames. */
export class LineDecoder {
  /** Unfinished lines by PID, because several commands of a unit may write at the same time. */
  readonly #begun = new Map<number, { wallMs: number; bytes: Buffer }>();

  /** The lines that end in this chunk. The caller may reuse the buffer. */
  push(log: Buffer): LogLine[] {
    const lines: LogLine[] = [];
    for (const { wallMs, pid, bytes } of frames(log)) {
      const before = this.#begun.get(pid);
      const whole = before ? Buffer.concat([before.bytes, bytes]) : bytes;
      const end = whole.length > lineBytesMax && !bytes.includes(10) ? whole.length : whole.lastIndexOf(10);
      const first = before?.wallMs ?? wallMs;
      if (end >= 0)
        for (const [i, text] of whole.toString("utf8", 0, end).split("\n").entries())
          lines.push({ wallMs: i === 0 ? first : wallMs, pid, text });
      const rest = whole.subarray(end + 1);
      if (rest.length > 0)
        this.#begun.set(pid, { wallMs: end < 0 ? first : wallMs, bytes: Buffer.from(rest) });
      else this.#begun.delete(pid);
    }
    return lines;
  }

  /** Ends the unfinished lines. */
  flush(): LogLine[] {
    const lines = [...this.#begun].map(([pid, { wallMs, bytes }]) => ({
      wallMs,
      pid,
      text: bytes.toString("utf8"),
    }));
    this.#begun.clear();
    return lines;
  }
}

/** How many bytes whole frames take: what follows is still being written, or was cut off. */
export function wholeFrameBytes(log: Buffer): number {
  let at = 0;
  while (at + headBytes <= log.length) {
    const next = at + headBytes + Number(log.readBigUInt64LE(at));
    if (next > log.length) break;
    at = next;
  }
  return at;
}

function* frames(log: Buffer): Generator<{ wallMs: number; pid: number; bytes: Buffer }> {
  for (let at = 0; at + headBytes <= log.length; ) {
    const length = Number(log.readBigUInt64LE(at));
    const wallMs = Number(log.readBigInt64LE(at + 8)) * 1000 + Number(log.readBigInt64LE(at + 16)) / 1e6;
    const pid = Number(log.readBigInt64LE(at + 24));
    yield { wallMs, pid, bytes: log.subarray(at + headBytes, at + headBytes + length) };
    at += headBytes + length;
  }
}
