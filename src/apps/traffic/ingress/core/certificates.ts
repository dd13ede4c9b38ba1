/** The certificates that HAProxy presents: their files, and their changes through the runtime API. */
import { digest, proxyFiles, secretKey } from "./names.ts";
import type { SecretRef } from "./state.ts";

export interface Presented extends SecretRef {
  readonly hosts: readonly string[];
  /** It stays the same across renewals. */
  readonly file: string;
}

export interface RuntimeCommand {
  readonly command: string;
  /** Occurs in the response if the command succeeded. */
  readonly success: string;
}

/** Each host gets its wanted certificate if that is usable, and otherwise keeps the one that it has. */
export function chooseCertificates(
  wanted: readonly Omit<Presented, "file">[],
  current: readonly Presented[],
  isUsable: (certificate: SecretRef) => boolean,
): Presented[] {
  const currentOf = new Map(current.flatMap((each) => each.hosts.map((host) => [host, each] as const)));
  const choices = wanted.flatMap((certificate) =>
    certificate.hosts.flatMap((host) => {
      const chosen = isUsable(certificate) ? certificate : currentOf.get(host);
      return chosen && /^[a-z0-9*][a-z0-9.-]*$/.test(host) ? { host, chosen } : [];
    }),
  );
  return Array.from(Map.groupBy(choices, ({ chosen }) => secretKey(chosen)).values(), (group) => {
    const { name, version } = group[0]!.chosen;
    const hosts = group.map(({ host }) => host).sort();
    const known = currentOf.get(hosts[0]!);
    const isSame = known?.name === name && `${known.hosts}` === `${hosts}`;
    return { name, version, hosts, file: isSame ? known.file : `${digest(`${name} ${hosts}`)}.pem` };
  });
}

/** Only the PEM blocks, because an empty line would end the payload of a runtime command. Null without a certificate and a key. */
export function cleanPem(text: string): string | null {
  const pattern =
    /-----BEGIN (CERTIFICATE|(?:RSA |EC )?PRIVATE KEY)-----([A-Za-z0-9+/=\s]+)-----END \1-----/g;
  const blocks = Array.from(text.matchAll(pattern), ([, label, body]) => {
    const lines = body!.replace(/\s/g, "").replace(/.{1,64}/g, "$&\n");
    return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
  }).join("");
  return blocks.includes("CERTIFICATE-") && blocks.includes("KEY-") ? blocks : null;
}

function pathOf(directory: string, { file }: Presented): string {
  return `${directory}/${proxyFiles.certificates}/${file}`;
}

/** The listed hosts replace the names in the certificate. */
export function certificateList(directory: string, certificates: readonly Presented[]): string {
  return certificates.map((each) => `${pathOf(directory, each)} ${each.hosts.join(" ")}\n`).join("");
}

export interface CertificateChanges {
  readonly added: readonly Presented[];
  readonly renewed: readonly Presented[];
  readonly removed: readonly Presented[];
}

export function certificateChanges(
  current: readonly Presented[],
  next: readonly Presented[],
): CertificateChanges {
  const versions = new Map(current.map(({ file, version }) => [file, version]));
  const kept = new Set(next.map(({ file }) => file));
  return {
    added: next.filter(({ file }) => !versions.has(file)),
    renewed: next.filter(({ file, version }) => (versions.get(file) ?? version) !== version),
    removed: current.filter(({ file }) => !kept.has(file)),
  };
}

/** Removals come last, so that a host that moves to another certificate always has one. */
export function certificateCommands(
  directory: string,
  { added, renewed, removed }: CertificateChanges,
  pemOf: (certificate: Presented) => string,
): RuntimeCommand[] {
  const list = `${directory}/${proxyFiles.certificateList}`;
  const update = (each: Presented): RuntimeCommand[] => [
    { command: `set ssl cert ${pathOf(directory, each)} <<\n${pemOf(each)}`, success: "Transaction" },
    { command: `commit ssl cert ${pathOf(directory, each)}`, success: "Success!" },
  ];
  return [
    ...renewed.flatMap(update),
    ...added.flatMap((each) => [
      { command: `new ssl cert ${pathOf(directory, each)}`, success: "New empty" },
      ...update(each),
      { command: `add ssl crt-list ${list} <<\n${certificateList(directory, [each])}`, success: "Success!" },
    ]),
    ...removed.flatMap((each) => [
      { command: `del ssl crt-list ${list} ${pathOf(directory, each)}`, success: "deleted in" },
      { command: `del ssl cert ${pathOf(directory, each)}`, success: "deleted!" },
    ]),
  ];
}
