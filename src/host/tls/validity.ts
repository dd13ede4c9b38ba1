/** The validity periods of certificate files. */
import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { certificateBlocks } from "./trust.ts";

export interface CertificateFile {
  /** `client` and `peer` are those of the ports; `outgoing` is presented to the client ports of servers. */
  readonly use: `${"client" | "peer" | "outgoing"}${"" | "-ca"}`;
  readonly path: string;
  readonly isCa: boolean;
}

/** Milliseconds since 1970. */
export interface Validity {
  readonly from: number;
  readonly until: number;
}

/** Parsing takes a quarter of a millisecond for each, and a system bundle has over a hundred. */
const bundleCertificatesMax = 8;

/** Of the first certificate; in a CA bundle, of the one that expires last, because bundles keep retired CAs. Rejects if there is none. */
export async function readValidity({ path, isCa }: CertificateFile): Promise<Validity> {
  const blocks = certificateBlocks(await readFile(path)).slice(0, isCa ? bundleCertificatesMax : 1);
  if (blocks.length === 0) throw new Error("the file holds no certificate");
  return blocks
    .map((block) => new X509Certificate(block))
    .map(({ validFromDate, validToDate }) => ({
      from: validFromDate.getTime(),
      until: validToDate.getTime(),
    }))
    .reduce((latest, each) => (each.until > latest.until ? each : latest));
}
