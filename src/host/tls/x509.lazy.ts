/** The X.509 and ASN.1 libraries. Load them with `loadX509` (x509.ts). */
export { AsnConvert, OctetString } from "@peculiar/asn1-schema";
export * from "@peculiar/asn1-x509";
