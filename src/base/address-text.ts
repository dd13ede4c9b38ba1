/** Network addresses as operators write and read them. */

/** Fills in the host of `:2379` or `http://:2379`. Go's dialer takes an empty host for this machine. */
export function withHost(endpoint: string, host = "127.0.0.1"): string {
  return endpoint.replace(/^(https?:\/\/)?(?=:\d)/i, `$1${host}`);
}

/** The same for a flag that otherwise needs a scheme. */
export function localUrl(endpoint: string): string {
  return withHost(endpoint.startsWith(":") ? `http://${endpoint}` : endpoint);
}

/** A listener on both IP families reports an IPv4 client as `::ffff:10.0.0.1`. */
export function unmapped(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/i, "");
}
