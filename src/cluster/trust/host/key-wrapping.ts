/** Encrypts the cluster key for one server, or with another cluster key (docs/internals/format-trust.md). */
import {
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
} from "node:crypto";
import { utf8 } from "../../../base/bytes.ts";
import { TrustError } from "../core/errors.ts";
import { seal, unseal } from "./ca.ts";

/** An X25519 private key in PEM format. */
export function newEncryptionKey(): string {
  return generateKeyPairSync("x25519").privateKey.export({ type: "pkcs8", format: "pem" }).toString();
}

/** 32 bytes in base64url. */
export function publicEncryptionKey(privateKey: string): string {
  return createPublicKey(privateKey).export({ format: "jwk" }).x!;
}

/** Only the holder of the private key of `recipient` can decrypt the result. Throws TrustError. */
export function wrapForServer(clusterKey: string, recipient: string): string {
  const ephemeral = newEncryptionKey();
  const sender = publicEncryptionKey(ephemeral);
  return `${sender}.${seal(utf8.encode(clusterKey), sharedKey(ephemeral, recipient, sender + recipient))}`;
}

/** Throws TrustError. */
export function unwrapAsServer(wrapped: string, privateKey: string): string {
  const [sender = "", sealed = ""] = wrapped.split(".");
  return utf8.decode(unseal(sealed, sharedKey(privateKey, sender, sender + publicEncryptionKey(privateKey))));
}

function sharedKey(own: string, peer: string, salt: string): Buffer {
  try {
    const publicKey: KeyObject = createPublicKey({
      format: "jwk",
      key: { kty: "OKP", crv: "X25519", x: peer },
    });
    const secret = diffieHellman({ privateKey: createPrivateKey(own), publicKey });
    return Buffer.from(hkdfSync("sha256", secret, salt, "argosy cluster key 1", 32));
  } catch (cause) {
    const advice = "delete tls/encryption.key on the server that reported it, and restart its agent";
    throw new TrustError("trust.conflict", `${peer} is not a valid X25519 key; ${advice}`, cause);
  }
}
