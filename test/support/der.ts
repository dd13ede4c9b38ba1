/** A DER writer (ITU-T X.690) for test certificates and CRLs. It is independent of the library that reads them in src/. */

export const tags = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectId: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
} as const;

export function element(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const body = Buffer.concat(parts);
  if (body.length < 0x80) return Buffer.concat([Buffer.from([tag, body.length]), body]);
  const digits = bytesOf(BigInt(body.length));
  return Buffer.concat([Buffer.from([tag, 0x80 | digits.length]), digits, body]);
}

export function sequence(...parts: readonly Uint8Array[]): Buffer {
  return element(tags.sequence, ...parts);
}

/** Not negative. */
export function integer(value: bigint): Buffer {
  const bytes = bytesOf(value);
  return element(tags.integer, ...(bytes[0]! >= 0x80 ? [Buffer.of(0)] : []), bytes);
}

/** `1.2.840` and so on. */
export function objectId(text: string): Buffer {
  const [first, second, ...rest] = text.split(".").map(Number);
  const digits = [first! * 40 + second!, ...rest].flatMap((arc) => {
    const septets = [arc & 0x7f];
    for (let left = arc >>> 7; left > 0; left >>>= 7) septets.unshift(0x80 | (left & 0x7f));
    return septets;
  });
  return element(tags.objectId, Buffer.from(digits));
}

/** Whole bytes. */
export function bitString(bytes: Uint8Array): Buffer {
  return element(tags.bitString, Buffer.of(0), bytes);
}

/** As certificates have it (RFC 5280, 4.1.2.5): two digits for the year until 2049. */
export function time(at: Date): Buffer {
  const digits = at.toISOString().replace(/[-:T]|\.\d+/g, "");
  const short = at.getUTCFullYear() < 2050;
  return element(
    short ? tags.utcTime : tags.generalizedTime,
    Buffer.from(short ? digits.slice(2) : digits, "latin1"),
  );
}

function bytesOf(value: bigint): Buffer {
  const digits = value.toString(16);
  return Buffer.from(digits.length % 2 === 0 ? digits : `0${digits}`, "hex");
}
