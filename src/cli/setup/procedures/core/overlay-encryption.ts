/** Whether `agent init` encrypts the overlay. A flag decides. Without one, a public address does, unless a restored cluster opted out. */
import { isPublicAddress } from "../../../../network/core/address-scope.ts";
import { isEncrypted, parseNetworkConfig } from "../../../../network/core/config.ts";
import { fieldNamed, needsPrivatePaths, withBackend, withFields } from "../../../../network/core/exposure.ts";

export interface EncryptionFacts {
  /** True for `--encrypt`, and false for `--no-encrypt`. */
  readonly encrypt: boolean | undefined;
  /** The advertised address. */
  readonly address: string;
  /** The configuration of the snapshot, if there is one. */
  readonly stored: string | null;
}

/** `configText` is a valid configuration: the stored one, or a plain one for a new range. Returns the configuration to use. */
export function withChosenEncryption(
  configText: string,
  { encrypt, address, stored }: EncryptionFacts,
): string {
  if (encrypt === false) {
    const plain = isEncrypted(configText) ? withBackend(configText, "vxlan") : configText;
    return withFields(plain, { AllowUnencrypted: true });
  }
  const restored = stored === null ? null : parseNetworkConfig(stored);
  if (restored?.ok && restored.config.backend.type === "wireguard") {
    if (configText === stored) return stored;
    return withFields(configText, { Backend: fieldNamed(JSON.parse(stored!), "Backend") });
  }
  if (encrypt) return withBackend(configText, "wireguard");
  if (restored?.ok && restored.config.allowUnencrypted)
    return withFields(configText, { AllowUnencrypted: true });
  const verdict = parseNetworkConfig(configText);
  const isExposed = verdict.ok && needsPrivatePaths(verdict.config) && isPublicAddress(address);
  return isExposed ? withBackend(configText, "wireguard") : configText;
}
