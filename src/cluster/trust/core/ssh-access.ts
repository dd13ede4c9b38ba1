/** The ssh keys of credentials, which may only forward connections to the servers' API. See AUTHORIZED_KEYS FILE FORMAT in sshd(8). */
import { TrustError } from "./errors.ts";
import { clientPort, type TrustState } from "./records.ts";

export const sshUser = "argosy-api";
export const sshKeyBytesMax = 4096;

/** Returns the type and the key of a .pub file, without its comment. Never quotes the text. Throws TrustError. */
export function checkedSshKey(text: string): string {
  const line = text.replace(/^#.*/gm, "").replaceAll("\u00a0", " ").trim();
  if (line === "" || /[ \t]AAAA.*[ \t]AAAA/s.test(line))
    throw new TrustError(
      "trust.invalid",
      `expected one ssh key, but the file has ${line ? "several" : "none"}`,
    );
  const [, type = "", data = ""] =
    /^((?:ssh|ecdsa|sk)-[\w@.-]+)[ \t]+([\w+/]+=*)(?:[ \t].*)?$/.exec(line) ?? [];
  const blob = Buffer.from(data, "base64");
  // The key is a list of strings, each after its length, and the first repeats the type (RFC 4253, section 6.6).
  let end = 0;
  while (end + 4 <= blob.length) end += 4 + blob.readUInt32BE(end);
  const isWhole =
    end === blob.length && end > 4 + type.length && blob.toString("latin1", 4, 4 + type.length) === type;
  if (isWhole && !/-cert-|-dss$/.test(type)) return `${type} ${blob.toString("base64")}`;
  const problem = /PRIVATE KEY|^PuTTY/.test(text)
    ? "the ssh key is a private key; pass the public one, from the .pub file"
    : "the ssh key is not one complete line such as ssh-ed25519 AAAA..., or has options, or is a certificate or a DSA key; convert other formats with ssh-keygen -i";
  throw new TrustError("trust.invalid", problem);
}

export function authorizedKeys({ credentials, hosts }: Pick<TrustState, "credentials" | "hosts">): string[] {
  const options = [
    "restrict",
    "port-forwarding",
    'command="/bin/false"',
    // sshd has no option that forbids only reverse forwarding, but this user cannot listen on that port.
    'permitlisten="localhost:1"',
    ...hosts.flatMap(({ role, address }) =>
      role === "server" ? `permitopen="${address}:${clientPort}"` : [],
    ),
  ].join();
  // Without any permitopen, a key could reach everything.
  if (!options.includes("permitopen")) return [];
  return credentials.flatMap(({ name, sshKey }) => (sshKey ? `${options} ${sshKey} ${name}` : []));
}
