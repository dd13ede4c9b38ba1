/** The flags of `agent ingress set`. */
import type { IngressSettings } from "../../apps/spec/ingress.ts";
import type { Option } from "../command.ts";

const value = (describe: string, defaultDescription?: string): Option => ({
  type: "string",
  describe,
  noVariable: true,
  ...(defaultDescription && { defaultDescription }),
});
export const toggle = (describe: string): Option => ({ type: "boolean", describe, noVariable: true });

/** The flag of each setting. */
export const settingFlags: Readonly<Record<keyof IngressSettings, readonly [string, Option]>> = {
  hosts: ["hosts", value("Run the proxy only on hosts with this metadata (KEY=VALUE,...)", "all hosts")],
  image: [
    "image",
    value("HAProxy image for hosts without a recent haproxy", "docker.io/library/haproxy:3.2"),
  ],
  trustedProxies: [
    "trusted-proxies",
    value("Addresses and networks whose X-Forwarded-For counts (CIDR,...)"),
  ],
  proxyProtocol: ["proxy-protocol", toggle("Expect the PROXY protocol from the trusted proxies")],
  noAccessLog: ["skip-access-log", toggle("Do not log requests")],
  ignoreLabels: ["ignore-labels", toggle("Do not make routes from Traefik and Caddy labels")],
  acmeDirectory: ["acme-directory", value("URL of the CA's ACME directory", "Let's Encrypt")],
  acmeEmail: ["acme-email", value("Contact address of the ACME account")],
  acmeRoots: ["acme-roots", value("PEM file with the CA that verifies the directory's TLS certificate")],
  acmeProfile: ["acme-profile", value("Certificate profile to order, such as shortlived")],
  eabKeyId: ["eab-key-id", value("Key ID for external account binding")],
  eabSecret: ["eab-secret", value("Secret that holds the HMAC key for external account binding")],
  dnsCommand: ["dns-command", value("Program on all servers that sets the TXT records of DNS-01 challenges")],
  dnsSecret: ["dns-secret", value("Secret with NAME=VALUE lines for the environment of --dns-command")],
  skipNameCheck: ["skip-name-check", toggle("Order certificates without checking that the name leads here")],
  address: ["address", value("Unused IPv4 address that moves to a healthy host")],
  addressCommand: [
    "address-command",
    value("Program on all servers that points a floating IP or DNS at healthy hosts"),
  ],
  addressSecret: [
    "address-secret",
    value("Secret with NAME=VALUE lines for the environment of --address-command"),
  ],
};
