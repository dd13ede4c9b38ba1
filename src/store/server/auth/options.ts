/** The options of authentication. */

/** The signature algorithms of JSON Web Tokens (RFC 7518, RFC 8037) that etcd knows. */
export const signMethods = [
  "RS256",
  "RS384",
  "RS512",
  "PS256",
  "PS384",
  "PS512",
  "ES256",
  "ES384",
  "ES512",
  "HS256",
  "HS384",
  "HS512",
  "EdDSA",
] as const;

export type SignMethod = (typeof signMethods)[number];

export interface JwtOptions {
  readonly type: "jwt";
  readonly signMethod: SignMethod;
  /** At least one of the two. Without a private key this member verifies tokens and gives none. */
  readonly publicKeyPath: string | undefined;
  readonly privateKeyPath: string | undefined;
  readonly ttlMs: number;
}

export interface SimpleTokenOptions {
  readonly type: "simple";
  /** Since the last use. */
  readonly ttlMs: number;
}

export interface AuthOptions {
  readonly token: SimpleTokenOptions | JwtOptions;
  /** Rounds of bcrypt, as a power of two. */
  readonly bcryptCost: number;
}
