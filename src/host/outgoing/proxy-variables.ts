/** Follows the rules of Go's httpproxy package, as podman and restic do. Node's own lack address ranges, subdomains and loopback. */
import { BlockList, isIP } from "node:net";

export function proxyFor(url: URL, environment: NodeJS.ProcessEnv): string | undefined {
  const variable = (name: string): string =>
    (environment[name.toUpperCase()] || environment[name] || "").trim();
  const proxy = variable(url.protocol === "https:" ? "https_proxy" : "http_proxy");
  const exceptions = ["localhost", "127.0.0.0/8", "::1", ...variable("no_proxy").toLowerCase().split(",")];
  if (!proxy || exceptions.some((each) => isExcepted(url, each.trim()))) return undefined;
  return proxy.includes("://") ? proxy : `http://${proxy}`;
}

function isExcepted(url: URL, exception: string): boolean {
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const [, name = "", bits, port] = isIP(exception)
    ? ["", exception]
    : (/^\[?(.*?)\]?(?:\/(\d+)|:(\d+))?$/.exec(exception) ?? []);
  if (port && port !== (url.port || (url.protocol === "https:" ? "443" : "80"))) return false;
  if (!isIP(name))
    return name === "*" || host === name || (name !== "" && host.endsWith(name.replace(/^\*?\.?/, ".")));
  const [family, width] = isIP(name) === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  const range = new BlockList();
  range.addSubnet(name, Math.min(Number(bits ?? width), width), family);
  return isIP(host) === isIP(name) && range.check(host, family);
}
