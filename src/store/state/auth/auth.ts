import type { Directories } from "../v2/needs.ts";
import { Access, type AttachedKeys } from "./access.ts";
import { AuthTable } from "./auth-table.ts";
import { AuthCommands } from "./commands.ts";
import type { TokenSink } from "./tokens.ts";

export interface AuthModules {
  readonly leases: AttachedKeys;
  /** The tree of v2. */
  readonly directories: Directories;
  readonly tokens: TokenSink;
  /** Somebody may have lost, or got, a permission: running watchers are looked at again. */
  readonly changed: () => void;
}

export class Auth {
  readonly table: AuthTable;
  /** Judges requests. */
  readonly access: Access;
  readonly commands: AuthCommands;
  readonly #tokens: TokenSink;

  constructor(modules: AuthModules) {
    this.table = new AuthTable({
      changed: () => {
        this.access.forget();
        modules.changed();
      },
    });
    this.access = new Access({ ...modules, table: this.table });
    this.commands = new AuthCommands({ table: this.table, tokens: modules.tokens });
    this.#tokens = modules.tokens;
  }

  /** For other state, which is loaded next. Tokens of the old one may belong to users that are gone there. */
  reset(): void {
    this.table.reset();
    this.#tokens.forgetAll();
  }
}
