/** The flags of auth (etcd.md 9.3, 9.5, 15.2): `--auth-token`, `--auth-token-ttl`, `--bcrypt-cost`. */

import { ConfigError } from "../../base/config-error.ts";
import type { AuthOptions, JwtOptions, SimpleTokenOptions } from "../../store/server/auth/options.ts";
import { signMethods } from "../../store/server/auth/options.ts";
import { type RunFlags, read } from "./flags.ts";
import { duration } from "./values.ts";

/** Throws ConfigError. */
export function parseAuth(flags: RunFlags): AuthOptions {
  return {
    token: parseToken(flags),
    bcryptCost: read(flags, "bcrypt-cost"),
  };
}

function parseToken(flags: RunFlags): SimpleTokenOptions | JwtOptions {
  const ttlSeconds = read(flags, "auth-token-ttl");
  const [type, ...rest] = read(flags, "auth-token").split(",");
  if (type === "simple") {
    if (rest.length > 0) throw invalid(`"simple" takes no options; use --auth-token-ttl`);
    return { type, ttlMs: ttlSeconds * 1000 };
  }
  if (type !== "jwt") throw invalid(`"${type}" is not simple or jwt`);
  return parseJwt(rest);
}

function parseJwt(parts: readonly string[]): JwtOptions {
  const given = new Map<string, string>();
  for (const part of parts) {
    const at = part.indexOf("=");
    if (at <= 0 || at === part.length - 1) throw invalid(`"${part}" is not of the form key=value`);
    const key = part.slice(0, at);
    if (!["pub-key", "priv-key", "sign-method", "ttl"].includes(key)) {
      throw invalid(`"${key}" is not one of pub-key, priv-key, sign-method, ttl`);
    }
    if (given.has(key)) throw invalid(`"${key}" is given twice`);
    given.set(key, part.slice(at + 1));
  }
  const method = given.get("sign-method");
  const signMethod = signMethods.find((known) => known === method);
  if (signMethod === undefined) {
    throw invalid(`sign-method ${method ?? "is missing; it"} must be one of ${signMethods.join(", ")}`);
  }
  const publicKeyPath = given.get("pub-key");
  const privateKeyPath = given.get("priv-key");
  if (signMethod.startsWith("HS") && privateKeyPath === undefined) {
    throw invalid(`${signMethod} needs priv-key=PATH, the file of the shared secret`);
  }
  if (publicKeyPath === undefined && privateKeyPath === undefined) {
    throw invalid("jwt needs priv-key=PATH to issue tokens, or pub-key=PATH to verify them");
  }
  const ttlMs = duration(5 * 60_000, [1000, 31_536_000_000]).parse("auth-token", given.get("ttl"));
  return { type: "jwt", signMethod, publicKeyPath, privateKeyPath, ttlMs };
}

function invalid(problem: string): ConfigError {
  return new ConfigError("auth-token", problem);
}
