/** The flags of `agent ingress set`. */
import type { IngressSettings } from "../../apps/spec/model/ingress.ts";
import type { Option } from "../command.ts";
import { explicitSwitch, explicitValue } from "../common-options.ts";

/** The flag of each setting. */
export const settingFlags: Readonly<Record<keyof IngressSettings, readonly [string, Option]>> = {
  hosts: [
    "hosts",
    explicitValue("Run the proxy only on hosts with this metadata (KEY=VALUE,...)", "all hosts"),
  ],
  image: [
    "image",
    explicitValue("HAProxy image for hosts without a recent haproxy", "docker.io/library/haproxy:3.2"),
  ],
  trustedProxies: [
    "trusted-proxies",
    explicitValue("Addresses and networks whose X-Forwarded-For counts (CIDR,...)"),
  ],
  proxyProtocol: ["proxy-protocol", explicitSwitch("Expect the PROXY protocol from the trusted proxies")],
  noAccessLog: ["skip-access-log", explicitSwitch("Do not log requests")],
  ignoreLabels: ["ignore-labels", explicitSwitch("Do not make routes from Traefik and Caddy labels")],
  acmeDirectory: ["acme-directory", explicitValue("URL of the CA's ACME directory", "Let's Encrypt")],
  acmeEmail: ["acme-email", explicitValue("Contact address of the ACME account")],
  acmeRoots: [
    "acme-roots",
    explicitValue("PEM file with the CA that verifies the directory's TLS certificate"),
  ],
  acmeProfile: ["acme-profile", explicitValue("Certificate profile to order, such as shortlived")],
  eabKeyId: ["eab-key-id", explicitValue("Key ID for external account binding")],
  eabSecret: ["eab-secret", explicitValue("Secret that holds the HMAC key for external account binding")],
  dnsCommand: [
    "dns-command",
    explicitValue("Program on all servers that sets the TXT records of DNS-01 challenges"),
  ],
  dnsSecret: [
    "dns-secret",
    explicitValue("Secret with NAME=VALUE lines for the environment of --dns-command"),
  ],
  skipNameCheck: [
    "skip-name-check",
    explicitSwitch("Order certificates without checking that the name leads here"),
  ],
  address: ["address", explicitValue("Unused IPv4 address that moves to a healthy host")],
  addressCommand: [
    "address-command",
    explicitValue("Program on all servers that points a floating IP or DNS at healthy hosts"),
  ],
  addressSecret: [
    "address-secret",
    explicitValue("Secret with NAME=VALUE lines for the environment of --address-command"),
  ],
};
