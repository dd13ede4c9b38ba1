/**
 * Environment variables that would change the behaviour of Node or of a bundled library. Operators set them for other programs, so the
 * executable ignores them: before Node starts, its entry point (build/entry-point.ts) turns their first letter to lower case. Programs that
 * we run for the user get the original names back.
 */

/** A prefix that ends in `=` is a whole name. SSL_CERT_FILE and SSL_CERT_DIR are left out on purpose: etcd honours them too. */
export const hiddenPrefixes: readonly string[] = [
  // Node and the libraries compiled into it
  "NODE_",
  "UV_",
  "OPENSSL_",
  "ICU_",
  "FORCE_COLOR=",
  "WATCH_REPORT_DEPENDENCIES=",
  // yargs, ws, yaml and koffi
  "YARGS_",
  "WS_NO_",
  "LOG_STREAM=",
  "LOG_TOKENS=",
  "DEBUG_ASYNC=",
  "LOG_TIMES=",
];

/** The environment that the process was started with. */
export function originalEnvironment(): Record<string, string | undefined> {
  return Object.fromEntries(Object.entries(process.env).map(([name, value]) => [originalName(name), value]));
}

function originalName(name: string): string {
  const capitalized = name.charAt(0).toUpperCase() + name.slice(1);
  return hiddenPrefixes.some((prefix) => `${capitalized}=`.startsWith(prefix)) ? capitalized : name;
}
