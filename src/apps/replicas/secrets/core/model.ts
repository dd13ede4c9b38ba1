/** Names, limits and JSON bodies of secrets. */

import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { ServiceChange } from "../../../rollout/controller/core/views/views.ts";

export const secretLimits = { valueBytes: 64 * 1024, secrets: 1000 } as const;

/** GET /secrets returns `{ secrets: SecretView[] }`. POST /secrets (`{ name, value }`, the value in base64) returns one. */
export interface SecretView {
  readonly name: string;
  readonly version: number;
  readonly createdAt: number;
  readonly updatedAt: number;
  /** A deployer has written the current value. */
  readonly byDeployer?: true;
}

/** The response to PUT /secrets/NAME (`{ value }`), with the rollouts that it started. */
export interface SecretUpdate extends SecretView {
  readonly changes: readonly ServiceChange[];
}

/** Throws ServiceError. The message leaves the input out, because it may be a value in the wrong place. */
export function checkedSecretName(name: unknown): string {
  if (typeof name === "string" && /^[A-Za-z0-9][\w.-]{0,127}$/.test(name)) return name;
  throw new ServiceError(
    "services.invalid",
    "invalid secret name; use up to 128 letters, digits, dots, dashes and underscores, starting with a letter or digit",
  );
}

/** Throws ServiceError. */
export function checkSecretSize(bytes: number): void {
  if (bytes === 0) throw new ServiceError("services.invalid", "the value of the secret is empty");
  if (bytes > secretLimits.valueBytes) throw secretTooLarge();
}

export function secretTooLarge(): ServiceError {
  const limit = `${secretLimits.valueBytes / 1024} KiB`;
  return new ServiceError("services.invalid", `the value of the secret is larger than the limit of ${limit}`);
}
