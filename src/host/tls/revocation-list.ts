/**
 * The certificates that a revocation list names (RFC 5280, 5), by serial number. As etcd we only look whether a number is
 * in it: the file is the operator's own, and one that is out of date still counts.
 */
import { loadX509, type X509 } from "./x509.ts";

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

/** Walks the ASN.1 tree: mapping it to the library's CertificateList takes about twice as long, and a reload blocks the event loop. */
function serialsOf(der: Buffer): string[] {
  const { asn1 } = loadX509();
  const fieldsOf = (node: X509.asn1.AsnType | undefined): X509.asn1.AsnType[] =>
    node instanceof asn1.Sequence ? node.valueBlock.value : [];
  // The default limits would reject a CRL of a few thousand entries.
  const limits = { maxNodes: Number.POSITIVE_INFINITY, maxContentLength: Number.POSITIVE_INFINITY };
  const { offset, result } = asn1.fromBER(der, { ...limits, parseEmbedded: false });
  const fields = fieldsOf(fieldsOf(result)[0]);
  // Version, algorithm, issuer, one or two times; then the list, if anything was revoked.
  const lastTime = fields.findLastIndex(
    (field) => field instanceof asn1.UTCTime || field instanceof asn1.GeneralizedTime,
  );
  if (offset < 0 || lastTime < 0) throw new RangeError("not a revocation list");
  return fieldsOf(fields[lastTime + 1]).map((entry) => {
    const [serial] = fieldsOf(entry);
    if (!(serial instanceof asn1.Integer)) throw new RangeError("revocation list entry has no serial number");
    return plainSerial(Buffer.from(serial.valueBlock.valueHexView).toString("hex"));
  });
}

/** Without leading zeros, which the two sides write differently. */
export function plainSerial(hex: string): string {
  return hex.toUpperCase().replace(/^0+(?=.)/, "");
}
