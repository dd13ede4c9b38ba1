/** The cluster's settings for the ingress and its certificates. See docs/internals/format-ingress.md. */

import { isObject, jsonOrNull } from "../../../base/json.ts";
import { unlessInvalid } from "../../../cluster/records/core/service-error.ts";
import type { StoredRecord } from "../../../units/core/registry.ts";
import { flag, Input, type JsonSchema, list, object, text, type ValueOf } from "./field.ts";
import { secretName } from "./names.ts";
import { ipNetwork, routeLimits } from "./route.ts";

/** The unit that runs HAProxy on a host. It is in no registry. */
export const ingressUnit = "argosy-ingress.service";
/** It serves while the main unit changes its image. */
export const handoverUnit = "argosy-ingress-handover.service";
export const ingressUnits: readonly string[] = [ingressUnit, handoverUnit];
export const ingressSettingsKey = "ingress/settings";
export const ingressAddressKey = "ingress/address";
export const defaultProxyImage = "docker.io/library/haproxy:3.2";
export const defaultAcmeDirectory = "https://acme-v02.api.letsencrypt.org/directory";

/** Without 0.0.0.0/8 and the loopback, link-local, multicast and reserved ranges. */
export const unicastAddress: RegExp =
  /^(?!(?:0|127|169\.254|22[4-9]|2[3-5]\d)\.)(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;

const settings = object({
  hosts: list(text(/^[\w./-]{1,128}=[^\p{Cc}]{1,256}$/u, "metadata such as edge=true", "edge=true"), 16)
    .optional()
    .describe("Only hosts with this metadata run the proxy, as with MachineMetadata="),
  image: text(/^[a-z0-9][\w./:@-]{0,511}$/i, "an image name", defaultProxyImage)
    .optional()
    .describe("For hosts without a recent haproxy"),
  trustedProxies: list(ipNetwork, routeLimits.networks)
    .optional()
    .describe("Their X-Forwarded-For and X-Forwarded-Proto count"),
  proxyProtocol: flag.optional().describe("The trusted proxies send the PROXY protocol"),
  noAccessLog: flag.optional(),
  ignoreLabels: flag.optional().describe("Traefik and Caddy labels make no routes"),
  acmeDirectory: text(/^https:\/\/[!-~]{1,1024}$/, "an https URL", defaultAcmeDirectory).optional(),
  acmeEmail: text(/^[^\s@,?\p{Cc}]{1,64}@[\w.-]{1,253}$/u, "an email address", "ops@example.com").optional(),
  acmeRoots: text(
    /^(?=[\s\S]{1,65536}$)(?:\s*-----BEGIN CERTIFICATE-----[\w\s+/=]+-----END CERTIFICATE-----)+\s*$/,
    "certificates in PEM format, of at most 64 KiB",
    "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n",
  )
    .optional()
    .describe("Verifies the directory's own TLS certificate"),
  acmeProfile: text(/^[\w.-]{1,64}$/, "a profile of the CA", "shortlived").optional(),
  eabKeyId: text(/^[!-~]{1,256}$/, "a key ID", "kid-1")
    .optional()
    .describe("For external account binding"),
  eabSecret: secretName.optional().describe("The secret with the binding's HMAC key in base64url"),
  dnsCommand: text(/^\/[^\p{Cc}]{1,1024}$/u, "an absolute path", "/usr/local/bin/dns-challenge")
    .optional()
    .describe("Runs on the leader as `COMMAND present|cleanup FQDN VALUE` to answer DNS-01 challenges"),
  dnsSecret: secretName.optional().describe("A secret with NAME=VALUE lines, the command's environment"),
  skipNameCheck: flag.optional().describe("Orders without checking that the name leads to the cluster"),
  address: text(
    unicastAddress,
    "a unicast IPv4 address without a prefix length (IPv6 is not supported)",
    "10.0.0.100",
  )
    .optional()
    .describe("One healthy host holds this address, and another takes it over"),
  addressCommand: text(/^\/[^\p{Cc}]{1,1024}$/u, "an absolute path", "/usr/local/bin/move-address")
    .optional()
    .describe("Runs on the leader as `COMMAND HOLDER HEALTHY_HOST...`, each as NAME=IP"),
  addressSecret: secretName
    .optional()
    .describe("A secret with NAME=VALUE lines, the address command's environment"),
});

export type IngressSettings = ValueOf<typeof settings>;

export const ingressSettingsSchema: JsonSchema = settings.definition.schema("request");

/** Throws `services.invalid`. */
export function readIngressSettings(json: unknown): IngressSettings {
  const input: Input = new Input(json, "ingress");
  const read = settings.definition.read(input, input);
  if (read.proxyProtocol && !read.trustedProxies)
    input.fail("has the PROXY protocol but no trusted proxy; add --trusted-proxies");
  if (!read.eabKeyId !== !read.eabSecret) input.fail("needs both the key ID and the secret of the binding");
  if (read.dnsSecret && !read.dnsCommand) input.fail("has a DNS secret but no DNS command");
  if (read.addressSecret && !read.addressCommand) input.fail("has an address secret but no address command");
  return read;
}

/** Null if the record is damaged, or from a later release. The defaults might then expose more than the operator wants. */
export function ingressSettingsIn(records: ReadonlyMap<string, StoredRecord>): IngressSettings | null {
  const json = jsonOrNull(records.get(ingressSettingsKey)?.value ?? "{}");
  return unlessInvalid(() => readIngressSettings(json));
}

export type AddressSettings = Pick<IngressSettings, "address" | "addressCommand" | "addressSecret">;

export interface AddressHolder {
  readonly id: string;
  readonly name: string;
  readonly primaryIp: string;
  /** Lets a new leader probe a holder that never reports to it. */
  readonly clientUrl?: string;
}

/** It exists while an address or an address command is set. */
export interface AddressRecord {
  readonly settings: AddressSettings;
  readonly holder?: AddressHolder;
  /** Why the last run of the command failed. */
  readonly commandProblem?: string | undefined;
}

/** Undefined if it is absent, damaged, or from a later release. */
export function readAddressRecord(stored: StoredRecord | undefined): AddressRecord | undefined {
  const json = stored && jsonOrNull(stored.value);
  if (!isObject(json) || (json.format ?? 1) !== 1) return undefined;
  const { holder, commandProblem } = json;
  const hasHolder =
    isObject(holder) &&
    ["id", "name", "primaryIp", "clientUrl"].every((key) => typeof holder[key] === "string");
  const settings = unlessInvalid(() => readIngressSettings(json.settings));
  if (!settings) return undefined;
  return {
    settings,
    ...(hasHolder && { holder: holder as unknown as AddressHolder }),
    ...(typeof commandProblem === "string" && { commandProblem }),
  };
}

export function addressRecordIn(records: ReadonlyMap<string, StoredRecord>): AddressRecord | undefined {
  return readAddressRecord(records.get(ingressAddressKey));
}

/** The flag of `agent ingress set` that names this secret, if any. */
export function ingressFlagOfSecret(
  name: string,
  records: ReadonlyMap<string, StoredRecord>,
): string | undefined {
  if (name === addressRecordIn(records)?.settings.addressSecret) return "--address-secret";
  const settings = ingressSettingsIn(records);
  if (name === settings?.dnsSecret) return "--dns-secret";
  return name === settings?.eabSecret ? "--eab-secret" : undefined;
}
