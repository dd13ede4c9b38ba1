/** The ssh logins of a command. Its API clients and its remote shell share one for each destination. */
import { type LoginOptions, SshLogin } from "../setup/procedures/ssh/login.ts";
import type { Terminal } from "../terminal.ts";

/** A command wraps its terminal, so the environment identifies it. */
const byCommand = new WeakMap<Terminal["environment"], Map<string, SshLogin>>();

/** Throws AgentError. */
export function sshLogin(options: LoginOptions, terminal: Terminal): SshLogin {
  const logins = byCommand.get(terminal.environment) ?? new Map<string, SshLogin>();
  const hasOwnOptions = options.scope === undefined && options.sshOptions.length > 0;
  const login = (!hasOwnOptions && logins.get(options.destination)) || new SshLogin(options, terminal);
  byCommand.set(terminal.environment, logins.set(options.destination, login));
  return login;
}
