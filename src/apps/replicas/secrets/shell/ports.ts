/** What secrets need from the services that use them. */
import type { ServiceChange } from "../../../rollout/controller/core/views/views.ts";

export interface SecretUsers {
  /** The services that use the secret, each with the versions of the secret that it pins. */
  usersOf(
    name: string,
  ): Promise<
    readonly { readonly service: string; readonly versions: readonly number[]; readonly hasUsers?: boolean }[]
  >;
  /** Deploys a new version of each user. Rejects with `services.conflict` if one is in the middle of a rollout. */
  roll(name: string): Promise<readonly ServiceChange[]>;
}
