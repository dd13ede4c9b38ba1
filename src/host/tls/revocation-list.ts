/**
 * The certificates that a revocation list names (RFC 5280, 5), by serial number. As etcd we only look whether a number is
 * in it: the file is the operator's own, and one that is out of date still counts.
 */

const label = /-----BEGIN X509 CRL-----([^-]+)-----END X509 CRL-----/g;

/**
 * Upper-case hexadecimal, as node's X509Certificate has them. Takes PEM, of several authorities too, or DER; throws RangeError for
 * anything else.
 */
export function revokedSerials(file: Buffer): Set<string> {
  const texts = [...file.toString("latin1").matchAll(label)];
  const lists = texts.length === 0 ? [file] : texts.map(([, text]) => Buffer.from(text!, "base64"));
  return new Set(lists.flatMap(serialsOf));
}

const tags = { integer: 0x02, utcTime: 0x17, generalizedTime: 0x18, sequence: 0x30 };

/**
 * The DER elements that follow each other in these bytes. Throws RangeError if one is cut off. The ASN.1 library takes ten times
 * as long over a large list, and a reload blocks the event loop, so this does not use it.
 */
function* elements(bytes: Buffer): Generator<{ readonly tag: number; readonly body: Buffer }> {
  for (let at = 0; at < bytes.length; ) {
    const tag = bytes.readUInt8(at++);
    let length = bytes.readUInt8(at++);
    if (length >= 0x80) {
      const digits = length & 0x7f;
      length = bytes.readUIntBE(at, digits);
      at += digits;
    }
    if (at + length > bytes.length) throw new RangeError("truncated DER element");
    yield { tag, body: bytes.subarray(at, at + length) };
    at += length;
  }
}

function serialsOf(der: Buffer): string[] {
  const [list] = elements(der);
  const [body] = elements(list?.body ?? der);
  if (list?.tag !== tags.sequence || body?.tag !== tags.sequence)
    throw new RangeError("not a revocation list");
  const fields = [...elements(body.body)];
  // Version, algorithm, issuer, one or two times; then the list, if anything was revoked.
  const lastTime = fields.findLastIndex(({ tag }) => tag === tags.utcTime || tag === tags.generalizedTime);
  if (lastTime < 0) throw new RangeError("not a revocation list");
  const revoked = fields[lastTime + 1];
  if (revoked?.tag !== tags.sequence) return [];
  return [...elements(revoked.body)].map((entry) => serialOf(entry.body));
}

function serialOf(entry: Buffer): string {
  const [serial] = elements(entry);
  if (serial?.tag !== tags.integer) throw new RangeError("revocation list entry has no serial number");
  return plainSerial(serial.body.toString("hex"));
}

/** Without leading zeros, which the two sides write differently. */
export function plainSerial(hex: string): string {
  return hex.toUpperCase().replace(/^0+(?=.)/, "");
}
